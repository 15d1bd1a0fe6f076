-- ROLLBACK undoes definitions that the transaction has used.
CREATE TABLE t (id serial PRIMARY KEY, s varchar(5), n numeric(6,2) CHECK (n > 0)) WITH (fillfactor = 90)
INSERT INTO t (s, n) VALUES ('a', 1), ('b', 2.5)
BEGIN; DROP TABLE t; CREATE TABLE t (x int); INSERT INTO t VALUES (7); SELECT t.x, public.t.x FROM t
SELECT table_name::text, column_name::text FROM information_schema.columns WHERE table_schema = 'public'
ROLLBACK; SELECT * FROM t ORDER BY id
BEGIN; DROP TABLE t; SELECT * FROM t
ROLLBACK
BEGIN; ALTER TABLE t RENAME TO u; UPDATE u SET n = u.n + 1; WITH t AS (SELECT 1) SELECT * FROM u ORDER BY id
SAVEPOINT s; CREATE TABLE t AS SELECT id FROM u; SELECT count(*) FROM t
ROLLBACK TO s; SELECT * FROM t
ROLLBACK TO s; ALTER TABLE u RENAME TO t; COMMIT; SELECT * FROM t ORDER BY id
BEGIN; ALTER TABLE t ADD COLUMN extra int; UPDATE t SET extra = id; SELECT * FROM t ORDER BY id
ROLLBACK; SELECT * FROM t ORDER BY id

-- Views show the changes of their transaction.
BEGIN; CREATE TABLE a (n int); CREATE INDEX ON a (n); CREATE VIEW total AS SELECT sum(a.n) FROM a; CREATE VIEW twice AS SELECT sum * 2 AS n FROM total
INSERT INTO a VALUES (1), (2); SELECT * FROM total, twice
COMMIT; SELECT * FROM twice
BEGIN; INSERT INTO a SELECT n FROM twice; SELECT * FROM twice
ROLLBACK; BEGIN; CREATE OR REPLACE VIEW total AS SELECT count(*) AS sum FROM a; SELECT * FROM twice
ROLLBACK; BEGIN; DROP TABLE a CASCADE; SELECT * FROM twice
ROLLBACK; SELECT * FROM twice
ALTER TABLE a ADD m int, DROP n
!ALTER TABLE a ALTER n TYPE bigint
ALTER TABLE a ADD id serial PRIMARY KEY
BEGIN; ALTER TABLE a ADD note varchar; INSERT INTO a VALUES (4); SELECT * FROM twice
COMMIT; SELECT * FROM twice
CREATE VIEW one AS SELECT 1 AS n
SELECT * FROM one
BEGIN; DROP VIEW total CASCADE; ALTER TABLE a ALTER n TYPE bigint; CREATE VIEW total AS SELECT max(n) FROM a; COMMIT
SELECT * FROM total
BEGIN; DROP TABLE a CASCADE; CREATE TABLE a (n bigint); CREATE VIEW total AS SELECT max(n) FROM a; SELECT * FROM total
INSERT INTO a VALUES (0); COMMIT; SELECT * FROM total

-- CREATE TABLE AS
CREATE TABLE copied (k) AS SELECT *, n * 2 AS twice, s::varchar(9) AS wide, '{"a":1}'::jsonb AS doc, ARRAY[id], NULL AS nothing FROM t
SELECT * FROM copied ORDER BY k
SELECT attname, format_type(atttypid, atttypmod), attnotnull FROM pg_attribute WHERE attrelid = 'copied'::regclass AND attnum > 0 ORDER BY attnum
CREATE TABLE copied AS SELECT 1
CREATE TABLE IF NOT EXISTS copied AS SELECT 1
CREATE TABLE failed AS SELECT 1 / (id - 1) AS n FROM t
CREATE TABLE failed AS SELECT id, id FROM t
CREATE UNLOGGED TABLE empty AS (SELECT (1), ';\' AS s) WITH NO DATA; SELECT count(*) FROM empty

-- Changes of columns and constraints
CREATE INDEX by_n ON t (n)
ALTER TABLE t ADD flag boolean NOT NULL
ALTER TABLE t ADD flag boolean NOT NULL DEFAULT true, ADD COLUMN IF NOT EXISTS s text, ADD UNIQUE (s)
ALTER TABLE t ADD CONSTRAINT single UNIQUE (flag)
ALTER TABLE t RENAME n TO "Price"
ALTER TABLE t ALTER s TYPE int USING ascii(s), ALTER flag DROP NOT NULL, ALTER COLUMN flag SET DEFAULT false
INSERT INTO t (s) VALUES (1) RETURNING *
INSERT INTO t (s) VALUES (97)
UPDATE t SET "Price" = 0
ALTER TABLE t ALTER "Price" SET NOT NULL
ALTER TABLE t DROP CONSTRAINT missing
ALTER TABLE t DROP missing
ALTER TABLE missing DROP s
CREATE UNIQUE INDEX both_columns ON t (flag, s)
SELECT indexdef FROM pg_indexes WHERE tablename = 't' ORDER BY 1
DROP INDEX both_columns; ALTER TABLE t DROP CONSTRAINT t_n_check, DROP s; UPDATE t SET "Price" = 0
SELECT * FROM t ORDER BY id
ALTER TABLE ONLY copied ADD PRIMARY KEY (k)
INSERT INTO copied VALUES (1)
VACUUM ANALYZE copied
SELECT relname, relkind FROM pg_class WHERE relnamespace = 'public'::regnamespace ORDER BY 1

-- FOR UPDATE
BEGIN; SELECT t.id FROM t LEFT JOIN copied c ON c.k = t.id ORDER BY 1 LIMIT 2 FOR UPDATE OF t NOWAIT
SELECT id FROM t JOIN copied ON k = id ORDER BY 1 FOR SHARE
COMMIT; SELECT * FROM t ORDER BY id FOR UPDATE
!SELECT * FROM (SELECT * FROM t FOR UPDATE) q
!SELECT * FROM t FOR UPDATE SKIP LOCKED

-- CREATE TABLE AS keeps the digits of a column that is grouped or joined.
CREATE TABLE tariffs (item int, price numeric(8,2), since timestamp(0), code varchar(2)); INSERT INTO tariffs VALUES (1, 10.00, '2026-01-01', 'a')
CREATE TABLE grouped AS SELECT item, price, since, since::time(1) AS hour FROM tariffs GROUP BY item, price, since
UPDATE grouped SET price = price * 1.0375, since = '2026-01-31 23:59:59.7', hour = '10:00:00.26'; SELECT * FROM grouped
CREATE TABLE joined_tariffs AS SELECT DISTINCT t.price, t.code, g.since FROM grouped g LEFT JOIN (SELECT * FROM tariffs) t USING (item)
SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'joined_tariffs'::regclass AND attnum > 0 ORDER BY attnum
