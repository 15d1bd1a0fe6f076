-- Typical queries of dashboards. The format is that of queries.sql. Table a stands for events and b
-- for orders, with the user k, the page s, the amount d and the items l.

-- Daily active users.
-- updating
SELECT t::DATE AS day, count(DISTINCT k) AS users FROM a GROUP BY 1;

-- A funnel by the first time of each step.
-- updating
WITH steps AS (
  SELECT k, min(t) FILTER (n < 0) AS viewed, min(t) FILTER (p) AS added, min(t) FILTER (n > 6) AS paid
  FROM a GROUP BY k)
SELECT count(viewed), count_if(added > viewed), count_if(paid > added AND paid < viewed + INTERVAL 200 DAY) FROM steps;

-- Conversion from the previous and the first step.
-- updating
SELECT s, count(DISTINCT k) AS users, users / nullif(lag(users) OVER w, 0), users / nullif(first_value(users) OVER w, 0)
FROM a WHERE s IN ('a', 'ab', '12') GROUP BY s WINDOW w AS (ORDER BY list_position(['a', 'ab', '12'], s));

-- A funnel by joins, with a time limit.
-- updating
SELECT count(DISTINCT v.k), count(DISTINCT c.k), count(DISTINCT o.k) FROM a v
LEFT JOIN a c ON c.k = v.k AND c.p AND c.t BETWEEN v.t AND v.t + INTERVAL '1 hour'
LEFT JOIN b o ON o.k = c.k AND o.t > c.t WHERE v.n < 0;

-- Weekly retention by cohort.
-- updating
WITH users AS (SELECT k, min(t)::DATE AS signup FROM a GROUP BY k)
SELECT date_trunc('week', signup) AS cohort, date_diff('week', signup, t) AS week, count(DISTINCT k) AS active,
  round(100.0 * active / max(active) OVER (PARTITION BY cohort), 1)
FROM users JOIN a USING (k) GROUP BY 1, 2;

-- Retention after a number of days.
-- updating
SELECT days, avg(EXISTS (SELECT 1 FROM a WHERE a.k = u.k AND a.t::DATE >= u.signup + days)::INT)
FROM (SELECT k, min(t)::DATE AS signup FROM a GROUP BY k) u, (VALUES (1), (30), (300)) v(days) GROUP BY days;

-- A cohort matrix.
-- updating
WITH visits AS (SELECT k, t, min(t) OVER (PARTITION BY k) AS signup FROM a)
PIVOT (SELECT strftime(signup, '%Y-%m') AS cohort, datediff('month', signup, t) AS age, k FROM visits)
ON age IN (0, 1, 2) USING count(DISTINCT k);

-- Lifetime revenue by cohort.
-- updating
SELECT date_trunc('month', signup) AS cohort, date_trunc('month', t) AS month,
  sum(sum(d)) OVER (PARTITION BY cohort ORDER BY month)
FROM (SELECT k, min(t) AS signup FROM a GROUP BY k) JOIN b USING (k) GROUP BY cohort, month;

-- Shares of the total.
-- updating
SELECT s, 100.0 * count(*) / sum(count(*)) OVER () FROM a GROUP BY 1;

-- The customers who bring 80 percent of the revenue.
-- updating
SELECT k, sum(d) AS revenue, sum(revenue) OVER (ORDER BY revenue DESC, k) / sum(revenue) OVER () AS share,
  CASE WHEN share < .8 THEN 'A' ELSE 'B' END
FROM b WHERE d > 0 GROUP BY 1;

-- Percentiles with a total.
-- updating
SELECT s, percentile_cont(.5) WITHIN GROUP (ORDER BY n), quantile_disc(n, [.9, .99]) FROM a GROUP BY ROLLUP (s);

-- A moving percentile.
-- updating
SELECT t, quantile_cont(n, .75) OVER (ORDER BY t RANGE BETWEEN INTERVAL 30 DAY PRECEDING AND CURRENT ROW) FROM a;

-- A calendar with zeros for days without orders.
-- updating
SELECT day::DATE, coalesce(sum(d), 0)
FROM generate_series(DATE '2026-03-01', DATE '2026-05-01', INTERVAL 1 DAY) c(day)
LEFT JOIN b ON t::DATE = day GROUP BY 1;

-- A calendar for each category, between the first and the last event.
-- updating
WITH calendar AS (SELECT unnest(generate_series(min(t)::DATE, max(t)::DATE, INTERVAL '1 day'))::DATE AS day FROM a)
SELECT day, v.p, count(t) FROM calendar CROSS JOIN (SELECT DISTINCT p FROM a) v
LEFT JOIN a ON t::DATE = day AND a.p = v.p GROUP BY ALL;

-- Gaps filled with the last value.
-- updating
WITH daily AS (SELECT t::DATE AS day, sum(d) AS revenue FROM b GROUP BY 1)
SELECT c.day, last_value(revenue IGNORE NULLS) OVER (ORDER BY c.day)
FROM range((SELECT min(day) FROM daily), (SELECT max(day) FROM daily), INTERVAL 1 DAY) c(day)
LEFT JOIN daily USING (day);

-- Sessions, with their length and landing page.
-- updating
WITH marked AS (
  SELECT *, coalesce(t - lag(t) OVER (PARTITION BY k ORDER BY t) > INTERVAL 30 MINUTE, true) AS opens FROM a),
numbered AS (SELECT *, sum(opens::INT) OVER (PARTITION BY k ORDER BY t) AS visit FROM marked)
SELECT k, visit, epoch(max(t) - min(t)), first(s ORDER BY t, s), count(*) = 1 AS bounce FROM numbered GROUP BY ALL;

-- Streaks of consecutive days.
-- updating
WITH days AS (SELECT DISTINCT p, t::DATE AS day FROM a)
SELECT p, min(day), max(day), count(*)
FROM (SELECT *, day - (row_number() OVER (PARTITION BY p ORDER BY day))::INT AS island FROM days) GROUP BY p, island;

-- Runs of the same state.
-- updating
SELECT k, p, count(*), min(t) FROM (
  SELECT *, row_number() OVER (PARTITION BY k ORDER BY t, p) - row_number() OVER (PARTITION BY k, p ORDER BY t) AS run
  FROM (SELECT DISTINCT k, p, t FROM a))
GROUP BY k, p, run;

-- Overlapping subscriptions, merged.
-- updating
WITH periods AS (SELECT DISTINCT k, t AS starts, t + to_days(5 * n) AS ends FROM b WHERE n > 0),
marked AS (
  SELECT *, max(ends) OVER (
    PARTITION BY k ORDER BY starts, ends ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS covered
  FROM periods),
numbered AS (
  SELECT *, count(*) FILTER (WHERE covered < starts) OVER (PARTITION BY k ORDER BY starts, ends) AS island FROM marked)
SELECT k, min(starts), max(ends) FROM numbered GROUP BY k, island;

-- Monthly recurring revenue.
-- updating
SELECT month, sum(d) FROM range(DATE '2026-01-01', DATE '2026-08-01', INTERVAL 1 MONTH) c(month)
LEFT JOIN b ON t <= month AND (n IS NULL OR t + to_months(n) > month) GROUP BY month;

-- New, retained and churned customers.
-- updating
WITH monthly AS (SELECT k, date_trunc('month', t) AS month, sum(d) AS revenue FROM b GROUP BY ALL)
SELECT coalesce(cur.month, prev.month + INTERVAL 1 MONTH), count(*),
  CASE WHEN prev.revenue IS NULL THEN 'new' WHEN cur.revenue IS NULL THEN 'churned' ELSE 'retained' END
FROM monthly cur FULL JOIN monthly prev ON cur.k = prev.k AND cur.month = prev.month + INTERVAL 1 MONTH GROUP BY ALL;

-- Weekly active users on each day.
-- updating
SELECT day, (SELECT count(DISTINCT k) FROM a WHERE t::DATE BETWEEN day - 6 AND day)
FROM (SELECT DISTINCT t::DATE AS day FROM a);

-- A moving average.
-- updating
SELECT t::DATE AS day, avg(count(*)) OVER (ORDER BY day ROWS 6 PRECEDING) FROM a GROUP BY day;

-- Growth from month to month.
-- updating
SELECT date_trunc('month', t) AS month, sum(d) AS revenue, revenue / nullif(lag(revenue) OVER (ORDER BY month), 0) - 1
FROM b GROUP BY month;

-- Scores for recency, frequency and value.
-- updating
SELECT k, ntile(5) OVER (ORDER BY max(t), k), ntile(5) OVER (ORDER BY count(*), k),
  percent_rank() OVER (ORDER BY sum(d))
FROM b GROUP BY 1;

-- The best items of each category.
-- updating
SELECT s, item, sum(n) AS sold FROM b, unnest(l) u(item) GROUP BY 1, 2
QUALIFY dense_rank() OVER (PARTITION BY s ORDER BY sold DESC) <= 2;

-- The top three, and all others.
-- updating
SELECT CASE WHEN place <= 3 THEN k::VARCHAR ELSE 'Other' END, sum(events)
FROM (SELECT k, count(*) AS events, rank() OVER (ORDER BY events DESC) AS place FROM a GROUP BY 1) GROUP BY 1;

-- Items that are bought together.
-- updating
WITH items AS (SELECT t, unnest(l) AS item FROM b)
SELECT i.item, j.item AS other, count(*) / (SELECT count(*) FROM b)
FROM items i JOIN items j ON i.t = j.t AND i.item < j.item GROUP BY 1, 2;

-- A histogram.
-- updating
SELECT n // 5 * 5 AS bucket, count(*), repeat('#', count(*) // 5) FROM a GROUP BY bucket;

-- A heat map with totals.
-- updating
SELECT isodow(t), hour(t), grouping(isodow(t), hour(t)), count(*) FROM a GROUP BY CUBE (1, 2);

-- Transitions between pages.
-- updating
SELECT s, target, count(*) / sum(count(*)) OVER (PARTITION BY s)
FROM (SELECT s, lead(s, 1, 'exit') OVER (PARTITION BY k ORDER BY t, s) AS target FROM a) GROUP BY 1, 2;

-- The most common paths.
-- updating
SELECT path, count(*) AS users FROM (SELECT array_to_string(list(s ORDER BY t, s)[1:3], '>') AS path FROM a GROUP BY k)
GROUP BY path ORDER BY users DESC, path LIMIT 5;

-- Revenue by the last page before the order.
-- updating
SELECT touch.s, sum(d) FROM b
LEFT JOIN LATERAL (SELECT a.s FROM a WHERE a.k = b.k AND a.t <= b.t ORDER BY a.t DESC, a.s LIMIT 1) touch ON true
GROUP BY 1;

-- Unusual days.
-- updating
SELECT t::DATE AS day, count(*) AS events, (events - avg(events) OVER ()) / stddev(events) OVER () AS score
FROM a GROUP BY day QUALIFY abs(score) > 1.5;

-- Concurrent subscriptions.
-- updating
SELECT day, sum(sum(delta)) OVER (ORDER BY day)
FROM (SELECT t::DATE AS day, 1 AS delta FROM b UNION ALL SELECT t::DATE + abs(n)::INT, -1 FROM b WHERE n NOTNULL)
GROUP BY day;

-- The time to the first purchase.
-- updating
SELECT median(paid - seen), avg(paid - seen), quantile_cont(epoch(paid - seen), .9)
FROM (SELECT min(t) AS seen, min(t) FILTER (p) AS paid FROM a GROUP BY k);

-- Users so far.
-- updating
SELECT DISTINCT t::DATE AS day, count(DISTINCT k) OVER (ORDER BY t::DATE) FROM a;

-- Days without events.
-- updating
SELECT DATE '2026-03-01' + i::INT AS day FROM range(60) r(i)
WHERE DATE '2026-03-01' + i::INT NOT IN (SELECT t::DATE FROM a WHERE t IS NOT NULL);

-- A survival curve.
-- updating
WITH lengths AS (SELECT abs(n) AS months, count(*) AS ended FROM b GROUP BY 1),
risks AS (SELECT *, sum(ended) OVER (ORDER BY months DESC NULLS FIRST) AS at_risk FROM lengths)
SELECT months, product(1 - ended / at_risk) OVER (ORDER BY months) FROM risks WHERE months IS NOT NULL;

-- The share of the latest period.
-- updating
SELECT count(*) FILTER (t > (SELECT max(t) FROM a) - INTERVAL 90 DAYS) AS recent, count(*) AS total, recent / total
FROM a;
