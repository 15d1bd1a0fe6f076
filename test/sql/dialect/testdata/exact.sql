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
SELECT 1.10::text FROM pg_class WHERE oid = 't'::regclass
SELECT 1e20 + 1 = 1e20 FROM pg_class WHERE oid = 't'::regclass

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

-- A query of the catalog returns numerics as such.
SELECT format_type(23, NULL), 0.1 + 0.2, -relnatts / 4.0, ARRAY[1.5, NULL], NULL::numeric FROM pg_class WHERE relname = 't' ORDER BY 3
SELECT format_type(23, NULL), sum(n::bigint) / 2, sum(n) / 2, avg(n) FROM (VALUES (1), (2)) v(n)
SELECT format_type(23, NULL), 1.5e-16
SELECT format_type(23, NULL), 1e22

-- Views without a key, rankers and correlated subqueries keep the sign of a zero.
CREATE TABLE zeros (id int PRIMARY KEY, f float8, r real, p interval)
CREATE VIEW keyless AS SELECT f, r FROM zeros
CREATE VIEW listed AS SELECT ARRAY[f, r] AS a FROM zeros
CREATE VIEW lagged AS SELECT id, lag(f) OVER (ORDER BY id) AS f, lag(p) OVER (ORDER BY id) AS p FROM zeros
CREATE VIEW earliest AS SELECT f FROM (SELECT f FROM zeros ORDER BY id LIMIT 2) q
CREATE VIEW arrays AS SELECT id, lag(ARRAY[f]) OVER (ORDER BY id) AS f, lag(ARRAY[p]) OVER (ORDER BY id) AS p FROM zeros
INSERT INTO zeros VALUES (1, '0', '-0', '1 mon'), (2, '-0', '0', '1 mon'), (3, '0', '0', NULL), (4, 'NaN', NULL, NULL)
SELECT f::text, r::text FROM keyless WHERE f = '0' AND r = '-0' ORDER BY 1, 2
SELECT a[1]::text, a[2]::text FROM listed ORDER BY 1, 2
SELECT (SELECT max(b.id::text || a.f::text) FROM zeros b WHERE b.r >= a.f) FROM zeros a ORDER BY id
SELECT (SELECT max(b.id::text || a[1]::text) FROM zeros b WHERE b.r >= a[1]) FROM listed ORDER BY 1
UPDATE zeros SET f = -f, p = '30 days' WHERE id = 1
DELETE FROM zeros WHERE id = 3
SELECT f::text, r::text FROM keyless ORDER BY 1, 2
SELECT id, f::text, p::text FROM lagged ORDER BY id
SELECT f::text FROM earliest ORDER BY 1
SELECT id, f[1]::text, p[1]::text FROM arrays ORDER BY id

-- A key has the zero of a current row.
CREATE TABLE signs (id int PRIMARY KEY, f float8); CREATE TABLE signed_keys (f float8 PRIMARY KEY)
CREATE VIEW sign_groups AS SELECT f, ARRAY[f] AS a, min(f) AS low FROM signs GROUP BY 1, 2
CREATE VIEW sign_values AS SELECT DISTINCT f FROM signs
CREATE VIEW sign_keys AS SELECT f FROM signed_keys
INSERT INTO signs VALUES (1, '0'), (2, '-0'), (3, 1), (4, NULL); INSERT INTO signed_keys VALUES ('0')
DELETE FROM signs WHERE id = 1; UPDATE signed_keys SET f = -f
SELECT f::text, a[1]::text, low::text FROM sign_groups ORDER BY 1
SELECT f::text FROM sign_values ORDER BY 1
SELECT id, sum(f)::text, sum(-f)::text, avg(f)::text FROM signs GROUP BY id ORDER BY id
SELECT count(*) < 2400 FROM (SELECT sum(random() - 0.5) s FROM generate_series(1, 4000) i GROUP BY i) a WHERE s < 0
SELECT avg(random() * 2) < 2, avg((random() * 9)::int) < 10 FROM signs
SELECT avg(10) FILTER (WHERE random() < 0.5) = 10, avg(CASE WHEN random() < 0.5 THEN 7 END) = 7 FROM generate_series(1, 400) i
SELECT max(a) <= 11, min(a) >= 10 FROM (SELECT avg(DISTINCT 10 + random()::int) a FROM generate_series(1, 400) i GROUP BY i / 2) s
SELECT count(a) FROM (SELECT percentile_disc(0.99) WITHIN GROUP (ORDER BY nullif(random()::int, 0)) a FROM generate_series(1, 400) i GROUP BY i % 9) s
SELECT sum(random()) = sum(random()), min(gen_random_uuid()::text) = min(gen_random_uuid()::text) FROM generate_series(1, 400) i
SELECT sum(i * i * i) FILTER (WHERE random() < 0.5) = sum(i * i * i) FILTER (WHERE random() < 0.5) FROM generate_series(1, 400) i
SELECT array_agg(i ORDER BY random()) = array_agg(i ORDER BY random()), (array_agg(random() ORDER BY random()))[1] < 0.05 FROM generate_series(1, 400) i
SELECT sum(random() / (i - 1)) FILTER (WHERE i > 1) > 0 FROM generate_series(1, 400) i
SELECT DISTINCT min(random()) = max(random()) FROM generate_series(1, 400) i GROUP BY i
SELECT DISTINCT sum(random()) OVER () = sum(random()) OVER () FROM generate_series(1, 400) i GROUP BY i % 9
SELECT DISTINCT lag(random(), 0) OVER (ORDER BY i) = lag(random(), 0) OVER (ORDER BY i) FROM generate_series(1, 400) i
SELECT bool_or(a = b) FROM (SELECT DISTINCT random() a, random() b FROM generate_series(1, 400) i) s
SELECT bool_or(a = b) FROM (SELECT random() a, random() b FROM generate_series(1, 400) i GROUP BY 1, 2) s
!SELECT random(), rank() OVER (ORDER BY random()) FROM signs
!SELECT max(random()), rank() OVER (ORDER BY max(random())) FROM signs GROUP BY id
!SELECT max(id + random()) FROM signs GROUP BY id ORDER BY max(signs.id + random())
!SELECT random() + 1, rank() OVER w FROM signs WINDOW w AS (ORDER BY random())
!SELECT rank() OVER (ORDER BY random()) FROM signs ORDER BY random()
!SELECT rank() OVER (ORDER BY random()), rank() OVER (ORDER BY random() DESC) FROM signs
!SELECT random() * 2 FROM signs ORDER BY random()
!SELECT random() AS a, random() AS b FROM signs ORDER BY a
!SELECT floor(random() * 9), max(floor(random() * 9)) FROM signs GROUP BY 1
!SELECT (SELECT id FROM signs b WHERE b.id > a.id ORDER BY random() LIMIT 1) FROM signs a
!SELECT (SELECT sum(random()) FROM signs b WHERE b.id > a.id) FROM signs a
!SELECT r FROM signs a, LATERAL (SELECT random() + a.id AS r) s
SELECT count(DISTINCT (SELECT id FROM signs ORDER BY random() LIMIT 1)) FROM signs
SELECT count(*) FROM (SELECT id, random() FROM signs ORDER BY random() LIMIT 2) s
SELECT floor(random()), count(*) FROM signs GROUP BY floor(random()) ORDER BY 1
!SELECT floor(random() * 50) FROM signs GROUP BY 1 HAVING floor(random() * 50) < 25
!SELECT random() FROM signs GROUP BY 1 ORDER BY -random()
WITH w AS (SELECT id FROM signs ORDER BY random() LIMIT 1) SELECT count(*) FROM signs a WHERE EXISTS (SELECT 1 FROM w WHERE w.id = a.id)
!SELECT 1 FROM signs GROUP BY random() HAVING max(random()) = random()
!WITH r AS (SELECT random() v) SELECT count(DISTINCT x) FROM signs a, LATERAL (SELECT v AS x FROM r WHERE a.id >= 0) s
WITH r AS (SELECT random() v) SELECT count(DISTINCT v) FROM signs, r
WITH r AS (SELECT random() v) SELECT count(DISTINCT (SELECT v FROM r WHERE a.id >= 0)) FROM signs a
!SELECT first_value(random()) OVER () FROM signs
!SELECT max(random()) OVER (ORDER BY id ROWS 1 PRECEDING) FROM signs
SELECT DISTINCT rank() OVER (ORDER BY random()) = row_number() OVER (ORDER BY random()) FROM signs
SELECT row_number() OVER (ORDER BY random()), count(*) OVER () FROM signs ORDER BY 1
CREATE TABLE visits (ts timestamptz, n int)
INSERT INTO visits VALUES (now(), 4), ('2001-01-01', 2)
CREATE VIEW recent_sum AS SELECT sum(n) FILTER (WHERE ts > now() - interval '1 hour') AS n FROM visits
CREATE VIEW recent_mean AS SELECT (avg(n) FILTER (WHERE ts > now() - interval '1 hour'))::int AS n FROM visits
SELECT * FROM recent_sum, recent_mean
SELECT t.f::text, v.f::text FROM signed_keys t, sign_keys v

-- A sum of bigints in a query of the catalog is an exact numeric.
SELECT format_type(23, NULL), sum(n)::text, sum(n) || ' B', (sum(n) % 2)::text FROM (VALUES (9007199254740993), (2)) v(n)
SELECT format_type(23, NULL), json_build_object('n', sum(n::int8)), (sum(n::int8) / 2)::float8 FROM (VALUES (3)) v(n)

-- The functions of monitoring queries work beside the rows of users.
CREATE TABLE sizes (n bigint)
INSERT INTO sizes VALUES (0), (10239), (10240), (10752), (-10752), (10485247), (10485248), (9000000000000000000), (NULL)
SELECT pg_size_pretty(n) FROM sizes ORDER BY n
SELECT pg_size_pretty(sum(n)), pg_blocking_pids(1), pg_blocking_pids(1) = '{}', 1 = ANY(pg_blocking_pids(1)) FROM sizes
SELECT pg_size_pretty(10752::bigint), pg_size_pretty(10485248::bigint)
