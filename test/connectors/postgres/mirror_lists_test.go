// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"fmt"
	"strings"
	"testing"
)

func TestListsAndSubqueriesCompareLikeTheSource(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, `CREATE TYPE urgency AS ENUM ('low', 'medium', 'high');
CREATE TABLE t (id int PRIMARY KEY, n numeric, level urgency, ns numeric[], levels urgency[], took interval[], codes char(3)[]);
INSERT INTO t VALUES (1, 9.5, 'medium', '{9.50,20}', '{medium,high}', '{9 days}', '{a}'),
  (2, 100, 'high', '{100,3,NULL}', '{high}', '{10 days}', '{ab}'), (3, 20, 'low', '{9.5,20.0}', '{low}', '{}', '{}');
CREATE FUNCTION list_sort(anyarray) RETURNS anyarray LANGUAGE sql AS 'SELECT array_agg(x ORDER BY x) FROM unnest($1) x';
CREATE FUNCTION list_max(anyarray) RETURNS anyelement LANGUAGE sql AS 'SELECT max(x) FROM unnest($1) x'`)
	queries := []string{
		"SELECT id, x::text > '3' AS a, x > 15 AS b FROM (SELECT id, max(n) AS x FROM $t GROUP BY id) AS s",
		"WITH s AS (SELECT n FROM $t UNION ALL SELECT ns[1] FROM $t) SELECT max(n::text) AS a, max(n) AS b FROM s WHERE n > 5",
		"SELECT max(n)::text > '3' AS a, max(n) > 50 AS b, (SELECT min(n) FROM $t) < 10 AS c FROM $t",
		"SELECT n, n::text > '3' AS a, n > 10 AS b FROM $t GROUP BY n",
		"SELECT max(b.n::text) AS a, bool_and(b.n > 3) AS b FROM $t a LEFT JOIN $t b ON b.id = a.id + 1",
		"SELECT max(ns[1]) AS a, max(levels[1]) AS b, max(took[1]) AS c, count(DISTINCT ns) AS d FROM $t",
		"SELECT max(x) AS a, max(x::text) AS b FROM $t, unnest(ns) AS z(x) WHERE x > 5",
		"SELECT max(x) AS a FROM $t, unnest(ARRAY[n, n]) AS z(x)",
		"SELECT max(x) AS a FROM (SELECT (array_agg(n))[1] AS x FROM $t GROUP BY id) AS s",
		"SELECT id, rank() OVER (ORDER BY ns) AS a, rank() OVER (ORDER BY levels) AS b, " +
			"rank() OVER (ORDER BY ns::text[]) AS c FROM $t",
		"SELECT id, n = ANY (ns) AS a, 50 < ANY (ns) AS b, 'medium' <= ALL (levels) AS c, 'a' = ANY (codes) AS d, " +
			"n = ANY (ARRAY[20, 7]) AS e FROM $t",
		"SELECT id, array_position(ns, n) AS a, ns @> ARRAY[n] AS b, (n, id) > ('10', 0) AS c, ns > ARRAY[n] AS d FROM $t",
		"SELECT id, (list_sort(ns))[1] AS a, list_max(ns) AS b, list_max(levels) AS c FROM $t",
		"SELECT id, (greatest(ns, ARRAY[ns[2]]))[1] AS a, (n, id) > (10, 0) AS b FROM $t WHERE id <> 2",
		"SELECT (array_agg(DISTINCT level ORDER BY level DESC))[1] AS a FROM $t",
		"SELECT max(x) AS a FROM $t, LATERAL (VALUES (n), (ns[1])) AS v(x)",
		"SELECT max(x) AS a, count(DISTINCT x) AS b FROM (SELECT ns[2] AS x FROM $t UNION ALL SELECT id * 10 FROM $t) AS s",
		"SELECT id, coalesce(ns[3], 7) < 10 AS a, coalesce(ns[3], id) < 10 AS b FROM $t",
		"SELECT id, n IN (SELECT id * 10 FROM $t) AS a, id * 10 IN (SELECT n FROM $t) AS b, " +
			"(n, id) IN ((10, 1), (20, 3)) AS c, CASE n WHEN 10 THEN 1 ELSE 0 END AS d, nullif(n, 10) AS e FROM $t",
		"SELECT id, length(codes[1]) AS a, codes[1] || 'x' AS b, upper(codes[1]) = 'A' AS c, " +
			"codes[1]::text = 'a ' AS d, codes[1] LIKE 'a' AS e FROM $t",
	}
	m.Serve()
	program := "CREATE MIRROR shop FROM $SOURCE;"
	for i, query := range queries {
		program += fmt.Sprintf("\nCREATE VIEW v%d AS %s; CREATE EMITTER e%[1]d FROM v%[1]d TO POSTGRES copy "+
			"INSERT TO TABLE v%[1]d CREATE IF MISSING;", i, strings.ReplaceAll(query, "$t", "shop_t"))
	}
	m.Apply(m.program(program + "START;"))
	for i, query := range queries {
		m.awaitCopy(fmt.Sprint("v", i), strings.ReplaceAll(query, "$t", "t"))
	}
}
