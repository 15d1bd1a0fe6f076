-- Nested values as results, and as the keys of each operator.

-- append-only
SELECT k, [x * k FOR x IN l IF x > 0] AS scaled, {'s': s, 'l': list_sort(l)} AS packed, l::VARCHAR AS printed FROM e;
-- append-only
SELECT list_reduce(l, lambda total, x, i: total + x * i, n) AS weighted, to_json({'k': k, 'l': l}) ->> '$.l[*]' AS texts FROM e;
-- updating
SELECT l, count(*) FROM a GROUP BY l;
-- updating
SELECT {'p': p, 'k': [k]} AS grouped, sum(n), min(l), max([s, NULL]) FROM a GROUP BY 1;
-- updating
SELECT list_transform(l, lambda x: x % 2) AS odd, count(*) FROM a GROUP BY list_transform(l, lambda x: x % 2);
-- updating
SELECT k, list_transform(list_sort(list(n)), lambda x: x + k + count(*)) AS shifted FROM a GROUP BY k;
-- updating
SELECT m['k'] AS k FROM (SELECT DISTINCT MAP {'k': k} AS m FROM a);
-- updating
SELECT count(DISTINCT (x * 0, p)), count(DISTINCT l) FROM a;
-- updating
SELECT a.k, b.n FROM a LEFT JOIN b ON a.l = b.l;
-- updating
SELECT a.k, b.n FROM a LEFT JOIN b ON [a.k, a.n] = [b.k, b.d] AND a.l <= b.l;
-- updating
SELECT a.k, b.n FROM a LEFT JOIN b ON {'k': a.k, 'p': a.p} = {'p': b.p, 'k': b.k};
-- updating
SELECT k, l FROM a WHERE l > (SELECT min(l) FROM b WHERE len(l) > 1);
-- updating
SELECT k, l IN (SELECT l FROM b) AS shared FROM a;
-- updating
SELECT l FROM a ORDER BY l DESC LIMIT 5;
-- updating
SELECT l, rank() OVER (PARTITION BY [p] ORDER BY l) AS place FROM a;
-- updating
SELECT l FROM a EXCEPT (SELECT [k] FROM b UNION ALL SELECT []);
-- append-only
SELECT window_start, l[1:1] AS head, count(*) FROM TUMBLE(e, t, INTERVAL 10 SECOND) GROUP BY ALL;
-- append-only
SELECT k, pair[1] AS x, pair[2] AS i FROM e, UNNEST(list_zip(l, range(2))) AS u(pair);
-- append-only
SELECT k, j.key, j.value ->> '$' AS content, j.id FROM e, json_each(to_json({'s': s, 'l': l}), '$.l') AS j;
-- append-only
SELECT j.* FROM e, json_tree(json_object('a b', l, 'c', {'s': s})) AS j;
-- updating
SELECT k, json_group_structure(to_json({'s': s, 'p': p})) AS shape FROM a GROUP BY k;
