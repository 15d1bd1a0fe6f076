SET TIME ZONE -5; SELECT current_setting('timezone'), timestamptz '2024-01-01Z'
SET TIME ZONE 'America/New_York'
SELECT s::timestamptz FROM unnest(ARRAY['4/5/23', '05-Apr-2023 1:02 pm', 'Wed Apr 05 10:11:12 2023 PDT', '2023.095', '20230405T101112+0530']) s
SELECT s::interval FROM unnest(ARRAY['-1-2', '3 4:05:06', '1h30m', '.5 days']) s
SELECT INTERVAL '1 2:03:04' HOUR, make_interval(days => 3, secs => 1.5), make_interval(1, 2), justify_interval('1 mon -1 hour')
!SELECT INTERVAL '1' DAYS
SELECT INTERVAL '3:4:15' HOUR TO SECOND, INTERVAL '+3 4' DAY TO HOUR, INTERVAL '1-2' YEAR TO MONTH, INTERVAL '4:15' MINUTE TO SECOND
SELECT INTERVAL '@1' DAY, INTERVAL E'\t1' HOUR
!SELECT INTERVAL '3 4:15' HOUR TO SECOND
!SELECT INTERVAL '4:15:16' DAY TO MINUTE
!SELECT INTERVAL '1-2' DAY TO HOUR
!SELECT INTERVAL '4:15' YEAR TO MONTH
SELECT * FROM generate_series(date '2024-03-09', date '2024-03-11', '1 day')
!SELECT * FROM generate_series(timestamptz '2024-03-09 02:30', '2024-03-12', '1 day')
SELECT age(date '2024-03-31', date '2024-02-29'), date_trunc('century', date '2000-06-01'), extract(timezone_hour FROM timestamptz '2024-07-01')
SELECT '1999-01-01 00:00:00.5'::timestamp(0), '2001-01-01 00:00:00.5'::timestamptz(0), '01:02:03.456'::time(2)
SELECT to_char(timestamptz '2024-07-01 15:04', 'FMDDth "of" FMMonth, HH a.m. TZ OF'), to_char(interval '30 hours', 'HH24:MI')
SELECT to_timestamp('5/4/23 3:04:05.6 pm -02', 'DD.MM.YY HH:MI:SS.MS AM TZH'), to_date('2023-14-3', 'IYYY-IW-ID')
!SELECT to_timestamp('2023 Jan 02', 'YYYY Mon MM')
SELECT to_char(-1234.5, '9G999D99PR'), to_char(2.675::float8, 'S99.99')

SELECT split_part('a,b,c', ',', n) FROM unnest(ARRAY[-4, -3, -1, 1, 3, 4]) n
SELECT regexp_matches('a1.5 b2', '(\d+)(\.\d+)?', 'g')
SELECT substring('<a><b>', '<.*?>'), regexp_replace('ab', 'b*', '-', 'g'), regexp_replace(E'a\na', '^a', 'x', 2, 0, 'n')
SELECT regexp_count('banana', 'an'), regexp_instr('éanana', 'a(n)', 1, 2, 1, '', 1), regexp_substr('foo Bar', '(?i)\mb\w+')
SELECT 'कि' ~ '^\w+$', '٣' ~ '[[:alpha:]]', 'ſ' ~* 's', 'a b' ~ '\yb', 'a%' SIMILAR TO '_#%' ESCAPE '#', 'ab' LIKE ANY (ARRAY['x', 'a_'])
!SELECT regexp_match('abcd', '(a|ab)(c|bcd)(d*)')
!SELECT 'éb' ~ '\yb'

SELECT sqrt(2.0), ln(0.95), exp(10.0), log(2, 8), 2 ^ 0.5, 1.5 ^ -3, width_bucket(5.35, 0.024, 10.06, 5), scale(1.50)
SELECT round(2.675::float8::numeric(1000, 15), 2), '1e23'::float8, right('abc', -2147483648), format('%I %I', 'a', 'user')
!SELECT 0.000001 / 30000000000
SELECT jsonb_pretty('{"a": [1, {}], "b": null}'), jsonb_insert('[0, 1]', '{0}', '9', true), json_object('{a, 1}'), ('[1]'::jsonb ->> 0)::int
SELECT array_dims(a), array_positions(a, 1), trim_array(a, 1), generate_subscripts(a, 1) FROM (VALUES (ARRAY[1, 2, 1])) v(a)

-- mode takes the first of the most frequent values.
SELECT mode() WITHIN GROUP (ORDER BY x), mode() WITHIN GROUP (ORDER BY x DESC) FROM (VALUES (2), (1), (3), (2), (1), (NULL), (NULL), (NULL)) v(x)
SELECT mode() WITHIN GROUP (ORDER BY x) FILTER (WHERE x > 'a') FROM (VALUES ('a'), ('a'), ('c'), ('b')) v(x)
SELECT mode() WITHIN GROUP (ORDER BY 1.5) WHERE false
CREATE TABLE votes (id int PRIMARY KEY, day date); CREATE VIEW favorite AS SELECT mode() WITHIN GROUP (ORDER BY day) FROM votes
INSERT INTO votes VALUES (1, '2026-01-03'), (2, '2026-01-03'), (3, '2026-01-02'); SELECT * FROM favorite
DELETE FROM votes WHERE id = 1; SELECT * FROM favorite
!SELECT mode() WITHIN GROUP (ORDER BY x) FROM (VALUES ('1'::jsonb)) v(x)

-- Series of times in the select list.
SELECT generate_series(timestamp '2026-01-31', '2026-04-01', '1 month'), generate_series(1, 2)
SELECT generate_series(date '2026-01-03', date '2026-01-01', interval '-1 day')
SELECT id, generate_series(day, day + 1, '12 hours')::time FROM votes ORDER BY 1, 2
SET TIME ZONE 'Europe/Berlin'; SELECT generate_series(timestamptz '2026-03-28', '2026-03-31', '1 day')
SELECT generate_series(timestamptz '2026-03-29', '2026-03-29 05:00', '2 hours'); SET TIME ZONE 'UTC'
!SELECT generate_series(timestamp '2026-01-01', '2026-01-02', '0')

-- OVERLAPS, arrays of percentiles, and pg_typeof
CREATE TABLE stays (id int, arrives date, leaves timestamp, n numeric(5,1)); INSERT INTO stays VALUES (1, '2026-01-01', '2026-01-05', 1), (2, '2026-01-05', 'infinity', 2.5), (3, '2026-01-03', NULL, 7)
SELECT (a.arrives, a.leaves) OVERLAPS (b.arrives, b.leaves), NOT (a.arrives, interval '2 days') OVERLAPS (b.leaves, b.arrives) AND true FROM stays a, stays b ORDER BY a.id, b.id
SELECT (1, 2, 3) OVERLAPS (1, 2)
CREATE VIEW quartiles AS SELECT percentile_cont(ARRAY[0.25, 0.5, 1]) WITHIN GROUP (ORDER BY n), percentile_disc('{0,0.5}'::float8[]) WITHIN GROUP (ORDER BY id) FROM stays; TABLE quartiles
SELECT percentile_cont(ARRAY[0.5]) WITHIN GROUP (ORDER BY n) FROM stays WHERE id < 0
SELECT pg_typeof(id)::text, pg_typeof(leaves)::text, pg_typeof(n / 2)::text, pg_typeof(ARRAY[id]) = 'int[]'::regtype FROM stays
!SELECT pg_typeof(id::varchar) FROM stays
SELECT pg_typeof(s)::text, pg_typeof(nothing)::text, pg_typeof('a')::text FROM (SELECT 'a' AS s, NULL AS nothing FROM stays) literals
!SELECT pg_typeof(unnest(ARRAY[1, 2]))

-- Statistics of pairs skip a row with a null, and are null without a variance.
CREATE TABLE points (g int, x int, y numeric(4,1)); INSERT INTO points VALUES (1, 1, 1), (1, 3, 5), (1, 9, NULL), (2, 1, 4), (2, 3, 4), (3, 2, 1), (3, 2, 3), (4, NULL, 1)
CREATE VIEW fits AS SELECT g, corr(y, x), covar_pop(y, x), covar_samp(y, x), regr_count(y, x), regr_slope(y, x), regr_intercept(y, x), regr_r2(y, x) FROM points GROUP BY g
SELECT * FROM fits ORDER BY g
INSERT INTO points VALUES (2, 7, 0.1), (3, 7, 0.3); DELETE FROM points WHERE x = 7; SELECT * FROM fits ORDER BY g
SELECT regr_avgx(y, x), regr_avgy(y, x), regr_sxx(y, x), regr_sxy(y, x), regr_syy(y, x) FROM points GROUP BY g ORDER BY g
SELECT regr_slope(y, x) FILTER (WHERE y > 0) OVER (PARTITION BY g) FROM points ORDER BY g
SELECT corr(x, 'a'::text) FROM points

SELECT to_char(n, 'FM$9,990.00'), to_char(n, '$999.9'), to_char(n, '990.0%'), to_char(n, 'FM€990%') FROM (VALUES (0.0), (-12.5), (1234.5), (NULL)) v(n)
SELECT convert_from(convert_to('größe', 'UTF8'), 'utf-8'), trim_scale(1.500), cot(0), cot(1), extract(julian FROM date '1969-08-11')
!SELECT convert_from('\xff', 'UTF8')
!SELECT convert_to('a', 'LATIN1')

-- A recursion in a subquery
SELECT * FROM (WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 3) SELECT n FROM r) s ORDER BY 1
WITH top AS (SELECT max(x) m FROM points), spine AS (WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT n + 2 FROM r, top WHERE n < m) TABLE r) SELECT n, count(x) FROM spine LEFT JOIN points ON x = n GROUP BY 1 ORDER BY 1
WITH RECURSIVE a(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM a WHERE n < 3) SELECT n, (WITH RECURSIVE b(m) AS (SELECT n FROM a UNION SELECT m * 2 FROM b WHERE m < 9) SELECT count(*) FROM b WHERE m > a.n) FROM a ORDER BY 1
!SELECT (WITH RECURSIVE r(n) AS (SELECT x UNION ALL SELECT n + 1 FROM r WHERE n < 3) SELECT max(n) FROM r) FROM points
SELECT (WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 500) SELECT max(n) FROM r) FROM pg_am WHERE amname = 'heap'

-- An aggregate belongs to the innermost query whose columns it reads, also through a subquery.
!SELECT (SELECT max((SELECT i.n FROM stays i WHERE i.id = o.id))) FROM stays o
SELECT (SELECT max((SELECT i.n FROM stays i WHERE i.id = m.id + o.id)) FROM stays m) FROM stays o ORDER BY id
SELECT (SELECT sum((SELECT max(id) FROM stays)) FROM points) FROM stays

-- A "char" is one byte.
SELECT '\101'::"char", '\377'::"char"::text, '\000'::"char"::text, 'é'::"char", '\9'::"char", ''::"char"
SELECT s::"char"::text FROM (VALUES ('\101'), ('é'), ('xyz'), (NULL)) v(s)

-- Templates of numbers.
SELECT to_char(n, '"No." 9G990D99MI'), to_char(n, 'FM999,999.00 "USD"'), to_char(n, 'S$9 999'), to_char(n, 'SG9999th'), to_char(n, '$999PR') FROM unnest(ARRAY[0, -0.004, 0.5, 22, -1234.567]) n
SELECT to_char(12.5::float8, t) FROM unnest(ARRAY['099.9 €', 'FM99.99PL', '9.9', '']) t
!SELECT to_char(1, 'L9')
SELECT to_number('-1,234.50', '9G999D99'), to_number('<12>', '99PR'), to_number('$7.5-', 'L9.99S'), to_number('3rd', '9th'), to_number('1', '')
!SELECT to_number('12345', '99.99')
!SELECT to_number('none', '9999')
SELECT format('[%*s] [%-*s] [%2$*3$L]', 4, 'a', -3, 'b')

SELECT to_timestamp('2026-03-01 09:30:15.678', 'YYYY-MM-DD HH24:MI:SS.FF2'), to_timestamp('2026-03-01 3661', 'YYYY-MM-DD SSSS')
SELECT make_timestamptz(2026, 7, 1, 9, 30, 1.5, z) FROM unnest(ARRAY['+2', '-03:30', 'Asia/Tokyo', 'UTC+3', 'HKT', 'MSK']) z
!SELECT make_timestamptz(2026, 7, 1, 9, 30, 0, 'pm')
SELECT timestamptz '2012-06-01 12:00 MSK', t AT TIME ZONE 'msk', t::timestamp AT TIME ZONE 'SGT' FROM unnest(ARRAY[timestamptz '2013-01-01Z', '2026-01-01Z', 'infinity']) t
!SELECT timestamptz '2005-07-01 12:00 MSK'

SELECT sinh(1), cosh(-1), tanh(1), asinh(1), round(acosh(2)::numeric, 9), round(atanh(0.5)::numeric, 9), sinh(1000), tanh('-infinity')
!SELECT acosh(0.5)
SELECT get_byte(b, 1), get_bit(b, 9), set_byte(b, 0, 511), set_bit(b, 23, 1), bit_count(b), btrim(b, '\x00'), overlay(b PLACING '\xabcd' FROM 2 FOR 1) FROM (SELECT '\x007e00'::bytea) v(b)
SELECT float4send(-1.5), float8send(0.1)
!SELECT get_byte('\x00', 1)

-- Forms that dashboards use
SELECT i::date FROM generate_series('2026-11-01', '2026-11-08', '7 day'::interval) i
CREATE TABLE freights (id int, cost float8, doc jsonb); INSERT INTO freights VALUES (1, 32.5, '1.0'), (1, 0.25, '1'), (2, NULL, NULL), (3, '-0', '[]'), (4, -0.0, '{}')
CREATE VIEW costs AS SELECT id, sum(cost), sum(DISTINCT cost) AS once, count(DISTINCT doc) FROM freights GROUP BY id ORDER BY id DESC
TABLE costs
!SELECT sum(cost::real) FROM freights
!CREATE VIEW prices AS SELECT to_char(id, 'L999G999D99') FROM freights
