-- Dates, times and intervals as keys and as stored values.

-- updating
SELECT (t::DATE + n::INTEGER)::VARCHAR AS day, count(*), min(t::TIME)::VARCHAR FROM a GROUP BY t::DATE + n::INTEGER;
-- updating
SELECT epoch(v) AS seconds, count(*) FROM (SELECT if(p, to_days(k), to_hours(24 * k)) AS v FROM a) GROUP BY v;
-- append-only
SELECT a.k, b.n FROM a JOIN b ON to_months(a.k) = to_days(30 * b.n);
-- updating
SELECT k, n, dense_rank() OVER (ORDER BY to_days(k) - to_hours(12 * n)) AS place FROM a;
-- updating
SELECT k, max(t - TIMESTAMP '2000-01-01')::VARCHAR AS longest FROM a GROUP BY k;
-- append-only
SELECT a.k, b.t FROM a JOIN b ON a.k = b.k AND b.t < if(a.p, DATE '9999-12-31', a.t::DATE);
