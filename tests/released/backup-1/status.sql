CREATE TABLE IF NOT EXISTS cachelet_settings (
  kind TEXT, name TEXT, value TEXT NOT NULL, class_value TEXT, version INTEGER NOT NULL, PRIMARY KEY (kind, name)
) WITHOUT ROWID;
INSERT INTO cachelet_settings VALUES ('backup', 'status', '{"prefix":"example/","attempts":0}', NULL, 1);
