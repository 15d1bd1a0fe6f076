// SPDX-License-Identifier: Apache-2.0

package changes

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// aggregateComparisons compare the rows of the table items with aggregates of the table bounds.
var aggregateComparisons = []string{
	"SELECT id FROM items WHERE s > (SELECT max(s) FROM bounds)",
	"SELECT id FROM items i WHERE s <= (SELECT max(s) FROM bounds WHERE g = i.g)",
	"SELECT id, s >= (SELECT min(s) FROM bounds) AS x FROM items",
	"SELECT id, v <> (SELECT max(v) FROM bounds) AS x FROM items",
	"SELECT id, v < (SELECT avg(v) FROM bounds WHERE g = i.g) AS x FROM items i",
	"SELECT id, CASE WHEN v > (SELECT avg(v) FROM bounds) THEN 'high' ELSE 'low' END AS x FROM items",
	"SELECT count(*) FILTER (WHERE v > (SELECT avg(v) FROM bounds)) AS n FROM items",
	"SELECT id FROM items WHERE v BETWEEN (SELECT min(v) FROM bounds) AND (SELECT max(v) FROM bounds)",
	"SELECT id FROM items WHERE v > (SELECT avg(v) FROM bounds) + (SELECT stddev(v) FROM bounds)",
	"SELECT id FROM items i WHERE v > (SELECT min(v) FROM bounds WHERE g = i.g) + (SELECT count(*) FROM bounds WHERE g = i.g)",
	"SELECT id, v > (SELECT sum(v) FROM bounds) // (SELECT count(*) FROM bounds) AS x FROM items",
	"SELECT id FROM items WHERE v > (SELECT avg(v) FROM bounds) OR s < (SELECT max(s) FROM bounds)",
	"SELECT id FROM items WHERE v >= ALL (SELECT v FROM bounds)",
	"SELECT id, v < ANY (SELECT v FROM bounds WHERE g = i.g) AS x FROM items i",
	"SELECT id, s <> ANY (SELECT s FROM bounds) AS x FROM items",
	"SELECT id FROM items WHERE v >= (SELECT v FROM bounds ORDER BY v DESC LIMIT 1)",
	"SELECT id FROM (SELECT id, v, avg(v) OVER (PARTITION BY g) AS mean FROM items) WHERE v > mean",
	"SELECT id FROM items WHERE v IS DISTINCT FROM (SELECT max(v) FROM bounds)",
	"SELECT id, v IS NOT DISTINCT FROM (SELECT min(v) FROM bounds WHERE g = i.g) AS x FROM items i",
}

// startComparisons creates the empty tables of aggregateComparisons.
func startComparisons(t *testing.T) *fixture {
	f := start(t)
	const columns = "(id BIGINT PRIMARY KEY, g BIGINT, v BIGINT, s TEXT)"
	f.Script("CREATE TABLE items "+columns, "CREATE TABLE bounds "+columns)
	return f
}

// changeAndCompare runs statements, and after each compares the views c0, c1 and so on with their queries.
func (f *fixture) changeAndCompare(changes ...string) {
	f.t.Helper()
	for _, change := range changes {
		f.Do(change)
		for i, query := range aggregateComparisons {
			if got, want := f.view(fmt.Sprint("c", i)), f.view("("+query+")"); got != want {
				f.t.Fatalf("%s\nafter %s\ngot  %s\nwant %s", query, change, got, want)
			}
		}
	}
}

// The texts end around the length of the sorted prefix, or are too long to be sorted whole.
func TestAggregateComparisonsEqualRecomputation(t *testing.T) {
	t.Parallel()
	f := startComparisons(t)
	for i, query := range aggregateComparisons {
		f.Do(fmt.Sprintf("CREATE VIEW c%d AS %s", i, query))
	}
	f.changeAndCompare(
		`INSERT INTO items SELECT n * 3 + i, nullif(i, 2), n, repeat('é', n) || ['', 'a', '€'][i + 1]
			FROM (VALUES (0), (254), (255), (256), (257), (20000)) l(n), range(3) r(i)`,
		"INSERT INTO items VALUES (-1, 0, NULL, NULL)",
		"INSERT INTO bounds VALUES (0, 0, NULL, NULL), (1, 1, NULL, NULL)",
	)
	for _, n := range []int{255, 20000, 254, 0, 256} {
		f.changeAndCompare(fmt.Sprintf("UPDATE bounds SET v = %d - id, s = repeat('é', %[1]d) || repeat('a', id)", n))
	}
	f.changeAndCompare("DELETE FROM bounds WHERE id = 1", "UPDATE items SET v = v + 1, s = s || 'é'", "DELETE FROM bounds")
}

// A sorted join visits only the rows whose result changes. The tests of package joiner count those.
func TestAggregateComparisonsAreSorted(t *testing.T) {
	t.Parallel()
	f := startComparisons(t)
	inequality := regexp.MustCompile(` ([<>]=?|BETWEEN|AND) `)
	for _, query := range aggregateComparisons {
		plan := f.Do("EXPLAIN CREATE VIEW explained AS " + query).Text
		want := len(inequality.FindAllString(query, -1))
		if strings.Count(plan, "sorted by") < want {
			t.Errorf("want %d sorted joins for %s; got\n%s", want, query, plan)
		}
	}
}
