// SPDX-License-Identifier: Apache-2.0

package reads

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// ORDER BY with LIMIT has the same rows whether or not a key or index ends its scans early.
func testFirstRows(t *testing.T, cluster *nodes.Cluster) {
	db := createDatabase(t, cluster, "first_rows", randomRelations+`;
		CREATE INDEX t_v ON t (v); CREATE INDEX t_u ON t (u, v); CREATE INDEX latest_n ON latest (n)`)
	db.Run(`INSERT INTO t SELECT repeat('b', [1, 300, 1100][i % 50 + 1]) || i, i // 3, repeat('u', 300) || i % 7, i
		FROM range(500) r(i) WHERE i % 50 < 3`)
	db.Run("INSERT INTO t SELECT i::TEXT, i // 3, nullif(i % 5, 0)::TEXT, nullif(i % 101, 7) FROM range(2500) r(i)")
	compare := func(from, order string) {
		t.Helper()
		const format = "SELECT * FROM %s AND %s ORDER BY %s"
		db.Expect(fmt.Sprintf(format, from, "true", order), db.Run(fmt.Sprintf(format, from, "random() < 2", order)))
	}
	for from, columns := range map[string]string{
		"t WHERE true": "n u v", "t WHERE n > 15": "n v", "t WHERE n = 17": "s", "t WHERE u = '2'": "v",
		"latest WHERE true": "s n", "copies WHERE true": "s",
	} {
		for column := range strings.FieldsSeq(columns) {
			for _, order := range []string{"", "DESC", "NULLS FIRST", "DESC NULLS FIRST"} {
				compare(from, column+" "+order+", COLUMNS(*) DESC LIMIT 2 OFFSET 2")
			}
		}
	}
	compare("t WHERE true", "n DESC, s LIMIT 3 OFFSET 2200")

	// The rows after the first ones are not even read.
	db.Expect("SELECT 1 // (n - 700) FROM t ORDER BY n DESC LIMIT 1", "0")
	db.Run("BEGIN; DELETE FROM t WHERE n < 5")
	db.Expect("SELECT n FROM t ORDER BY n LIMIT 1", "5")
	db.Expect("SELECT min(n) FROM t", "5")
	db.Run("ROLLBACK")
	checkExtremes(t, db)
}

// min and max have the same results whether or not they read only the ends of a key or index.
func checkExtremes(t *testing.T, db *database) {
	for _, c := range []struct {
		calls, from string
		readsEnds   bool
	}{
		{"max(n)", "t WHERE true", true},
		{"min(n), max(n), min(v), max(v)", "t WHERE true", true},
		{"min(u), max(u) || '!'", "t WHERE true", true},
		{"min(n), max(n)", "t WHERE n > 15 AND n < 700", true},
		{"min(n), max(n)", "t WHERE n > 9999", true},
		{"min(s), max(s)", "t WHERE n = 17", true},
		{"min(v), max(v)", "t WHERE u = '2'", true},
		{"min(n), max(n)", "t WHERE v = 100", true},
		{"min(s), max(s), max(n)", "latest WHERE true", true},
		{"min(s)", "t WHERE true", false},
		{"max(n), count(*)", "t WHERE true", false},
		{"max(-n)", "t WHERE true", false},
		{"max(n) FILTER (WHERE v = 3)", "t WHERE true", false},
		{"max(n, 3)", "t WHERE true", false},
		{"max(n)", "t WHERE s LIKE '1%'", false},
		{"max(n)", "t WHERE n + v < 50", false},
	} {
		query := "SELECT " + c.calls + " FROM " + c.from
		db.Expect(query, db.Run(query+" AND random() < 2"))
		if plan := db.Run("EXPLAIN " + query); strings.Contains(plan, "ends of a key or index") != c.readsEnds {
			t.Errorf("%s has the plan\n%s", query, plan)
		}
	}
	db.Expect("SELECT count(*) FROM (SELECT max(n) FROM t GROUP BY u)", "12")

	// The table has more than 2,500 rows. A scan reads the last one of each key group, and those that tie.
	plan := db.Run("EXPLAIN ANALYZE SELECT max(n) FROM t")
	scanned := regexp.MustCompile(`index; rows=(\d+)`).FindStringSubmatch(plan)
	if scanned == nil || nodes.Must(strconv.Atoi(scanned[1])) > 1000 {
		t.Errorf("the scan does not end early:\n%s", plan)
	}
}
