// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/usage"
)

var benchDocuments = flag.Int("documents", 200_000, "the size of the collection in BenchmarkSnapshot")

// BenchmarkSnapshot compares the CPU time of a node and its connector, which read a collection into a table, with
// that of a loop which writes it to a file as JSON. Neither includes the server.
func BenchmarkSnapshot(b *testing.B) {
	f := start(b)
	orders, began := f.src.Collection("orders"), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var batch []bson.D
	for n := range *benchDocuments {
		batch = append(batch, bson.D{
			{Key: idField, Value: bson.NewObjectID()}, {Key: "number", Value: n},
			{Key: "customer", Value: fmt.Sprint("customer ", n%5000)}, {Key: "amount", Value: float64(n%10000) / 100},
			{Key: "paid", Value: n%3 > 0}, {Key: "placed", Value: began.Add(time.Duration(n) * time.Second)},
			{Key: "address", Value: bson.D{{Key: "city", Value: "Oslo"}, {Key: "zip", Value: n % 9000}}},
		})
		if len(batch) == 10_000 || n == *benchDocuments-1 {
			nodes.Must(orders.InsertMany(b.Context(), batch))
			batch = nil
		}
	}

	var loop, node time.Duration
	for b.Loop() {
		before := usage.CPUTime()
		file := nodes.Must(os.Create(filepath.Join(b.TempDir(), "orders.ndjson")))
		out := bufio.NewWriter(file)
		for cursor := nodes.Must(orders.Find(b.Context(), bson.D{})); cursor.Next(b.Context()); {
			_, _ = out.Write(append(nodes.Must(bson.MarshalExtJSON(cursor.Current, false, false)), '\n'))
		}
		nodes.NoError(b, out.Flush())
		nodes.NoError(b, file.Close())
		loop += usage.CPUTime() - before

		before = usage.OfProcesses(f.node.PID()).CPU
		f.Run("CREATE TABLE orders (LIKE SOURCE) FROM PLUGIN src SNAPSHOT TABLE 'orders'")
		f.awaitQuery("SELECT count(*) FROM orders", fmt.Sprint(*benchDocuments))
		node += usage.OfProcesses(f.node.PID()).CPU - before
		f.Run("DROP TABLE orders")
	}
	b.ReportMetric(loop.Seconds()/float64(b.N), "loop-cpu-s")
	b.ReportMetric(node.Seconds()/float64(b.N), "node-cpu-s")
	b.ReportMetric(float64(loop)/float64(node), "rate/loop")
}
