-- A view that cannot be maintained is computed when it is read.
CREATE TABLE tickets (id int PRIMARY KEY, parent int, team text, due date)
INSERT INTO tickets VALUES (1, NULL, 'a', current_date - 2), (2, 1, 'a', current_date + 5), (3, 2, 'b', NULL)
CREATE VIEW states AS SELECT id, team, CASE WHEN due < current_date THEN 'overdue' END AS state, current_date - due AS days FROM tickets
SELECT * FROM states ORDER BY id
CREATE VIEW overdue AS SELECT team, count(state) AS n FROM states GROUP BY team ORDER BY team DESC
SELECT * FROM overdue
UPDATE tickets SET due = current_date - 9 WHERE id = 3
SELECT * FROM overdue
BEGIN; DELETE FROM tickets WHERE id = 1; SELECT * FROM overdue
ROLLBACK
!CREATE MATERIALIZED VIEW stored_states AS SELECT * FROM states
CREATE VIEW wrong AS SELECT missing, now() FROM tickets
SELECT column_name, data_type FROM information_schema.columns WHERE table_name = 'states' ORDER BY ordinal_position

-- Recursion, settings, tables without a key, views of constants, and stored views as inputs.
CREATE VIEW depths AS WITH RECURSIVE r AS (SELECT id, 0 AS depth FROM tickets WHERE parent IS NULL UNION ALL SELECT t.id, depth + 1 FROM tickets t JOIN r ON t.parent = r.id) SELECT * FROM r
SELECT * FROM depths ORDER BY id
CREATE VIEW mine AS SELECT id FROM tickets WHERE team = current_setting('app.team') AND id >= current_setting('app.first')::int
SET app.team = 'a'; SET app.first = '2'; SELECT * FROM mine
SET app.team = 'b'; SELECT * FROM mine
CREATE TABLE notes (body text); INSERT INTO notes VALUES ('x'), ('x')
CREATE VIEW limits AS SELECT 3 AS days
CREATE VIEW sizes AS SELECT team, count(*) AS size FROM tickets GROUP BY team
CREATE VIEW mixed AS SELECT body, size, now() > now() - days * interval '1 day' AS later FROM notes, limits, sizes
SELECT * FROM mixed ORDER BY size
CREATE VIEW by_key AS SELECT t.id, t.team, count(*) AS n, current_date - t.due AS days FROM tickets t, notes GROUP BY t.id
SELECT * FROM by_key ORDER BY id
CREATE TABLE copied AS SELECT * FROM overdue; INSERT INTO copied SELECT * FROM overdue; SELECT * FROM copied ORDER BY team

-- It depends on its inputs, and keeps its meaning when they change.
DROP TABLE notes
DROP VIEW states
CREATE VIEW dated AS SELECT *, current_date > due AS late FROM tickets
ALTER TABLE tickets ADD COLUMN extra int
SELECT * FROM dated ORDER BY id
CREATE VIEW scoped AS SELECT id, current_date > due AS late FROM tickets WHERE EXISTS (SELECT 1 FROM notes WHERE team = 'b')
ALTER TABLE notes ADD COLUMN team text
SELECT * FROM scoped
ALTER TABLE tickets RENAME TO issues; ALTER VIEW states RENAME TO statuses
SELECT * FROM overdue
ALTER TABLE issues ADD COLUMN seen boolean NOT NULL DEFAULT false
SELECT * FROM overdue

-- A replaced view changes between both kinds, and its readers follow.
CREATE VIEW late AS SELECT id FROM issues WHERE id > 2
CREATE VIEW late_count AS SELECT count(*) AS n FROM late
CREATE OR REPLACE VIEW late AS SELECT id FROM issues WHERE current_date - due IN (2, 9)
SELECT * FROM late_count
CREATE OR REPLACE VIEW late AS SELECT id FROM issues WHERE current_date - due IN (9, 10)
SELECT * FROM late_count
CREATE OR REPLACE VIEW late AS SELECT id FROM issues
INSERT INTO issues (id) VALUES (4)
SELECT * FROM late_count
DROP TABLE issues CASCADE
SELECT table_name FROM information_schema.views WHERE table_schema = 'public'

-- A recursive view can be read anywhere, and its plan is not shared between settings.
CREATE VIEW numbers AS WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < current_setting('app.first')::int) SELECT n, n * n AS square FROM r
CREATE VIEW pairs AS SELECT a.n, b.square FROM numbers a JOIN numbers b ON a.n = b.n + 1
SELECT * FROM pairs ORDER BY n
SET app.first = '4'
SELECT * FROM pairs ORDER BY n
WITH RECURSIVE r AS (SELECT max(square) AS n FROM numbers UNION SELECT n / 2 FROM r) SELECT * FROM r ORDER BY n
CREATE TABLE edges (parent int, child int); CREATE VIEW reached AS WITH RECURSIVE r AS (SELECT 1 AS id UNION SELECT child FROM edges, r WHERE parent = id) SELECT id FROM r
BEGIN; INSERT INTO edges VALUES (1, 2), (2, 3), (3, 1); SELECT * FROM reached ORDER BY id
COMMIT; SELECT count(*) FROM reached
DROP TABLE edges
!CREATE MATERIALIZED VIEW kept AS WITH RECURSIVE r AS (SELECT 1 AS id UNION SELECT child FROM edges, r WHERE parent = id) SELECT id FROM r
CREATE VIEW broken AS WITH RECURSIVE r AS (SELECT 1 AS id UNION SELECT missing FROM r) SELECT id FROM r

-- It sees the writes of a transaction that has changed its inputs.
CREATE TABLE steps (id int PRIMARY KEY, n int); INSERT INTO steps VALUES (1, 1); CREATE VIEW some_steps AS SELECT id FROM steps
CREATE VIEW walk AS WITH RECURSIVE r (i) AS (SELECT count(*) FROM steps UNION ALL SELECT i + 1 FROM r WHERE i < 3) SELECT i, (SELECT sum(n) FROM steps) FROM r
CREATE VIEW long_walk AS WITH RECURSIVE r (i) AS (SELECT max(id) FROM some_steps UNION SELECT i / 2 FROM r) SELECT i FROM r; CREATE VIEW walked AS SELECT count(*) FROM walk
BEGIN; ALTER TABLE steps ADD extra int; INSERT INTO steps VALUES (2, 2); SELECT * FROM walk, long_walk, walked ORDER BY 1, 3
CREATE TABLE saved AS SELECT * FROM walk; COMMIT; SELECT * FROM saved ORDER BY i
BEGIN; ALTER TABLE steps RENAME n TO m; DELETE FROM steps WHERE id = 1; SELECT * FROM walk ORDER BY i
ROLLBACK; BEGIN; CREATE OR REPLACE VIEW some_steps AS SELECT id + 5 AS id FROM steps; SELECT * FROM long_walk ORDER BY i
ROLLBACK; BEGIN; ALTER TABLE steps RENAME TO stages; DELETE FROM stages WHERE id = 2; SELECT * FROM walk ORDER BY i
ROLLBACK
