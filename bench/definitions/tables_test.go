// SPDX-License-Identifier: Apache-2.0

package definitions

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// BenchmarkTables reports the node's processor time for one statement in a running database, by the
// number of writable tables that it has. Each DROP includes its restore point. "Elsewhere" is an empty
// database of the same node.
func BenchmarkTables(b *testing.B) {
	const repeats, tablesPerTransaction = 40, 100
	node := nodes.Start(b, nodes.Options{Data: filepath.Join(b.TempDir(), "data"), Root: b.TempDir()})
	conn := pgclient.CreateDatabase(b, node, "shop")
	var tables, databases int
	for _, size := range []int{10, 300, 1500, 3000} {
		b.Run(strconv.Itoa(size), func(b *testing.B) {
			for tables < size {
				var text strings.Builder
				for range min(size-tables, tablesPerTransaction) {
					tables++
					fmt.Fprintf(&text, "CREATE TABLE t%d (a int, b text);", tables)
				}
				conn.Run("BEGIN;" + text.String() + "COMMIT")
			}
			measure := func(unit string, in *pgclient.Conn, format string) {
				began := processorSeconds(b, node)
				for i := range repeats {
					in.Run(fmt.Sprintf(format, i))
				}
				b.ReportMetric((processorSeconds(b, node)-began)*1000/repeats, unit)
			}
			for b.Loop() {
				databases++
				empty := pgclient.CreateDatabase(b, node, fmt.Sprint("empty", databases))
				measure("cpu-ms/CREATE-TABLE", conn, "CREATE TABLE t5x%d (a int, b text)")
				measure("cpu-ms/CREATE-TABLE-elsewhere", empty, "CREATE TABLE t5x%d (a int, b text)")
				measure("cpu-ms/DROP-TABLE", conn, "DROP TABLE t5x%d")
				measure("cpu-ms/CREATE-VIEW", conn, "CREATE VIEW v%d AS SELECT a, count(*) FROM t1 GROUP BY a")
				measure("cpu-ms/DROP-VIEW", conn, "DROP VIEW v%d")
			}
		})
	}
}
