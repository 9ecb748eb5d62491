CREATE TABLE cachelet_revocations (user TEXT PRIMARY KEY, until INTEGER NOT NULL) WITHOUT ROWID;
INSERT INTO cachelet_revocations VALUES ('', 1798735384239);
INSERT INTO cachelet_revocations VALUES ('zoë', 1798735384048);
