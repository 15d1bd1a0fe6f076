// SPDX-License-Identifier: Apache-2.0

package lake

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// writeJoined writes three tables with nulls and unmatched keys. The largest exceeds the size from which tables are
// read in order. It returns their directory and DuckDB's answer to each query, which must have one value.
func writeJoined(t *testing.T, queries ...string) (dir string, answers []string) {
	dir = inputDir(t)
	return dir, strings.Fields(python(t, `import duckdb, os
os.chdir("%s")
for name, columns, rows in [
    ("large", "i AS id, nullif(hash(i) %% 1200, 7)::BIGINT AS k, 'n' || i %% 60 AS name, md5(i::TEXT) AS pad", 40000),
    ("medium", "nullif(i + 100, 105)::INTEGER AS k, i %% 50 AS g", 1500),
    ("small", "i AS g, 'n' || i AS name", 40),
    ("small2", "i + 40 AS g, 'n' || (i + 40) AS name", 5),
]:
    duckdb.sql(f"COPY (SELECT {columns} FROM range({rows}) t(i)) TO '{name}.parquet'")
assert os.path.getsize("large.parquet") > 2**20
for query in %q.split(";"):
    print(duckdb.sql(query).fetchall()[0][0])`, dir, strings.Join(queries, ";")))
}

var joinedTables = strings.NewReplacer("$l", "'large.parquet' l", "$m", "'medium.parquet' m", "$s", "'small.parquet' s")

func querySingleValue(t *testing.T, dir, query string, flags ...string) (value, stderr string) {
	t.Helper()
	nodes.Lake(t)
	done := nodes.Run(t, dir, append([]string{"sql", "--csv", query}, flags...)...)
	done.Must(t)
	_, value, _ = strings.Cut(strings.TrimSpace(done.Stdout), "\n")
	return value, done.Stderr
}

func TestJoinKeysDropOnlyUnmatchedRows(t *testing.T) {
	t.Parallel()
	const few, groups = "(FROM $m WHERE g < 6) m", "(SELECT k, count(*) AS n FROM $l GROUP BY k)"
	queries := []string{
		"$l, $m, $s WHERE l.k = m.k AND m.g = s.g AND s.name LIKE 'n1%'",
		"$l JOIN $s USING (name) WHERE g < 3",
		"$l JOIN $s USING (name) WHERE g < 0",
		"$l LEFT JOIN " + few + " USING (k)",
		"$l RIGHT JOIN " + few + " USING (k)",
		"$l FULL JOIN " + few + " USING (k)",
		"$l ANTI JOIN " + few + " USING (k)",
		few + " ANTI JOIN $l USING (k)",
		"$l JOIN " + few + " ON l.k IS NOT DISTINCT FROM m.k",
		"$l JOIN " + few + " ON l.k + 1 = m.k",
		"$m LEFT JOIN $s USING (g) JOIN $l ON l.k = m.g",
		"$m ANTI JOIN $s USING (g) JOIN $l ON l.k = m.g",
		"$s ANTI JOIN (SELECT l.k FROM $m ASOF JOIN $l ON m.k >= l.id) x ON x.k = s.g",
		few + " JOIN " + groups + " x USING (k) WHERE n > 33",
		"$s JOIN " + groups + " x ON n = g",
		few + " JOIN " + groups + " x USING (k) WHERE n * 1200 > (SELECT sum(n) FROM " + groups + ")",
		few + " JOIN (FROM $l ORDER BY id LIMIT 500) x USING (k)",
		few + " JOIN $l USING (k) JOIN $l2 ON l2.id = l.id + 1",
		"$l JOIN (SELECT g FROM $s UNION ALL SELECT k FROM " + few + ") x ON g = k",
	}
	for i, from := range queries {
		queries[i] = joinedTables.Replace("SELECT count(*) AS total FROM " + from)
	}
	dir, answers := writeJoined(t, queries...)
	for i, query := range queries {
		if got, _ := querySingleValue(t, dir, query); got != answers[i] {
			t.Errorf("%s: got %s, want %s", query, got, answers[i])
		}
	}
}

// With --data, rows that had no match must count once the other table gets one for them.
func TestDroppedRowsReturnWhenTheOtherTableChanges(t *testing.T) {
	t.Parallel()
	const join = "SELECT count(*) AS total FROM 'large.parquet' JOIN %s USING (name)"
	dir, answers := writeJoined(t, fmt.Sprintf(join, "'small.parquet'"), fmt.Sprintf(join, "'small*.parquet'"),
		fmt.Sprintf(join, "'small2.parquet'"))
	check := func(data, path, want string) (stderr string) {
		t.Helper()
		script := "CREATE TABLE s (name VARCHAR) FROM FILE '" + path + "' DECODE PARQUET;" + fmt.Sprintf(join, "s")
		got, stderr := querySingleValue(t, dir, script, "--data", data, "--format", "jsonl")
		nodes.Equal(t, got, want)
		return stderr
	}
	rename := func(from, to string) {
		nodes.Equal(t, os.Rename(filepath.Join(dir, from), filepath.Join(dir, to)), nil)
	}
	nodes.Contains(t, check("widened", "small.parquet", answers[0]), `"filtered":13320,`) // a third of the rows
	check("widened", "small.parquet", answers[0])
	check("widened", "small*.parquet", answers[1])

	rename("small2.parquet", "later")
	check("glob", "small*.parquet", answers[0])
	rename("later", "small2.parquet")
	check("glob", "small*.parquet", answers[1])

	check("rewritten", "small.parquet", answers[0])
	rename("small2.parquet", "small.parquet")
	check("rewritten", "small.parquet", answers[2])
}

func TestQueryOverParquetPrintsWhatItsViewWould(t *testing.T) {
	t.Parallel()
	nodes.Lake(t)
	dir, _ := writeJoined(t, "SELECT 1")
	large, err := os.ReadFile(filepath.Join(dir, "large.parquet"))
	if err != nil {
		t.Fatal(err)
	}
	clear(large[len(large)/2:][:1000]) // in the column pad
	nodes.WriteFile(t, filepath.Join(dir, "damaged.parquet"), large)
	table := func(file, columns string) string {
		return "CREATE TABLE t (" + columns + ") FROM FILE '" + file + ".parquet' DECODE PARQUET; "
	}
	const join = "SELECT g, count(*), max(id) FROM t JOIN $s ON t.k = s.g WHERE g < 9 GROUP BY g"
	for script, want := range map[string]bool{
		table("large", "id INT, k BIGINT") + join:                         true,
		table("damaged", "id INT, k BIGINT, pad TEXT") + join:             true, // nothing reads that column
		table("large", "id SMALLINT, k BIGINT") + join:                    false,
		table("large", "id INT, k BIGINT NOT NULL") + join:                false,
		table("large", "id INT, k BIGINT, absent INT") + join:             false,
		table("damaged", "id INT, pad TEXT") + "SELECT max(pad) FROM t":   false,
		"SELECT id, m.g FROM $l JOIN $m USING (k) ORDER BY m.g LIMIT 100": true,
	} {
		if got := nodes.CompareQueryWithView(t, dir, joinedTables.Replace(script)); got != want {
			t.Errorf("%s: ran as a query: %v", script, got)
		}
	}
}
