-- Forms of queries, and the meaning of names in them. The format is that of queries.sql.

-- updating
SELECT k, (SELECT sum(a.n) + count(*) FROM b WHERE b.k = a.k) AS total FROM a GROUP BY k;
-- updating
SELECT (SELECT max(n) FROM b WHERE b.k = a.k) AS top, count(*) FROM a GROUP BY top;
-- updating
SELECT k, (k, n) = ALL (SELECT k, NULL::BIGINT FROM b WHERE k = 1) FROM a;
-- updating
SELECT a.n, b.s FROM a FULL JOIN b ON a.n = b.n AND a.k = b.k AND b.n IN (SELECT k FROM a);
-- updating
SELECT k, ARRAY(SELECT n FROM b WHERE b.k = a.k ORDER BY n DESC LIMIT 3) FROM a GROUP BY k;
-- updating
SELECT coalesce(k, 0) + 1, p, GROUPING(p), sum(k) FROM a GROUP BY CUBE (coalesce(k, 0), p);
-- updating
SELECT -k AS k, count(*) FROM a GROUP BY -k ORDER BY -k LIMIT 2 OFFSET 1;
-- updating
SELECT n FROM a ORDER BY n LIMIT 10 PERCENT OFFSET (SELECT max(k) FROM b);
-- updating
SELECT DISTINCT k::VARCHAR FROM a ORDER BY k DESC LIMIT 2;
-- updating
SELECT one, count(*) FROM (SELECT 1 AS one FROM a WHERE n > 1000) GROUP BY ALL;
-- updating
SELECT k, n FROM a UNION BY NAME SELECT s, k FROM b;
-- updating
PIVOT a ON k IN (1 AS one, 2 AS two, NULL AS unknown) USING sum(n) AS total, count(*) AS size GROUP BY p;
-- append-only
UNPIVOT (SELECT s, k, n FROM a) ON COLUMNS(* EXCLUDE s);
-- append-only
SELECT k, unnest(l), unnest([n, 7]) FROM a;
-- append-only
SELECT k, item, place FROM a LEFT JOIN unnest(l) WITH ORDINALITY AS u(item, place) ON TRUE;
-- append-only
SELECT i, (k, s) = (i, NULL), s ~ '^' || 'a', ~i + 1 FROM a, range(k) AS r(i);
-- updating
SELECT list(v), first(v), mode() WITHIN GROUP (ORDER BY v) FROM (VALUES (3), (1), (2), (1)) AS given(v);
