-- Literals, names and errors
SELECT 7 / 2, -2147483648, 2147483648, 1e3, 1.50, .5, NULL, 'a', 2 ^ 10, position('b' IN 'abc'), '1'::jsonb
SELECT 1 / 0
SELECT 1.0 / 0
SELECT 1::float8 / 0
SELECT 2147483647 + 1
SELECT 3000000000::integer
SELECT '1.5'::int
SELECT 1 WHERE 1
SELECT 1.23456::numeric, 1.0 / 4, round(2 / 3.0, 5), round(1.5, 3)::text, '{1.5,2.25}'::numeric[], ARRAY[]::int[]
SELECT 'a_' LIKE 'a\_', 'ab' LIKE 'a\_', 'a%' LIKE 'a!%' ESCAPE '!', 'abc' SIMILAR TO '%(b|d)_', trim(E' a\t')
SELECT INTERVAL '3' DAY, INTERVAL '1 02:30' DAY TO MINUTE, INTERVAL '1.5 years', DATE 'March 1, 2026'
SELECT format('%s is %L', true, 'it''s'), regexp_replace('abab', 'a|ab', '-', 'g'), substring('id=42' FROM '=(\d+)')
SELECT (1, NULL) = (1, NULL), (1, 2) < (1, 3), (1, NULL) IS NOT NULL, NOT (1, NULL) IS NULL, (1, 2) IN ((1, 2), (3, 4))
SELECT 1 = ANY (NULL::int[]), 1 <> ALL ('{2,3}'), ARRAY(SELECT generate_series(1, 3)), true IS TRUE
SELECT 'a'::char(3)
!SELECT sind(1)
!SELECT 'ab' LIKE 'a\'
!SELECT sum(1e308::float8) FROM generate_series(1, 2)
!SELECT '1.5'::interval day
!SELECT coalesce(1, 1.50)::text
SELECT INTERVAL '1.5' DAY
!SELECT 'a' ~ 'a' || 'b'
!SELECT ROW(1, 2)
SELECT '01/02/03'::date

-- Tables
CREATE TABLE customers (id int PRIMARY KEY, name varchar(5) NOT NULL DEFAULT 'anon', terms jsonb DEFAULT '{"b":1,"a":2}')
CREATE TABLE orders (id int PRIMARY KEY, customer int, price numeric CHECK (price > 0), wall timestamp, at timestamptz)
CREATE VIEW totals AS SELECT customer, sum(id) / 2, count(*), avg(price), max(wall) FROM orders GROUP BY customer
CREATE VIEW newest AS SELECT id, at FROM orders ORDER BY at DESC, id LIMIT 1
CREATE VIEW share AS SELECT 100 * count(at) / count(*) AS percent FROM orders
CREATE VIEW recent AS SELECT id FROM orders WHERE at > now() - INTERVAL '1 day'
CREATE VIEW ranked AS SELECT id FROM (SELECT id, row_number() OVER (ORDER BY id) AS n FROM orders) o WHERE n <= 2
CREATE VIEW seats AS SELECT id, terms -> 'seats' AS seats FROM customers WHERE terms ? 'seats'
INSERT INTO customers VALUES (1, 'ann', '{"seats":10}'), (2, DEFAULT, '{"seats": 3}') RETURNING *
INSERT INTO customers (id) SELECT generate_series(3, 4) RETURNING *
INSERT INTO customers VALUES (5, 'too long')
INSERT INTO customers VALUES (5, 'a', '{')
INSERT INTO customers VALUES ('5'::text)
INSERT INTO customers VALUES (1) ON CONFLICT (id) DO UPDATE SET terms = customers.terms || excluded.terms RETURNING terms
INSERT INTO orders VALUES (1, 1, 0.000412, '2026-07-01 00:30+02', '2026-07-01 00:30+02'), (2, 1, 2000000.5, NULL, NULL)
INSERT INTO orders SELECT 3, NULL, NULL, '2026-01-01', NULL
INSERT INTO orders VALUES (4, 1, 0)
UPDATE orders SET price = -price
!INSERT INTO orders VALUES (4, 1, 0.00000000000000001)
!CREATE TABLE wrong (n int DEFAULT 'a')
!CREATE TABLE wrong (n int CHECK (m > 0))
!CREATE TABLE wrong (doc jsonb PRIMARY KEY)
ALTER TABLE orders ADD COLUMN n int DEFAULT 1
ALTER TABLE customers ADD COLUMN token uuid
UPDATE customers SET name = DEFAULT, token = 'A0EEBC999C0B4EF8BB6D6BB9BD380A11' WHERE id = 1 RETURNING *
SELECT *, price * price FROM orders ORDER BY id
SELECT * FROM totals ORDER BY customer DESC
SELECT * FROM newest, share
SELECT * FROM ranked ORDER BY 1
SELECT * FROM seats ORDER BY seats
DELETE FROM orders WHERE id = ANY ('{2}')
SELECT * FROM totals, newest ORDER BY customer DESC NULLS LAST
SELECT attname, format_type(atttypid, atttypmod), atthasdef FROM pg_attribute WHERE attrelid IN ('orders'::regclass, 'customers'::regclass) AND attnum > 0 ORDER BY 1
CREATE TABLE counters (n int DEFAULT 5, token uuid DEFAULT gen_random_uuid(), at timestamptz DEFAULT now())
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'counters'::regclass ORDER BY adnum
BEGIN
INSERT INTO counters (n) VALUES (1), (2)
INSERT INTO counters DEFAULT VALUES
SELECT sum(n), count(DISTINCT token) FROM counters WHERE at = now()
COMMIT

-- Queries
SELECT c.id, c.name, c.terms, count(o.*) FROM customers c LEFT JOIN orders o ON o.customer = c.id GROUP BY c.id ORDER BY 1
SELECT o.wall FROM customers c LEFT JOIN orders o ON o.customer = c.id GROUP BY c.id
SELECT c.id FROM customers c LEFT JOIN orders o ON o.customer = c.id WHERE o IS NULL ORDER BY 1
SELECT json_agg(c ORDER BY id), jsonb_object_agg(id, name), array_agg(DISTINCT name) FROM customers c
SELECT row_to_json(t) FROM (SELECT id, wall, at FROM orders) t ORDER BY id
SELECT (SELECT 5 AS id WHERE id = 1) FROM customers c ORDER BY c.id
SELECT id, ntile(2) OVER w, lag(id, 1, 0.5) OVER w, avg(id) OVER w, sum(id) OVER (w ROWS 1 PRECEDING) FROM customers WINDOW w AS (ORDER BY id) ORDER BY 1
SELECT id, grouping(id) FROM customers GROUP BY ROLLUP (id) ORDER BY 1
SELECT 1 UNION SELECT '2' UNION SELECT 2.5 ORDER BY 1
SELECT id FROM customers WHERE terms -> 'seats' IN (SELECT '3.0'::jsonb)
SELECT * FROM jsonb_each('{"b": [1], "a": null}') ORDER BY 1
SELECT e ->> 'a', value FROM jsonb_array_elements('[{"a": 1}]') e
SELECT generate_series(1, 2), unnest(ARRAY['a', 'b', 'c'])
SELECT * FROM generate_series(DATE '2026-01-31', DATE '2026-04-01', '1 month')
SELECT id, k FROM customers c, jsonb_object_keys(c.terms) k ORDER BY 1, 2
SELECT * FROM (SELECT 1 AS a, 1e100::float8 AS a, 1.5 ^ 2, (-0.5)::text, (ARRAY[1, 2])[2:]) t
SELECT n / 2 FROM generate_series(5, 1, -2) n
SELECT * FROM customers JOIN orders USING (id) ORDER BY 1
!SELECT terms FROM customers EXCEPT SELECT terms FROM customers

-- WITH RECURSIVE
WITH RECURSIVE r(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM r WHERE n < 100) SELECT sum(n) FROM r
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT n FROM r LIMIT 3
WITH RECURSIVE r(n) AS (SELECT 0 UNION SELECT (n + 2) % 6 FROM r), s(m) AS (SELECT 0 UNION SELECT n FROM s, r WHERE n = m + 2) SELECT * FROM r, s ORDER BY 1, 2
WITH RECURSIVE r AS (SELECT id, ARRAY[id] AS path, terms FROM customers WHERE id = 1 UNION ALL SELECT c.id, path || c.id, c.terms FROM r JOIN customers c ON c.id = r.id + 1) SELECT * FROM r ORDER BY 1
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 2) DELETE FROM counters WHERE n IN (SELECT n FROM r) RETURNING 1
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 0.5 FROM r WHERE n < 2) SELECT * FROM r

-- PREPARE
PREPARE find (int, numeric) AS SELECT name, $2 * 2, terms ->> $3 FROM customers WHERE id = $1
EXECUTE find (3 - 2, 0.123456789, concat('sea', 'ts'))
EXECUTE find (2, NULL, 'a')
PREPARE find AS SELECT 1
DEALLOCATE find
EXECUTE find (1, 1, 'a')
PREPARE put AS INSERT INTO customers VALUES ($1, $2, $3) RETURNING *
EXECUTE put (9, 'o''k', '[1,2]')

-- Settings
SET TIME ZONE 'America/New_York'
INSERT INTO orders VALUES (7, 2, 1, '2026-03-07 23:00', '2026-03-07 23:00') RETURNING *
SELECT at, at::date, at + '1 day', at + '24 hours', ARRAY[at], wall AT TIME ZONE 'Asia/Tokyo' FROM orders ORDER BY id
CREATE MATERIALIZED VIEW days AS SELECT id, at::date AS day FROM orders ORDER BY id LIMIT 9;
SET TIME ZONE 'Asia/Tokyo'
CREATE VIEW last_day AS SELECT min(day) FROM days
SELECT * FROM days, last_day ORDER BY id
SET TIME ZONE 'Nowhere/Else'
SET intervalstyle = iso_8601
SELECT v, v::text FROM (VALUES (INTERVAL '-14 months 3 days 04:05:06.5'), ('0'), ('P1W')) t(v)
SET search_path TO scratch
!DROP TABLE counters
!SELECT * FROM orders
SELECT count(*) FROM public.counters
RESET search_path

-- Statistics
SELECT round(stddev(x), 12), round(stddev_pop(x * 0.7), 12), var_pop(x::float8) FROM generate_series(1, 10) x
SELECT percentile_cont(0.25) WITHIN GROUP (ORDER BY x), percentile_cont(0.25) WITHIN GROUP (ORDER BY x DESC) FROM generate_series(1, 10) x
SELECT percentile_disc(0.3) WITHIN GROUP (ORDER BY x), percentile_disc(0.3) WITHIN GROUP (ORDER BY x DESC), percentile_disc(0) WITHIN GROUP (ORDER BY x DESC) FROM generate_series(1, 10) x
SELECT n, percentile_disc(0.28) WITHIN GROUP (ORDER BY x), percentile_disc(0.7) WITHIN GROUP (ORDER BY x) FROM generate_series(1, 50) n, generate_series(1, 50) x WHERE x <= n GROUP BY n ORDER BY n
SELECT n, percentile_cont(0.5) WITHIN GROUP (ORDER BY v), percentile_cont(0.37) WITHIN GROUP (ORDER BY v DESC), percentile_cont(1) WITHIN GROUP (ORDER BY v) FROM generate_series(1, 12) n, generate_series(1, n) x, LATERAL (SELECT make_interval(0, x % 3, 0, x, nullif(x * x, 1), 0, x / 8.0) v) s GROUP BY n ORDER BY n
SELECT interval '1 month - 1 day', interval '- 3 hours + 5 minutes', interval '1 day - 02:00'
SELECT percentile_cont(-0.5) WITHIN GROUP (ORDER BY x) FROM generate_series(1, 2) x
SELECT cos(pi() / 2), sin(pi()), tan(pi() / 2), acos(0.999999999), atan2(-1, -1), log(1000::float8)

-- char(n)
CREATE TABLE codes (c char(3) PRIMARY KEY, wide char(5), one char)
INSERT INTO codes VALUES ('a', 'a', 'x'), ('ab    ', 12, ''), (E'a\t', NULL, NULL)
INSERT INTO codes VALUES ('a ')
INSERT INTO codes VALUES ('abcd')
SELECT *, c || '.', concat(c, '.'), length(c), octet_length(c), c = wide, c LIKE 'a', to_json(c), char 'abc' FROM codes ORDER BY c
SELECT c, count(*) FROM codes WHERE c IN ('a', 'ab ') GROUP BY c ORDER BY 1
SELECT a.c FROM codes a JOIN codes b ON a.c = b.wide
SELECT c FROM codes WHERE c IN (SELECT wide FROM codes)
!SELECT c FROM codes UNION SELECT wide FROM codes
!SELECT c = 'a '::varchar FROM codes

-- A value outside the range of a cast
SELECT (x + 40000)::int2 FROM generate_series(1, 2) x
SELECT sum((x + 40000)::int2) FROM generate_series(1, 2) x

-- Equal jsonb documents form one group.
CREATE TABLE documents (id int PRIMARY KEY, doc jsonb); CREATE VIEW grouped AS SELECT doc, count(*) FROM documents GROUP BY doc
INSERT INTO documents VALUES (1, '{"n": 1}'), (2, '{"n": 1.0}'), (3, '[]'), (4, NULL), (5, NULL)
SELECT (doc -> 'n')::int AS n, count(*) FROM documents GROUP BY doc HAVING doc <> '[]' ORDER BY doc
SELECT count(*) FROM (SELECT DISTINCT doc FROM documents) d
SELECT count(*) FROM (SELECT doc FROM documents UNION SELECT doc FROM documents) d
SELECT DISTINCT ON (doc) id, count(*) OVER (PARTITION BY doc) FROM documents ORDER BY doc, id
DELETE FROM documents WHERE id = 2
SELECT * FROM grouped ORDER BY doc
SELECT doc ? NULL::text, doc ? 'n', doc ?| ARRAY['n'] FROM documents ORDER BY id
