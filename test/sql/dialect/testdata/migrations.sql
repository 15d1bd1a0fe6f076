-- A view keeps a column from being replaced, however it names it.
CREATE TABLE t (id int PRIMARY KEY, a int, b int, c int, spare int); INSERT INTO t VALUES (1, 10, 7, 3), (2, 20, 8, 4)
CREATE TABLE u (b int, c int, spare int); INSERT INTO u VALUES (7, 3, 1)
CREATE VIEW qualified AS SELECT t.id, t.a FROM t; CREATE VIEW joined AS SELECT count(*), max(spare.spare) FROM t JOIN u spare USING (b)
CREATE VIEW nested AS SELECT (SELECT max(x.c) FROM public.t x WHERE x.id > u.spare) FROM u
ALTER TABLE t DROP a, ADD a int DEFAULT 9
ALTER TABLE t DROP b, ADD b int DEFAULT 9
ALTER TABLE t DROP c, ADD c int DEFAULT 9
ALTER TABLE t DROP spare, ADD spare int DEFAULT 9
SELECT * FROM qualified, joined, nested ORDER BY id

-- Views follow a renamed column, also if another takes its name.
CREATE MATERIALIZED VIEW whole AS SELECT * FROM t; CREATE INDEX ON whole (a); COMMENT ON MATERIALIZED VIEW whole IS 'all'
CREATE VIEW above AS SELECT sum(a) FROM qualified; CREATE VIEW aged (n, is_past) AS SELECT a, now() > '2020-01-01' FROM t
ALTER TABLE t RENAME a TO "Amount"
BEGIN; ALTER TABLE t RENAME b TO a; ALTER TABLE t RENAME c TO b; INSERT INTO t VALUES (3, 30, 7, 5); SELECT * FROM joined, nested
COMMIT; REFRESH MATERIALIZED VIEW whole
BEGIN; ALTER TABLE t RENAME id TO key; ROLLBACK
SELECT * FROM qualified, joined, nested, above ORDER BY id
SELECT *, obj_description('whole'::regclass, 'pg_class') FROM whole WHERE a = 30
SELECT * FROM aged ORDER BY n
ALTER TABLE t DROP "Amount"

-- A view that is created again over another column of the same name does not keep its rows.
CREATE TABLE r (id int PRIMARY KEY, a int, b int); INSERT INTO r VALUES (1, 10, 20); CREATE VIEW total AS SELECT sum(a) a, sum(b) b FROM r
BEGIN; DROP VIEW total; ALTER TABLE r DROP b, ADD b int DEFAULT 5; CREATE VIEW total AS SELECT sum(a) a, sum(b) b FROM r; COMMIT
TABLE total
BEGIN; DROP VIEW total; ALTER TABLE r RENAME a TO x; ALTER TABLE r RENAME b TO a; ALTER TABLE r RENAME x TO b
CREATE VIEW total AS SELECT sum(a) a, sum(b) b FROM r; COMMIT
TABLE total

-- A migration renames a column of a view that it has created.
BEGIN; CREATE TABLE fresh (a int); CREATE VIEW early AS SELECT a FROM fresh; ALTER TABLE fresh RENAME a TO b; INSERT INTO fresh VALUES (1)
COMMIT; TABLE early

-- The keys of a row as JSON follow its table.
CREATE VIEW docs AS SELECT id, a, to_jsonb(r) FROM r; CREATE VIEW doc AS SELECT json_agg(x.*)::text FROM r x
ALTER TABLE r RENAME a TO c
SELECT * FROM docs, doc
ALTER TABLE r ADD d int
ALTER TABLE r ADD e int DEFAULT 1
SELECT * FROM docs, doc
CREATE VIEW starred AS SELECT *, to_jsonb(r) FROM r; CREATE VIEW outer_star AS WITH d AS (SELECT to_jsonb(r) FROM r) SELECT * FROM d
CREATE VIEW merged AS SELECT to_jsonb(r) FROM r NATURAL JOIN (SELECT 1 AS id) one
ALTER TABLE r ADD g int DEFAULT 2
SELECT * FROM starred, outer_star, merged
ALTER TABLE r ADD f int, ADD f int
CREATE TABLE lhs (id int PRIMARY KEY, a int); CREATE TABLE rhs (id int, b int); CREATE VIEW paired AS SELECT to_jsonb(lhs) FROM lhs NATURAL JOIN rhs
!ALTER TABLE lhs RENAME a TO b
DROP VIEW paired; CREATE VIEW paired AS SELECT to_jsonb(x) FROM lhs x (k)
!ALTER TABLE lhs RENAME a TO b

-- Rails validates a constraint in a migration of its own, and dumps tune their tables.
ALTER TABLE u ADD CONSTRAINT positive CHECK (b > 0) NOT VALID; ALTER TABLE u VALIDATE CONSTRAINT positive
ALTER TABLE u VALIDATE CONSTRAINT absent
INSERT INTO u VALUES (0)
CREATE INDEX by_b ON u (b); ALTER TABLE ONLY u REPLICA IDENTITY FULL; ALTER TABLE u CLUSTER ON by_b
ALTER TABLE u ALTER b SET STATISTICS 500, ALTER c SET DEFAULT 2, ALTER COLUMN c SET STORAGE PLAIN; INSERT INTO u VALUES (1) RETURNING c
ALTER TABLE absent REPLICA IDENTITY FULL
CREATE INDEX some_b ON u USING btree (b) WHERE (c IS NOT NULL); CREATE INDEX sums ON u USING btree (((b + c)))
!CREATE UNIQUE INDEX one_b ON u (b) WHERE c > 0
CREATE TABLE stamped (a timestamptz DEFAULT CURRENT_TIMESTAMP(3), b timestamp DEFAULT LOCALTIMESTAMP(0), c date DEFAULT ('now'::text)::date)
INSERT INTO stamped DEFAULT VALUES RETURNING a = now()::timestamptz(3), b = now()::timestamp(0), c = current_date
SELECT current_timestamp(0), localtimestamp(2) WHERE false

-- Dumps spell the constants of a char(n), IN and SIMILAR TO like this.
CREATE TABLE coded (c char(3) DEFAULT 'x'::bpchar CHECK (c = ANY (ARRAY['x'::bpchar, 'yy '::bpchar])), b bpchar DEFAULT 'b ')
INSERT INTO coded VALUES (DEFAULT), ('yy') RETURNING *, c = 'x '::bpchar, c <> ALL (ARRAY['x'::bpchar, 'z'::bpchar])
INSERT INTO coded VALUES ('z')
SELECT format_type(atttypid, atttypmod), format_type(atttypid, NULL) FROM pg_attribute WHERE attrelid = 'coded'::regclass AND attnum > 0 ORDER BY attnum
SELECT 'abc'::bpchar(2), 'a '::bpchar, 'a%' ~ similar_to_escape('_\%'), 'ab' ~ similar_to_escape('_\%')

-- Names of types and functions
SELECT * FROM pg_catalog.absent
SELECT 1::absent FROM pg_am
SELECT CAST(b AS pg_catalog.absent) FROM u
SELECT 1::public.absent
CREATE TABLE bad (a absent)
SELECT 1::
DROP TYPE absent
ALTER TYPE absent ADD VALUE 'a'
DROP FUNCTION absent(int)

-- pg_restore --clean --single-transaction creates them again, and fills the tables that use them.
CREATE TYPE size AS ENUM ('s', 'l'); CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE RETURN 2 * n; CREATE SEQUENCE s
CREATE TABLE sized (s size, n int, m int GENERATED ALWAYS AS (twice(n)) STORED)
ALTER TYPE size ADD VALUE 'l'
BEGIN; DROP TABLE sized; DROP TYPE size; DROP FUNCTION twice(int)
CREATE TYPE size AS ENUM ('s', 'l'); CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE RETURN 2 * n
CREATE TABLE sized (s size, n int, m int GENERATED ALWAYS AS (twice(n)) STORED); INSERT INTO sized VALUES ('l', 1), ('s', 2)
GRANT USAGE, SELECT ON SEQUENCE s TO PUBLIC; GRANT ALL ON FUNCTION twice(n integer) TO PUBLIC; GRANT ALL ON TYPE public.size TO PUBLIC
COMMIT; SELECT * FROM sized ORDER BY s
!REVOKE ALL ON FUNCTION twice(int) FROM PUBLIC

-- The wall clock advances within a transaction, and the time of a statement is the same in all its rows.
CREATE TABLE logged (n int, started timestamptz DEFAULT statement_timestamp(), seen timestamp DEFAULT clock_timestamp())
BEGIN; INSERT INTO logged (n) SELECT 1 FROM generate_series(1, 10000)
INSERT INTO logged VALUES (2, DEFAULT, DEFAULT), (2, statement_timestamp(), clock_timestamp())
SELECT count(DISTINCT started), bool_and(now() <= started AND started <= seen AND seen < clock_timestamp()) FROM logged
COMMIT; ALTER TABLE logged ADD added timestamptz NOT NULL DEFAULT clock_timestamp()
CREATE VIEW recent AS SELECT count(*) FROM logged WHERE added <= clock_timestamp(); TABLE recent
