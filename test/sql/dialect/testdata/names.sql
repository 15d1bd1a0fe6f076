-- Quoted names keep their case.
CREATE TABLE "Users" (id serial PRIMARY KEY, "Name" text UNIQUE, n int CHECK (n > 0) CHECK (n < 9))
CREATE INDEX "ByN" ON "Users" (n); CREATE VIEW "Named" AS SELECT "Users".id FROM "Users"; CREATE TABLE "Copy" AS SELECT 1 AS n
SELECT relname::text FROM pg_class WHERE relnamespace = 'public'::regnamespace ORDER BY 1
!DROP TABLE IF EXISTS copy
!CREATE TABLE IF NOT EXISTS users (n int)
SELECT currval('"Users_id_seq"')
INSERT INTO "Users" (n) VALUES (1), (2); SELECT currval(pg_get_serial_sequence('"Users"', 'id'))

-- Comments survive other changes, and roll back.
COMMENT ON TABLE "Users" IS 'it''s "all"'; COMMENT ON COLUMN public."Users"."Name" IS E'two\nlines'
COMMENT ON VIEW "Named" IS 'a view''s'; COMMENT ON INDEX "ByN" IS 'an index'
COMMENT ON COLUMN "Users".missing IS 'x'
BEGIN; COMMENT ON TABLE "Users" IS NULL; SELECT obj_description('"Users"'::regclass, 'pg_class')
ROLLBACK; ALTER TABLE "Users" RENAME "Name" TO login
CREATE OR REPLACE VIEW "Named" AS SELECT id + 1 AS id FROM "Users"
SELECT relname::text, objsubid, description FROM pg_description JOIN pg_class ON oid = objoid ORDER BY 1, 2
SELECT col_description('"Users"'::regclass, 2)

-- Constraints and sequences keep their names.
ALTER TABLE "Users" RENAME TO old; CREATE TABLE "Users" (id serial PRIMARY KEY)
ALTER TABLE old DROP CONSTRAINT "Users_n_check"; ALTER TABLE old RENAME CONSTRAINT "Users_Name_key" TO one_login
SELECT conrelid::regclass::text, conname::text FROM pg_constraint WHERE connamespace = 'public'::regnamespace ORDER BY 2
SELECT setval('"Users_id_seq"', 50); INSERT INTO old DEFAULT VALUES RETURNING id
CREATE UNIQUE INDEX one_login ON "Users" (id)
BEGIN; ALTER SEQUENCE "Users_id_seq" RESTART WITH 7; INSERT INTO old DEFAULT VALUES RETURNING id
ROLLBACK; INSERT INTO old DEFAULT VALUES RETURNING id

-- The names in a view keep their meaning.
CREATE TABLE t AS SELECT 1 AS a, 5 AS c; CREATE TABLE u AS SELECT 1 AS a, 2 AS b, 6 AS d
CREATE VIEW outer_b AS SELECT a FROM u WHERE EXISTS (SELECT 1 FROM t WHERE b = 2)
CREATE VIEW joined AS SELECT * FROM t NATURAL JOIN u; CREATE VIEW stacked AS SELECT count(*) FROM joined
ALTER TABLE t ADD b int
ALTER TABLE t ADD d serial
SELECT * FROM outer_b, joined, stacked, t
CREATE VIEW inner_b AS SELECT a FROM u WHERE u.b IN (SELECT b FROM t)
ALTER TABLE t DROP b
ALTER TABLE t ADD b int
!UPDATE t SET a = 1 FROM u RETURNING *
BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM t; CREATE TEMP TABLE notes AS SELECT 1 AS n
!SELECT * FROM t
ROLLBACK

-- So do the literals in a table.
SET TIME ZONE 'America/New_York'; CREATE TABLE times (z timestamptz(3) DEFAULT '2024-01-01' CHECK (z >= '2024-01-01'))
SET TIME ZONE 'asia/tokyo'; INSERT INTO times VALUES (DEFAULT), ('2025-01-01 00:00:00.1235') RETURNING z
INSERT INTO times VALUES ('2024-01-01 01:00')
SHOW TimeZone

-- Equal intervals are not the same value.
CREATE TABLE terms (id int PRIMARY KEY, p interval); CREATE VIEW keyed AS SELECT id, p FROM terms
INSERT INTO terms VALUES (1, '1 mon'), (2, '30 days')
SELECT (SELECT max(date '2024-02-01' + t.p + u.p * 0) FROM terms u) FROM terms t ORDER BY id
UPDATE terms SET p = '720 hours' WHERE id = 2
SELECT * FROM keyed ORDER BY id
!CREATE MATERIALIZED VIEW keyless AS SELECT p FROM terms
CREATE VIEW keyless AS SELECT p FROM terms; SELECT * FROM keyless ORDER BY p::text
CREATE VIEW elapsed AS SELECT z - timestamptz '2020-01-01' AS p FROM times
