-- Each query is also a view, named v0, v1 and so on. It must be what the comment before it says.

-- append-only
SELECT k, window_start, window_end, count(*) AS rows_in, sum(d) AS total
FROM TUMBLE(e, t, INTERVAL 10 SECOND) GROUP BY ALL;
-- append-only
SELECT window_start, max(rows_in), sum(total) FROM v0 GROUP BY window_start;
-- updating
SELECT s, sum(n) AS n FROM a GROUP BY s HAVING sum(n) > 0;
-- updating
SELECT n % 2 AS odd, count(*), min(s) FROM v2 GROUP BY odd;
-- append-only
SELECT * FROM v0 QUALIFY rank() OVER (PARTITION BY window_end ORDER BY rows_in DESC) <= 2;
-- append-only
WITH m AS (SELECT max(n) AS top, window_end FROM TUMBLE(e, t, INTERVAL 10 SECOND) GROUP BY window_end)
SELECT e.k, e.t, top FROM e, m WHERE n = top AND t BETWEEN window_end - INTERVAL 10 SECOND AND window_end;
-- append-only
WITH j AS (SELECT e.t, f.n FROM e LEFT JOIN f ON e.k = f.k AND f.t BETWEEN e.t AND e.t + INTERVAL 20 SECOND)
SELECT window_end, count(*), sum(n) FROM TUMBLE(j, t, INTERVAL 5 SECOND) GROUP BY 1;
-- append-only
WITH u AS (SELECT t, n FROM e UNION ALL SELECT t, k FROM f UNION ALL SELECT t, unnest(l) FROM e)
SELECT window_start, sum(n) FROM HOP(u, t, INTERVAL 4 SECOND, INTERVAL 8 SECOND) GROUP BY 1;
-- append-only
WITH m AS (SELECT window_start AS t, total FROM v0)
SELECT window_start, sum(total) FROM TUMBLE(m, t, INTERVAL 30 SECOND) GROUP BY 1;
-- append-only
SELECT e.k, e.t, f.t AS matched FROM e ASOF LEFT JOIN f ON e.k = f.k AND e.t >= f.t WHERE f.t IS NULL OR f.t < e.t;
-- updating
SELECT a.k, a.t, b.t AS matched FROM a ASOF JOIN b ON a.k = b.k AND b.t < a.t WHERE a.t IS NOT NULL;
-- updating
SELECT * FROM (SELECT k, n, 1 AS one FROM a) FULL JOIN (SELECT k, n, s FROM b) USING (k, n);
-- append-only
SELECT a.* EXCLUDE (s), b.s AS "Other Name" FROM a JOIN b USING (n, k);
-- updating
SELECT k, count(*) FROM a WHERE t > now() - INTERVAL 36000 DAY GROUP BY k;
-- updating
SELECT count(*), sum(n) FROM a WHERE t - INTERVAL 36000 DAY > now();
-- updating
SELECT l, count(*) FROM a GROUP BY l;
-- updating
SELECT k FROM a UNION SELECT d FROM b;
-- updating
SELECT p, stddev(x), var_pop(d), bool_or(n > 11), count_if(x > 0), corr(n, x), arg_max(n, n) FROM a GROUP BY p;
-- updating
SELECT (t::TIMESTAMPTZ AT TIME ZONE 'Europe/Berlin')::DATE AS day,
  epoch(date_trunc('month', t::TIMESTAMPTZ AT TIME ZONE 'Europe/Berlin') AT TIME ZONE 'Europe/Berlin') AS month, sum(d)
FROM a GROUP BY ALL;
-- append-only
SELECT n, 12 / n AS q, q * 2 FROM a WHERE n <> 0 AND 12 // n > 1 OR n > 0 AND sqrt(n) > 3;
-- append-only
SELECT n, x, d, d * d, d / 3, d % 2, d + 1, -d, x % 2, n % -3, n // 3, round(d), ceil(d), trunc(d), round(x / 3, 2),
  round(n * 7, -1), sign(d), pow(d, 2), log10(abs(x) + 1), pi(), mod(n, 4), least(n, d, x), x::DECIMAL(5,1), p::INT,
  n::BOOLEAN, coalesce(n, 1 // (n - n)), p > FALSE, n IN (1, NULL), d IN (1, 2.5), x IN (1, 2.5), NULL, -9223372036854775807
FROM a;
-- append-only
SELECT s, n, x::VARCHAR, d::VARCHAR, t::VARCHAR, t::DATE::VARCHAR, p::VARCHAR, TRY_CAST(s AS INT), TRY_CAST(s AS DOUBLE),
  TRY_CAST(s AS TIMESTAMP), ' 2.5 '::INT, s || n || '!', concat_ws('-', s, n), substr(s, k), substr(s, -1),
  substr(s, k, n), left(s, n), right(s, n), trim(s), trim(s, 'a%'), rtrim(s, 'b'), replace(s, 'a', 'xy'), replace(s, '', 'x'),
  split_part(s, '/', 2), split_part(s, '/', -1), string_split(s, '/')[2], position('b' IN s), instr(s, 'b'), lpad(s, 3, '*'),
  s LIKE 'a\b', s ILIKE 'AB%', s LIKE 'a!%' ESCAPE '!', strlen(s), md5(s), sha256(s)
FROM a;
-- append-only
SELECT s, regexp_matches(s, '^a.'), regexp_full_match(s, 'a|12'), regexp_extract(s, '[a-c]+'), regexp_extract(s, 'a(.)', 1),
  regexp_replace(s, '([a-z])', '<\1$\0>'), regexp_replace(s, '[a-z]', '', 'gi'), l[1], l[-1], l[n], len(l), list_contains(l, 2),
  list_sum(l), [1, 2.5][2], json_extract_string('{"a":{"b":' || n || '}}', '$.a.b'), '{"a":"x"}' ->> 'a'
FROM a;
-- append-only
SELECT t, year(t), quarter(t), week(t), dayofweek(t), isodow(t), dayofyear(t), EXTRACT(HOUR FROM t), millisecond(t), epoch(t),
  epoch_ms(t), epoch_ms(n * 1000), date_trunc('week', t), t + INTERVAL 1 MONTH, t - INTERVAL '1 month 2 days',
  t + n * INTERVAL 1 HOUR, t + INTERVAL (n) DAY, t::DATE + 3, t::DATE - DATE '2026-01-01', t > '2026-03-29',
  t - TIMESTAMP '2026-03-29' > INTERVAL 1 HOUR, epoch(t - TIMESTAMP '2026-03-29'), date_diff('hour', DATE '2026-03-30', t),
  date_diff('month', t, DATE '2026-03-30'), date_diff('week', t, DATE '2026-03-30'), date_sub('day', t, DATE '2026-03-30'),
  time_bucket(INTERVAL 5 DAY, t), time_bucket(INTERVAL 5 MONTH, t), strftime(t, '%d.%m.%Y %H:%M:%S.%f'), dayname(t), last_day(t),
  strptime(strftime(t, '%Y/%m/%d'), '%Y/%m/%d'), make_date(2026, k + 1, 5), epoch(to_timestamp(x))
FROM a;
-- append-only
SELECT t, t AT TIME ZONE 'UTC' AT TIME ZONE 'America/New_York', t AT TIME ZONE 'Europe/Berlin' AT TIME ZONE 'UTC',
  epoch(TIMESTAMP '2026-07-01 12:00:00' AT TIME ZONE 'Europe/Berlin'),
  epoch(strptime('3/4/2023 5:06', '%m/%d/%Y %H:%M') AT TIME ZONE 'Asia/Tokyo'),
  epoch(t::VARCHAR::TIMESTAMP AT TIME ZONE 'Asia/Tokyo'), epoch((t::DATE + INTERVAL 9 HOUR) AT TIME ZONE 'Asia/Tokyo'),
  TIMESTAMP WITH TIME ZONE '2026-07-01 12:00:00' AT TIME ZONE 'Europe/Berlin',
  epoch(time_bucket(INTERVAL 1 DAY, t::TIMESTAMPTZ, 'Europe/Berlin')),
  epoch(time_bucket(INTERVAL 5 HOUR, t::TIMESTAMPTZ, 'Asia/Kathmandu'))
FROM a;
-- updating
SELECT k, n - total FROM (SELECT *, 1 AS one FROM a) JOIN (SELECT sum(n) AS total, 1 AS one FROM b) USING (one);
-- append-only
SELECT list_concat(l, [n]), list_contains(l, d), list_contains([d], 1), array_to_string([s, s], '-'),
  l[2:], l[k:n], s[:-2], s[n:k], yearweek(t)
FROM a;
-- append-only
SELECT * EXCLUDE (l) REPLACE (n + item AS n) FROM a LEFT JOIN UNNEST(l) AS u(item) ON TRUE;
-- updating
SELECT DISTINCT ON (k) k, s, sum(n) AS total FROM a GROUP BY ALL ORDER BY total DESC, s;
-- updating
SELECT DISTINCT s, d, l FROM a;
-- updating
WITH totals AS (SELECT k, sum(n) AS total FROM a GROUP BY k ORDER BY total DESC, k) SELECT k FROM totals LIMIT 2;
-- updating
SELECT count(DISTINCT (k, s)), count(*) FILTER (WHERE (k, p) NOT IN ((1, TRUE), (2, FALSE), (0, NULL))) FROM a;
-- append-only
SELECT n, s[2], s[-1], unicode(s), chr(228), hex(abs(n) + 200), xor(n, 3), trunc(d, 1), trunc(x / 3, 2), trunc(n, 0),
  regexp_matches(s, '^A', 'i'), array_length(l, 1), list_has(l, 2)
FROM a;
-- append-only
SELECT t, 1 + t::DATE, t + to_days(k), t + INTERVAL 1 HOUR / 4, date_trunc('mon', t), date_part('yearweek', t),
  strftime('%y-%m', t), strptime(strftime(t, '%Y-%m'), '%Y-%m'), strptime('3/4/69', '%m/%d/%y'), try_strptime(s, '%Y/%m/%d'),
  make_timestamp(2026, 3, k + 1, 10, 0, 1.5), time_bucket('1 hour', t), time_bucket(INTERVAL 1 DAY, t, INTERVAL 6 HOUR),
  time_bucket(INTERVAL 7 DAY, t, TIMESTAMP '2026-01-01'), '2026-03-01 23:00:00-05'::DATE,
  (strftime(t, '%Y-%m-%dT%H:%M:%S') || '+14:00')::DATE
FROM a;
-- append-only
WITH docs AS (SELECT '{"a": {"b-c": [' || n || ', "x"]}}' AS doc FROM a)
SELECT doc ->> 'a', doc -> 'a' -> 'b-c' ->> 1, doc ->> '/a/b-c/0', doc::JSON ->> '$.a.b-c[1]', doc ->> '$.a."b-c"',
  json_extract(doc, '$.a.b-c[0]')::INT, doc ->> 'missing'
FROM docs;
-- updating
SELECT a.k, top.n FROM a LEFT JOIN (SELECT k, n FROM b ORDER BY n DESC, k LIMIT 7) AS top ON a.k = top.k;

-- updating
SELECT 1 AS one FROM a GROUP BY GROUPING SETS ((), ());
