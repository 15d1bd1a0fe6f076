// SPDX-License-Identifier: Apache-2.0

package functions

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

var costly = wasmFunction("costly", "(x I64) RETURNS I64", "")

// The fuel of one call is enough for some dozen rows of moderateRounds, but not for one of excessiveRounds.
const (
	moderateRounds  = 50_000
	excessiveRounds = 20_000_000
)

func TestRowFailsOnlyIfItFailsAlone(t *testing.T) {
	option, _ := host(t, compileC(t, "testdata/costly.c"))
	plan := compile(t, "CREATE RESOURCE r;"+costly, "I64", "udf::costly(n)", option)
	for name, rows := range map[string][]int64{
		"more than the fuel in all":     slices.Repeat([]int64{moderateRounds}, 300),
		"a costly row among cheap ones": slices.Insert(make([]int64, 1000), 617, excessiveRounds),
		"costly rows at both ends":      {excessiveRounds, 1, moderateRounds, excessiveRounds},
		"rows that need a new instance": {3, -1, -1, 4, -1},
	} {
		for i, got := range evaluate(t, plan, rows...) {
			if rows[i] == excessiveRounds {
				nodes.Contains(t, got, "function_failed", "wasm.fuel")
			} else if got != strconv.FormatInt(rows[i], 10) {
				t.Fatalf("%s: row %d: %s", name, i, got)
			}
		}
	}
}

func TestViewRetractsRowsOfWASMFunction(t *testing.T) {
	t.Parallel()
	_, s := serve(t, filepath.Dir(compileC(t, "testdata/costly.c")), nodes.Options{})
	s.Do(costly, `CREATE TABLE t (id BIGINT PRIMARY KEY, x BIGINT);
CREATE VIEW counted AS SELECT count(*) AS n FROM t WHERE costly(x) <> 1;
START;`)
	expect := func(rows int, marked bool) {
		t.Helper()
		nodes.Contains(t, s.Do("SELECT n FROM counted").Text, `{"n":`+strconv.Itoa(rows)+`}`)
		nodes.Equal(t, strings.Contains(s.Do("DESCRIBE VIEW counted").Text, "\nincomplete: "), marked)
	}

	// Each insert fits in the fuel of one call, but the delete does not.
	for i := range 8 {
		s.Do("INSERT INTO t SELECT " + strconv.Itoa(25*i) + " + i, " + strconv.Itoa(moderateRounds) + " FROM range(25) r(i)")
	}
	expect(200, false)
	s.Do("DELETE FROM t")
	expect(0, false)

	s.Do("INSERT INTO t VALUES (1, 2), (2, " + strconv.Itoa(excessiveRounds) + "), (3, 2)")
	expect(2, true)
	s.Do("DELETE FROM t WHERE id = 1")
	expect(1, true)
	s.Do("DELETE FROM t WHERE id = 2")
	expect(1, false)

	// The second row succeeds behind the first, but its retraction is alone and fails.
	s.Do("INSERT INTO t VALUES (4, 2), (5, -2)")
	expect(3, false)
	s.Do("DELETE FROM t WHERE id = 5")
	expect(3, true)
	nodes.Contains(t, s.Do("DESCRIBE VIEW counted").Text, "its retraction failed")
}

// The results of the insert take 130 MB, which is more than one batch may have on this node.
func TestRowsDoNotFailForTheSizeOfTheirBatch(t *testing.T) {
	soak.Only(t, "computes several hundred MB")
	t.Setenv("GOMEMLIMIT", "600MiB")
	_, s := serve(t, filepath.Dir(compileC(t, "testdata/padding.c")), nodes.Options{})
	s.Do(wasmFunction("padding", "(size I64) RETURNS STRING", ""), `CREATE TABLE t (id BIGINT PRIMARY KEY, x BIGINT);
CREATE TABLE u (id BIGINT PRIMARY KEY, y BIGINT);
CREATE VIEW projected AS SELECT count(padding(x)) AS n, max(padding(x)) > '' AS found FROM t;
CREATE VIEW joined AS SELECT id, padding(x + y) AS text FROM t JOIN u USING (id);
START;
INSERT INTO u SELECT i, 1 FROM range(1300) r(i);
INSERT INTO t SELECT i, 100000 FROM range(1300) r(i);`)
	nodes.Contains(t, s.Do("SELECT n FROM projected").Text, `{"n":1300}`)
	nodes.Contains(t, s.Do("SELECT count(*) AS n FROM joined").Text, `{"n":1300}`)
	nodes.Equal(t, strings.Contains(s.Do("DESCRIBE DOMAIN").Text, "incomplete"), false)
}

// Each of the rows loops until it has no fuel, which would take many minutes. The DELETE cancels that work.
func TestWritersDoNotWaitForALoopingFunction(t *testing.T) {
	t.Parallel()
	_, s := serve(t, filepath.Dir(compileC(t, "testdata/moody.c")), nodes.Options{})
	s.Do(moody, `CREATE TABLE t (id BIGINT PRIMARY KEY, x BIGINT);
CREATE VIEW doubled AS SELECT sum(deeper(x)) AS n FROM t;
START;
INSERT INTO t VALUES (0, 1);
INSERT INTO t SELECT i, -2 FROM range(1, 20000) r(i);
INSERT INTO t VALUES (-1, 2);`)
	nodes.Contains(t, s.Do("SELECT status, detail FROM nervix.relations").Text, "lagging", "a function is slow")
	s.Do("DELETE FROM t WHERE x < 0")
	nodes.Contains(t, s.Do("SELECT n FROM doubled").Text, `{"n":6}`)
	nodes.Equal(t, strings.Contains(s.Do("DESCRIBE VIEW doubled").Text, "\nincomplete: "), false)
}

// A join calls the function itself if that reads both sides.
func TestWritersDoNotWaitForAFunctionInAJoinCondition(t *testing.T) {
	t.Parallel()
	_, s := serve(t, filepath.Dir(compileC(t, "testdata/moody.c")), nodes.Options{})
	s.Do(moody, `CREATE TABLE t (id BIGINT PRIMARY KEY, k BIGINT, x BIGINT);
CREATE TABLE u (k BIGINT, y BIGINT);
CREATE VIEW joined AS SELECT sum(id) AS n, count(y) AS matches FROM t LEFT JOIN u ON t.k = u.k AND moody(x * y) > 2;
START;
INSERT INTO u VALUES (1, 1);
INSERT INTO t SELECT i, 1, -2 FROM range(1, 20000) r(i);
INSERT INTO t VALUES (0, 1, 1), (-1, 1, 2), (-2, 2, 2);`)
	nodes.Contains(t, s.Do("SELECT status, detail FROM nervix.relations").Text, "lagging", "a function is slow")
	s.Do("DELETE FROM t WHERE x < 0")
	nodes.Contains(t, s.Do("SELECT * FROM joined").Text, `{"n":-3,"matches":1}`)
	nodes.Equal(t, strings.Contains(s.Do("DESCRIBE VIEW joined").Text, "\nincomplete: "), false)

	// A drop interrupts the pairs of one row.
	s.Do("INSERT INTO t SELECT i, 3, -2 FROM range(1, 20000) r(i);", "INSERT INTO u VALUES (3, 1);", "DROP VIEW joined")
}

// Most rounds of these joins outlast their steps. The key 0 has several rounds for each row.
func TestJoinsWithASlowConditionEqualTheirQueries(t *testing.T) {
	soak.Only(t, "spends several seconds in a function")
	_, s := serve(t, filepath.Dir(compileC(t, "testdata/costly.c")), nodes.Options{})
	s.Do(costly, "CREATE TABLE t (k BIGINT, x BIGINT);", "CREATE TABLE u (k BIGINT, y BIGINT);", "START;")
	const on = "t.k = u.k AND costly(20000 + x + y) % 3 = 0"
	queries := []string{
		"SELECT count(*) AS n, sum(x * y) AS s FROM t JOIN u ON " + on,
		"SELECT count(*) AS n, sum(x) AS l, sum(y) AS r FROM t FULL JOIN u ON " + on,
		"SELECT sum(x) AS s FROM t WHERE EXISTS (SELECT 1 FROM u WHERE " + on + ")",
		"SELECT sum(y) AS s FROM u WHERE NOT EXISTS (SELECT 1 FROM t WHERE " + on + ")",
	}
	for i, query := range queries {
		s.Do("CREATE VIEW v" + strconv.Itoa(i) + " AS " + query)
	}
	for _, change := range []string{
		"INSERT INTO u SELECT CASE WHEN i < 4500 THEN 0 ELSE i % 90 END, i FROM range(5000) r(i)",
		"INSERT INTO t SELECT nullif(i % 150, 7), i FROM range(300) r(i);\nDELETE FROM u WHERE y % 5 = 0;",
		"UPDATE t SET x = x + 1;\nSTOP;\nSTART;\nUPDATE u SET y = y / 2;",
	} {
		s.Do(change)
		for i, query := range queries {
			want := s.Do(strings.Replace(query, "costly", "", 1)).Text
			nodes.Equal(t, s.Do("SELECT * FROM v"+strconv.Itoa(i)).Text, want)
		}
	}
}
