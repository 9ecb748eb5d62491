CREATE TABLE cachelet_history (start INTEGER PRIMARY KEY, hits INTEGER, misses INTEGER, evictions INTEGER, keys INTEGER, bytes INTEGER, total_hits INTEGER, total_misses INTEGER, total_evictions INTEGER);
INSERT INTO cachelet_history VALUES (4099852800, 7, 2, 0, 40, 5000, 107, 22, 3);
INSERT INTO cachelet_history VALUES (4102441200, 30, 5, 1, 50, 6000, 137, 27, 4);
INSERT INTO cachelet_history VALUES (4102444800, 1, 0, 0, 0, 0, 138, 27, 4);
