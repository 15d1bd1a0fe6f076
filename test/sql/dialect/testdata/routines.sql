CREATE FUNCTION gross(net numeric, rate numeric DEFAULT 0.19) RETURNS numeric LANGUAGE sql IMMUTABLE AS $$ SELECT round(net * (1 + rate), 2); $$
CREATE FUNCTION tag(text, integer) RETURNS text LANGUAGE sql STRICT RETURN concat(upper($1), '#', $2)
CREATE FUNCTION half(n int) RETURNS int LANGUAGE sql IMMUTABLE BEGIN ATOMIC SELECT n / 2; END
CREATE FUNCTION quarter(n int) RETURNS int AS 'SELECT half(half(quarter.n))' LANGUAGE sql IMMUTABLE
SELECT gross(10), gross(10, 0.5), gross(rate => 0.1, net => 1.234), tag('a', 1), tag('a', NULL), public.quarter(9)
SELECT half(1, 2)
SELECT half(1.5)
SELECT half(1::bigint)
SELECT tag(1, 1)
SELECT half('1'::text)
SELECT half(3::smallint), half('3'), half(NULL), tag('a'::char(2), 1), tag('a'::varchar, 1), tag('a'::name, 1)
CREATE FUNCTION cents(n numeric(5,2)) RETURNS numeric(5,1) LANGUAGE sql RETURN n * 100; SELECT cents(1234.56789)
SELECT public.absent(1)
!CREATE FUNCTION broken(n int) RETURNS int LANGUAGE sql RETURN m
!CREATE FUNCTION reads() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM pg_class'
!CREATE FUNCTION upper(n int) RETURNS int LANGUAGE sql RETURN n
!CREATE OR REPLACE FUNCTION half(n text) RETURNS int LANGUAGE sql RETURN 1

-- Tables and views
CREATE TABLE t (id int PRIMARY KEY DEFAULT half(10), n int CHECK (half(n) < 50))
INSERT INTO t (n) VALUES (12) RETURNING *
INSERT INTO t VALUES (6, 100)
CREATE VIEW v AS SELECT quarter(n) AS q, sum(half(id)) FROM t GROUP BY quarter(n)
SELECT * FROM v
DROP FUNCTION half
DROP FUNCTION quarter(int)
CREATE OR REPLACE FUNCTION half(n int) RETURNS int LANGUAGE sql IMMUTABLE RETURN n / 3
SELECT * FROM v
DROP FUNCTION IF EXISTS quarter(text); DROP FUNCTION quarter(integer) CASCADE
SELECT count(*) FROM pg_views WHERE viewname = 'v'
BEGIN; CREATE FUNCTION one() RETURNS int LANGUAGE sql RETURN 1; SELECT one()
ROLLBACK; SELECT count(*) FROM pg_proc WHERE proname = 'one'
CREATE FUNCTION loops(n int) RETURNS int LANGUAGE sql RETURN n; CREATE OR REPLACE FUNCTION loops(n int) RETURNS int LANGUAGE sql AS 'SELECT loops(n)'
!SELECT loops(1)

-- Generated columns
CREATE TABLE people (id int PRIMARY KEY, name text NOT NULL, key text GENERATED ALWAYS AS (lower(name)) STORED NOT NULL UNIQUE)
INSERT INTO people VALUES (1, 'Ann'), (2, 'Bob') RETURNING *
INSERT INTO people VALUES (3, 'Cy', DEFAULT) RETURNING *
INSERT INTO people VALUES (4, 'Di', 'x')
INSERT INTO people VALUES (4, NULL)
INSERT INTO people VALUES (4, 'ANN')
UPDATE people SET name = 'BOB' WHERE id = 1
UPDATE people SET key = 'x'
UPDATE people SET name = name || 'A', key = DEFAULT WHERE id = 1 RETURNING *
INSERT INTO people VALUES (2, 'Bea') ON CONFLICT (id) DO UPDATE SET name = excluded.key || '!' RETURNING *
ALTER TABLE people ADD third int GENERATED ALWAYS AS (half(id * 4)) STORED; SELECT * FROM people ORDER BY id
ALTER TABLE people RENAME name TO "Name"; INSERT INTO people VALUES (5, 'Eve') RETURNING *
ALTER TABLE people DROP "Name"
SELECT column_name, is_generated FROM information_schema.columns WHERE table_name = 'people' ORDER BY ordinal_position
!CREATE TABLE bad (a timestamptz GENERATED ALWAYS AS (now()) STORED)
!CREATE TABLE bad (a int, b int GENERATED ALWAYS AS (a) STORED, c int GENERATED ALWAYS AS (b) STORED)

-- A transaction cannot use a function that it has replaced, but it can go on.
BEGIN; CREATE OR REPLACE FUNCTION half(n int) RETURNS int LANGUAGE sql IMMUTABLE RETURN n / 4; CREATE TABLE versions (n int); INSERT INTO versions VALUES (1)
!SELECT half(8)
ROLLBACK; SELECT half(9)
