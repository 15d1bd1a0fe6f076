CREATE TABLE t (id int PRIMARY KEY, b bigint, n numeric(12,3), u numeric, z timestamptz, j jsonb)
CREATE VIEW documents AS SELECT j FROM t
INSERT INTO t VALUES (1, 5000000000, 2.5, 1.50, NULL, '1.0'), (2, -9, 1234.567, 3, NULL, '1.00'), (3, 7, 100, 0.25, NULL, '1')
SELECT j::text FROM documents ORDER BY 1
SELECT stddev(b), stddev(n), stddev(u), stddev_pop(id), var_pop(b), variance(n), stddev(1) FROM t
!SELECT to_json(u) FROM t
!SELECT to_jsonb(t) FROM t
SELECT json_build_array(n, round(u, 2), u::float8) FROM t ORDER BY id

-- A literal keeps the zone in which its statement was prepared.
SET TIME ZONE 'America/New_York'
PREPARE q AS SELECT timestamptz '2024-01-01', '{2024-01-01}'::timestamptz[], '2024-01-01'::text::timestamptz, date '2024-01-01'::timestamptz
PREPARE w AS INSERT INTO t (id, z) VALUES (4, '2024-01-01'), (5, '2024-02-01') RETURNING z
PREPARE r AS SELECT id FROM t WHERE z = '2024-01-01'
PREPARE c AS SELECT timestamptz '2024-01-01'::text FROM pg_class WHERE relname = 't'
SET TIME ZONE 'Asia/Tokyo'
EXECUTE q
EXECUTE w
EXECUTE r
EXECUTE c

-- Queries of the catalog, without and with its own functions.
SELECT 0.1 + 0.2 = 0.3, (1.10 + 1)::text, 7 / 2.0, round(2.5) FROM pg_class WHERE relname = 't'
SELECT 0.1 + 0.2 = 0.3, (0.1::float8 + 0.2)::text, 0.1::real = 0.1::float8 FROM pg_class WHERE oid = 't'::regclass
SELECT timestamptz '2024-01-01', now()::text LIKE '%+09' FROM pg_class WHERE oid = 't'::regclass
!SELECT 1.10::text FROM pg_class WHERE oid = 't'::regclass
!SELECT 1e20 + 1 = 1e20 FROM pg_class WHERE oid = 't'::regclass

-- A quoted schema with capitals is never taken for the one without.
CREATE SCHEMA Sales; CREATE TABLE SALES.t (id int)
!CREATE SCHEMA "Other"
!DROP SCHEMA IF EXISTS "Sales" CASCADE
!DROP TABLE IF EXISTS "Sales".t
SET search_path = "Sales", public
SHOW search_path
SELECT count(*) FROM t
SET search_path = Sales, public
SELECT count(*) FROM t

-- The interpreter of the catalog returns numerics as such.
SELECT format_type(23, NULL), 0.1 + 0.2, -relnatts / 4.0, ARRAY[1.5, NULL], NULL::numeric FROM pg_class WHERE relname = 't' ORDER BY 3
!SELECT format_type(23, NULL), 1.5e-16
!SELECT format_type(23, NULL), 1e22
