CREATE TYPE level AS ENUM ('low', 'medium', 'high')
CREATE TYPE level AS ENUM ('low')
!CREATE TYPE twice AS ENUM ('a', 'a')
CREATE TABLE tasks (id int PRIMARY KEY, level level DEFAULT 'medium', past level[], note text, CHECK (id < 9 OR level > 'low'))
INSERT INTO tasks VALUES (1, 'high', '{medium,low}', 'low'), (2, 'low', NULL, 'none'), (3, DEFAULT, '{high}', 'high'), (4, NULL, '{}', NULL)
CREATE VIEW extremes AS SELECT min(level), max(level), count(*) FILTER (WHERE level >= 'medium') AS urgent FROM tasks
CREATE VIEW plain AS SELECT id, level FROM tasks
CREATE VIEW sorted AS SELECT id, level FROM tasks ORDER BY level

-- Values are checked.
INSERT INTO tasks (id, level) VALUES (5, 'none')
INSERT INTO tasks (id, past) VALUES (5, '{low,none}')
UPDATE tasks SET level = note::level
SELECT id FROM tasks WHERE level = 'none'
INSERT INTO tasks (id, level) VALUES (9, 'low')
INSERT INTO tasks (id, level) VALUES (9, 'high') RETURNING level > 'medium'
INSERT INTO tasks (id, level) VALUES (9, 'medium') ON CONFLICT (id) DO UPDATE SET level = excluded.level WHERE excluded.level > tasks.level RETURNING id

-- Order
SELECT 'low'::level, 'high'::public.level, '{low}'::level[]
SELECT id FROM tasks ORDER BY level DESC, id
SELECT id FROM tasks ORDER BY level::text, id
SELECT id FROM tasks WHERE level BETWEEN 'medium' AND 'high' ORDER BY id
SELECT id FROM tasks WHERE level = ANY (ARRAY['low'::level, 'high'::public.level]) ORDER BY id
!SELECT id FROM tasks WHERE level > ALL (past) ORDER BY id
SELECT 'low'::level < 'high'::level AS a, greatest('medium'::level, 'high') AS b
SELECT x FROM unnest('{high,low,medium}'::level[]) x ORDER BY x
SELECT x FROM (VALUES ('high'::level), ('low')) v (x) ORDER BY x
SELECT note::level FROM tasks WHERE id IN (1, 3) ORDER BY 1
SELECT DISTINCT level FROM tasks ORDER BY 1
SELECT level, count(*) FROM tasks GROUP BY level ORDER BY level
SELECT level FROM tasks WHERE id = 1 UNION SELECT 'low' ORDER BY 1
SELECT coalesce(level, 'low') AS l, id FROM tasks ORDER BY 1, 2
SELECT id, rank() OVER (ORDER BY level) FROM tasks ORDER BY id
SELECT array_agg(id ORDER BY level, id), array_agg(DISTINCT level) FROM tasks
SELECT a.id, b.id FROM tasks a JOIN tasks b ON a.level < b.level ORDER BY 1, 2
SELECT id FROM tasks WHERE level = (SELECT max(level) FROM tasks) ORDER BY id
SELECT id FROM tasks WHERE (level, id) > ('medium', 0) ORDER BY id
SELECT id FROM tasks ORDER BY past, id
WITH RECURSIVE r (l, n) AS (SELECT level, 1 FROM tasks WHERE id < 4 UNION ALL SELECT l, n + 1 FROM r WHERE n < 2 AND l > 'low') SELECT * FROM r ORDER BY 1, 2
SELECT * FROM extremes
SELECT id FROM plain ORDER BY level, id
SELECT level FROM sorted
CREATE TABLE copied AS SELECT id, level FROM plain; SELECT id FROM copied ORDER BY level, id
!SELECT id FROM tasks WHERE level < note
!SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY level) FROM tasks

-- New values
ALTER TYPE level ADD VALUE 'trivial' BEFORE 'low'
ALTER TYPE level ADD VALUE IF NOT EXISTS 'low'
ALTER TYPE level ADD VALUE 'critical' AFTER 'high'
INSERT INTO tasks (id, level) VALUES (5, 'trivial'), (6, 'critical')
SELECT id FROM plain ORDER BY level, id
SELECT * FROM extremes
SELECT enumlabel FROM pg_enum e JOIN pg_type t ON t.oid = e.enumtypid WHERE typname = 'level' ORDER BY enumsortorder
SELECT data_type, udt_name FROM information_schema.columns WHERE table_name = 'tasks' ORDER BY ordinal_position

-- Changes and transactions
DROP TYPE level
!DROP TYPE level CASCADE
ALTER TABLE copied ADD other level NOT NULL DEFAULT 'low'; SELECT id FROM copied WHERE other < level ORDER BY id
ALTER TABLE copied ALTER level TYPE text; SELECT id FROM copied ORDER BY level, id
ALTER TABLE copied ALTER level TYPE level USING level::level; SELECT id FROM copied ORDER BY level, id
BEGIN; CREATE TYPE "Size" AS ENUM ('s', 'm', 'l'); CREATE TABLE shirts (size "Size"); INSERT INTO shirts VALUES ('l'), ('s'); SELECT * FROM shirts ORDER BY 1
ROLLBACK; SELECT count(*) FROM pg_type WHERE typname = 'Size'
BEGIN; CREATE TYPE "Size" AS ENUM ('s', 'm', 'l'); CREATE TABLE shirts (size "Size"); INSERT INTO shirts VALUES ('l'), ('s'); COMMIT
SELECT * FROM shirts ORDER BY 1
BEGIN; DROP TABLE shirts; DROP TYPE IF EXISTS "Size", absent; COMMIT; SELECT count(*) FROM pg_type WHERE typname = 'Size'
CREATE SCHEMA shop; SET search_path = shop, public; CREATE TYPE level AS ENUM ('high', 'low'); CREATE TABLE t (l level)
INSERT INTO t VALUES ('low'), ('high'); SELECT * FROM t ORDER BY 1
RESET search_path; DROP SCHEMA shop CASCADE; SELECT count(*) FROM pg_type WHERE typname = 'level'
