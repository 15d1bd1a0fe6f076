// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/usage"
)

var benchRows = flag.Int("rows", 10_000_000, "the rows of each source in BenchmarkReader")

// BenchmarkReader compares the rows per CPU-second of an sdk.Reader with those of an sdk.Source. The time is that
// of a node and its connector, while a view adds up generated rows. The sources take turns.
func BenchmarkReader(b *testing.B) {
	program := build(b, "testdata/counter")
	node := nodes.Start(b, nodes.Options{Flags: []string{"--connectors", install(b, program, "source", "reader")}})
	conn := pgclient.CreateDatabase(b, node, "shop")
	conn.Run("CREATE CLIENT source TYPE PLUGIN 'source'")
	conn.Run("CREATE CLIENT reader TYPE PLUGIN 'reader'")
	measure := func(client string, page int) time.Duration {
		before := usage.OfProcesses(node.PID()).CPU
		conn.Run(fmt.Sprintf("CREATE TABLE t (id BIGINT, customer TEXT, amount DOUBLE PRECISION) "+
			"FROM PLUGIN %s OPTIONS {'rows' = %d, 'page' = %d} DECODE JSON", client, *benchRows, page))
		conn.Run("CREATE VIEW total AS SELECT count(*) AS n, sum(amount) AS amount FROM t")
		for conn.Run("SELECT n FROM total") != fmt.Sprint(*benchRows) {
			time.Sleep(200 * time.Millisecond)
		}
		used := usage.OfProcesses(node.PID()).CPU - before
		conn.Run("DROP VIEW total")
		conn.Run("DROP TABLE t")
		return used
	}
	var source, pages, rows time.Duration
	for b.Loop() {
		source += measure("source", 1)
		pages += measure("reader", 1000)
		rows += measure("reader", 1)
	}
	b.ReportMetric(float64(source)/float64(b.N**benchRows), "source-cpu-ns/row")
	b.ReportMetric(float64(source)/float64(pages), "page-checkpoints/source")
	b.ReportMetric(float64(source)/float64(rows), "row-checkpoints/source")
}
