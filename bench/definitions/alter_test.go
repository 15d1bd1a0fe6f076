// SPDX-License-Identifier: Apache-2.0

package definitions

import (
	"flag"
	"fmt"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

var alterRows = flag.Int("alter-rows", 1_000_000, "rows in the large table of BenchmarkAlterTable")

// alterForms need no scan. Each has a statement for every repetition, whose number is its argument.
var alterForms = []struct{ name, format string }{
	{"SET-DEFAULT", "ALTER TABLE t ALTER n SET DEFAULT %d"},
	{"ADD", "ALTER TABLE t ADD a%d int"},
	{"ADD-DEFAULT", "ALTER TABLE t ADD b%d int NOT NULL DEFAULT 1"},
	{"DROP-NOT-NULL", "ALTER TABLE t ALTER b%d DROP NOT NULL"},
	{"RENAME", "ALTER TABLE t RENAME b%d TO c%[1]d"},
	{"DROP", "ALTER TABLE t DROP a%d, DROP c%[1]d"},
}

// BenchmarkAlterTable reports the mean time of each form on ten rows and on many, in a table with an index and a view.
// That includes a write after each statement, which would wait for any work that the statement has left.
func BenchmarkAlterTable(b *testing.B) {
	const repeats, rowsPerInsert = 10, 100_000
	const insert = "INSERT INTO t SELECT g, g %% 1000, 'note ' || g FROM generate_series(%d, %d) g"
	for _, rows := range []int{10, *alterRows} {
		b.Run(strconv.Itoa(rows), func(b *testing.B) {
			node := nodes.Start(b, nodes.Options{Data: filepath.Join(b.TempDir(), "data"), Root: b.TempDir()})
			node.Dial().Do("CREATE DATABASE shop DIALECT postgres")
			conn := pgclient.Connect(b, pgclient.URL(node, "shop"))
			conn.Run(`CREATE TABLE t (id int PRIMARY KEY, n int, note text); CREATE INDEX ON t (n);
				CREATE VIEW v AS SELECT n, count(*) FROM t GROUP BY n`)
			for first := 1; first <= rows; first += rowsPerInsert {
				last := min(first+rowsPerInsert-1, rows)
				conn.Run(fmt.Sprintf(insert, first, last))
			}
			for b.Loop() {
				for _, form := range alterForms {
					began, cpuBefore := time.Now(), processorSeconds(b, node)
					for i := range repeats {
						conn.Run(fmt.Sprintf(form.format, i))
						conn.Run("UPDATE t SET n = n + 1 WHERE id = 1")
					}
					b.ReportMetric(time.Since(began).Seconds()*1000/repeats, "ms/"+form.name)
					b.ReportMetric((processorSeconds(b, node)-cpuBefore)*1000/repeats, "cpu-ms/"+form.name)
				}
			}
			node.Stop()
		})
	}
}
