-- Window functions. A query whose result depends on ties orders by all the columns that it reads.

-- updating
SELECT k, n, sum(d) OVER w AS total, rank() OVER w AS place, dense_rank() OVER w AS dense,
  percent_rank() OVER w AS fraction, cume_dist() OVER w AS share
FROM a WINDOW w AS (PARTITION BY k ORDER BY n DESC NULLS FIRST);
-- updating
SELECT n, s, row_number() OVER w AS number, ntile(7) OVER w AS bucket, lead(s, 2, 'none') OVER w AS ahead,
  lag(upper(s) IGNORE NULLS) OVER w AS behind, lag(s, n) OVER w AS varying
FROM a WINDOW w AS (ORDER BY n, s);
-- updating
SELECT k, d, l, first_value(l) OVER w AS head, last_value(l IGNORE NULLS) OVER w AS tail, nth_value(d, 3) OVER w AS third
FROM b WINDOW w AS (PARTITION BY k ORDER BY d, l ROWS BETWEEN 2 PRECEDING AND 2 FOLLOWING EXCLUDE CURRENT ROW);
-- updating
SELECT n, d, avg(d) OVER w AS mean, max(n) OVER w AS top, count(*) FILTER (WHERE d > 5) OVER w AS large, lag(d) OVER w AS previous
FROM a WINDOW w AS (ORDER BY n, d ROWS 3 PRECEDING);
-- updating
SELECT t, count(DISTINCT s) OVER w AS texts, median(x) OVER w AS middle
FROM a WINDOW w AS (ORDER BY t RANGE BETWEEN INTERVAL 1 MONTH PRECEDING AND INTERVAL 2 DAY FOLLOWING);
-- updating
SELECT n, sum(x) OVER (ORDER BY n DESC RANGE BETWEEN k PRECEDING AND 1.5 FOLLOWING EXCLUDE TIES) AS total FROM b;
-- updating
SELECT n, string_agg(s, '/' ORDER BY s DESC) FILTER (WHERE p) OVER (ORDER BY n GROUPS BETWEEN 1 FOLLOWING AND 2 FOLLOWING) AS later
FROM a;
-- updating
SELECT k, d, rank(ORDER BY d DESC) OVER w AS place, first_value(d ORDER BY d) OVER w AS least
FROM b WINDOW w AS (ORDER BY k RANGE 1 PRECEDING);
-- updating
SELECT k, sum(sum(n)) OVER (ORDER BY k RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING) AS rest FROM a GROUP BY k;
-- append-only
SELECT k, t, sum(d) OVER w AS total, count(DISTINCT s) OVER w AS texts, median(n) OVER w AS middle, rank() OVER w AS place
FROM e WINDOW w AS (PARTITION BY k ORDER BY t) EMIT FINAL;
-- append-only
SELECT k, t, n, lead(n) OVER w AS ahead, avg(n) OVER (w ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING) AS mean
FROM e WINDOW w AS (PARTITION BY k ORDER BY t, n) EMIT FINAL;
-- append-only
SELECT window_end, count(*) AS rows_in, sum(ahead) AS total FROM TUMBLE(v10, t, INTERVAL 10 SECOND) GROUP BY ALL;
-- append-only
SELECT t, max(s) OVER (PARTITION BY p ORDER BY t RANGE BETWEEN INTERVAL 5 SECOND PRECEDING AND INTERVAL 2 SECOND FOLLOWING) AS top,
  cume_dist() OVER (ORDER BY t) AS share
FROM f EMIT FINAL;
-- append-only
SELECT n, sum(d) OVER (PARTITION BY window_start) AS total, percent_rank() OVER (PARTITION BY window_end, p ORDER BY n) AS fraction
FROM TUMBLE(f, t, INTERVAL 20 SECOND) EMIT FINAL;
-- append-only
SELECT p, window_start, sum(count(*)) OVER (PARTITION BY p ORDER BY window_start RANGE INTERVAL 20 SECOND PRECEDING) AS recent
FROM TUMBLE(e, t, INTERVAL 10 SECOND) GROUP BY p, window_start EMIT FINAL;
-- append-only
SELECT k, t, s FROM e QUALIFY rank() OVER (PARTITION BY k ORDER BY t) <= 2 EMIT FINAL;
-- append-only
SELECT DISTINCT ON (k) k, t, n FROM f ORDER BY k, t, n EMIT FINAL;
