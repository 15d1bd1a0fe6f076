CREATE TABLE t (id BIGINT PRIMARY KEY); CREATE TABLE wider (id BIGINT PRIMARY KEY); CREATE TABLE spare (id BIGINT)
CREATE VIEW through AS SELECT id FROM t

-- A table that was read cannot be dropped or renamed after a later write, even if it was empty.
BEGIN; INSERT INTO wider SELECT * FROM t; DROP TABLE t CASCADE
2: INSERT INTO t VALUES (1)
COMMIT => ERROR 40001
-- The next attempt succeeds. A write that was made for the old table does not follow it.
2: BEGIN; INSERT INTO t VALUES (2)
BEGIN; INSERT INTO wider SELECT * FROM t; DROP TABLE spare; ALTER TABLE t RENAME TO spare; ALTER TABLE wider RENAME TO t
COMMIT
2: COMMIT => ERROR 40001
2: INSERT INTO t VALUES (2); INSERT INTO spare VALUES (9)
SELECT (SELECT sum(id) FROM t), (SELECT sum(id) FROM spare) => 3|10

-- Each case has tables of its own, because a conflict makes writers wait for the next attempt.
CREATE TABLE a (n BIGINT); CREATE TABLE b (n BIGINT); CREATE TABLE c (n BIGINT); CREATE TABLE d (n BIGINT)
CREATE VIEW over_a AS SELECT n FROM a; CREATE VIEW stacked AS SELECT count(*) FROM over_a
BEGIN; SAVEPOINT s; SELECT * FROM stacked; ROLLBACK TO s; ALTER TABLE a RENAME TO gone
2: INSERT INTO a VALUES (1)
COMMIT => ERROR 40001
BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM b; DROP TABLE public.b
2: INSERT INTO b VALUES (1)
SELECT 1 => ERROR 40001
ROLLBACK
BEGIN; SELECT * FROM c; ALTER TABLE c ADD COLUMN m BIGINT; ALTER TABLE c RENAME TO c2; SELECT 1; DROP TABLE c2
2: INSERT INTO c2 VALUES (1)
COMMIT => ERROR 40001
BEGIN; SELECT * FROM d; DROP TABLE d
2: DROP TABLE d; CREATE TABLE d (n BIGINT); INSERT INTO d VALUES (1)
COMMIT => ERROR 40001
SELECT a.n, b.n, c2.n, d.n FROM a, b, c2, d => 1|1|1|1
BEGIN; INSERT INTO spare SELECT n + 100 FROM d
2: INSERT INTO d VALUES (0)
TRUNCATE d; COMMIT => ERROR 40001
SET consistency = eventual
BEGIN; SELECT * FROM d; DROP TABLE d; COMMIT => ERROR 25001
RESET consistency

-- Writes before the first read, and to tables that were not read, are no conflict.
BEGIN; SELECT * FROM t; DROP TABLE d
2: INSERT INTO d VALUES (2); INSERT INTO t VALUES (3)
COMMIT
BEGIN; CREATE TABLE d (n BIGINT); SELECT * FROM d; DROP TABLE d; CREATE TABLE d (n BIGINT); SELECT 1; DROP TABLE d; COMMIT

-- Definitions that a rollback would leave without the copy are not committed early.
CREATE TABLE wider (id BIGINT)
BEGIN; INSERT INTO wider SELECT * FROM t; ALTER TABLE t RENAME TO old
SELECT * FROM old => ERROR 25001
ROLLBACK
BEGIN; SELECT * FROM t; INSERT INTO wider VALUES (1); DROP TABLE t
INSERT INTO t VALUES (7) => ERROR 25001
ROLLBACK
BEGIN; ALTER TABLE t RENAME TO old; CREATE TABLE t (id TEXT)
INSERT INTO t SELECT id FROM old => ERROR 25001
ROLLBACK
BEGIN; ALTER TABLE t RENAME TO old; SELECT 1; CREATE TABLE IF NOT EXISTS t (id TEXT)
INSERT INTO t SELECT id FROM old => ERROR 25001
ROLLBACK; ALTER TABLE old RENAME TO t
CREATE VHOST local localhost; CREATE ENDPOINT hook ON local PATH '/hook' TYPE HTTP
CREATE TABLE posted (n BIGINT) FROM ENDPOINT hook DECODE JSON; CREATE VIEW counted AS SELECT count(*) AS n FROM posted
BEGIN; INSERT INTO wider SELECT n FROM counted; DROP VIEW counted
SELECT * FROM counted => ERROR 25001
ROLLBACK
BEGIN; INSERT INTO wider SELECT n FROM counted; DROP TABLE posted CASCADE
SELECT * FROM counted => ERROR 25001
ROLLBACK
INSERT INTO wider SELECT * FROM t; DROP TABLE t; SHOW TABLES => ERROR 25001
SELECT sum(id) FROM t => 6

-- A statement that does not depend on such definitions leaves them queued.
CREATE TABLE versions (n BIGINT); CREATE TABLE e (n BIGINT); CREATE TABLE f (n TEXT); INSERT INTO e VALUES (1)
BEGIN; INSERT INTO f SELECT n FROM e; DROP TABLE e; ALTER TABLE f RENAME TO e; INSERT INTO versions VALUES (1)
SELECT n FROM versions => 1
ROLLBACK
SELECT n + 1, (SELECT count(*) FROM versions) FROM e => 2|0
BEGIN; INSERT INTO f SELECT n FROM e; DROP TABLE e; ALTER TABLE f RENAME TO e; INSERT INTO versions VALUES (1); COMMIT
SELECT length(e.n), versions.n FROM e, versions => 1|1

-- A client can replace a table with the rows that it has read, also after it has written to another.
BEGIN; SELECT * FROM e; INSERT INTO versions VALUES (2); DROP TABLE e; CREATE TABLE e (n BIGINT); INSERT INTO e VALUES (5)
COMMIT
SELECT n FROM e => 5

-- That does not hold if the other table supplies the rows, since a rollback would empty both.
BEGIN; SELECT * FROM e; INSERT INTO versions VALUES (5); DROP TABLE e; CREATE TABLE e (n BIGINT)
INSERT INTO e SELECT n FROM public.Versions => ERROR 25001
ROLLBACK
SELECT n FROM e => 5

-- The fence of a migration whose definitions fail does not outlast it.
BEGIN; SELECT * FROM t; ALTER TABLE t RENAME TO old; CREATE RELAY r SCHEMA missing UNBRANCHED
COMMIT => ERROR 42P01
2: INSERT INTO t VALUES (4)
STOP
BEGIN; SELECT * FROM t; DROP TABLE t; COMMIT
