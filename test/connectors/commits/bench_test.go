// SPDX-License-Identifier: Apache-2.0

package commits

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	// The latency is measured at 10,000 rows per second, for 5 s after 3 s of warm-up.
	rowInterval            = 100 * time.Microsecond
	warmUpRows, steadyRows = 30_000, 50_000
	// Row n belongs to customer n % customers.
	customers = 1000
	// pollInterval is the wait between two queries of PostgreSQL. It adds to the measured latency.
	pollInterval = 5 * time.Millisecond
)

// backlogRows is the input on which the throughput is measured.
var backlogRows = soak.Count(2_000_000, 10_000_000)

const ordersTable = `CREATE TABLE orders (n BIGINT NOT NULL, customer BIGINT NOT NULL, amount DOUBLE, note VARCHAR)
  FROM KAFKA broker TOPIC '$NAME-in' OFFSET BY CONSUMER GROUP '$NAME' DECODE JSON;
`

// job is a pipeline with default settings. MODE in its statements stands for the emitter's mode.
type job struct {
	name, statements, table string
	// watch returns a function that waits briefly and returns the numbers of newly visible rows.
	watch func(*namespace) func() []int
	// count returns the number of input rows that the destination reflects.
	count func(*namespace) string
}

var jobs = []job{
	{
		name:       "kafka",
		statements: "CREATE EMITTER writer FROM orders TO KAFKA broker TOPIC '$NAME' MODE ENCODE JSON;",
		watch:      watchTopic,
		count:      func(f *namespace) string { return strconv.Itoa(strings.Count(f.consume(), "\n")) },
	},
	{
		name:       "postgres",
		statements: "CREATE EMITTER writer FROM orders TO POSTGRES db INSERT TO TABLE '$NAME.orders' MODE;",
		table:      "CREATE TABLE orders (id bigserial PRIMARY KEY, n bigint, customer bigint, amount float8, note text)",
		watch:      watchOrders,
		count:      func(f *namespace) string { return f.psql("SELECT count(*) FROM orders") },
	},
	{
		name: "totals",
		statements: `CREATE VIEW totals AS SELECT customer, COUNT(*) AS orders, SUM(amount) AS total FROM orders GROUP BY customer;
CREATE EMITTER writer FROM totals TO POSTGRES db INSERT TO TABLE '$NAME.totals' MODE;`,
		table: "CREATE TABLE totals (customer bigint PRIMARY KEY, orders bigint, total float8)",
		watch: watchTotals,
	},
}

// eachMode runs a benchmark in both delivery modes.
func eachMode(b *testing.B, j job, measure func(*testing.B, *namespace, *nodes.Workspace)) {
	for _, mode := range []struct{ name, clause string }{{"at-least-once", ""}, {"exactly-once", "MODE EXACTLY ONCE"}} {
		b.Run(j.name+"/"+mode.name, func(b *testing.B) {
			f := newNamespace(b)
			f.psql(j.table)
			measure(b, f, f.startJob(strings.Replace(j.statements, "MODE", mode.clause, 1)))
			b.ReportMetric(0, "ns/op")
		})
	}
}

// startJob runs statements that read ordersTable on a new node, and waits until it has processed row 0.
func (f *namespace) startJob(statements string) *nodes.Workspace {
	f.createTopic(f.name+"-in", nil)
	f.createTopic(f.name, nil)
	w := nodes.NewWorkspace(f.t)
	w.Serve()
	w.Apply(f.program(ordersTable + statements + "\nSTART;"))
	f.produce(0)
	f.awaitConsumed(1)
	return w
}

// produce sends row n, of about 100 bytes. The rows of a customer share a partition.
func (f *namespace) produce(n int) {
	const format = `{"n":%d,"customer":%d,"amount":%d.25,"note":"leave the parcel at the door of the neighbor"}`
	f.producer.Produce(context.Background(), &kgo.Record{
		Topic: f.name + "-in",
		Key:   strconv.AppendInt(nil, int64(n%customers), 10),
		Value: fmt.Appendf(nil, format, n, n%customers, n%500),
	}, nil)
}

// awaitConsumed waits until the ingestor's group has committed a number of rows.
func (f *namespace) awaitConsumed(rows int64) {
	nodes.Within(f.t, 5*time.Minute, "the input is acknowledged", func() bool {
		time.Sleep(10 * time.Millisecond)
		offsets, _ := kadm.NewClient(f.producer).FetchOffsets(f.t.Context(), f.name)
		var sum int64
		offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
		return sum >= rows
	})
}

func cpuTime(b *testing.B, n *nodes.Node) time.Duration {
	return nodes.CPUTime(b, append(n.Children(), n.PID())...)
}

// measureBacklog times a backlog from START until the consumer group has committed all of it. cpu-s
// covers the node and its connectors, and cores also the broker.
func measureBacklog(b *testing.B, f *namespace, w *nodes.Workspace) {
	w.Exec("d", "STOP")
	for n := 1; n < backlogRows; n++ {
		f.produce(n)
	}
	nodes.NoError(b, f.producer.Flush(b.Context()))
	session := w.Node.DialDomain("d")
	nodeBefore := cpuTime(b, w.Node)
	brokerBefore := nodes.CPUTime(b, f.kafka.PID(b))
	began := time.Now()
	session.Do("START")
	f.awaitConsumed(int64(backlogRows))
	wall := time.Since(began).Seconds()
	node := cpuTime(b, w.Node) - nodeBefore
	broker := nodes.CPUTime(b, f.kafka.PID(b)) - brokerBefore
	b.ReportMetric(float64(backlogRows)/wall, "rows/s")
	b.ReportMetric(node.Seconds(), "cpu-s")
	b.ReportMetric((node+broker).Seconds()/wall, "cores")
	b.ReportMetric(nodes.PeakMemory(b, append(w.Node.Children(), w.Node.PID())...), "peak-MiB")
}

// BenchmarkOnePartition measures how many cores a single partition keeps busy. Use -benchtime 1x.
func BenchmarkOnePartition(b *testing.B) {
	for _, c := range []struct{ name, query string }{
		{"filter", "SELECT * FROM orders WHERE amount < 200"},
		{"totals", "SELECT customer, SUM(amount) AS total FROM orders GROUP BY customer"},
	} {
		b.Run(c.name, func(b *testing.B) {
			f := newNamespace(b)
			f.partitions = 1
			w := f.startJob("CREATE VIEW v AS " + c.query + ";\n" +
				"CREATE EMITTER writer FROM v TO KAFKA broker TOPIC '$NAME' ENCODE JSON;")
			measureBacklog(b, f, w)
			b.ReportMetric(0, "ns/op")
		})
	}
}

// BenchmarkThroughput compares the delivery modes on a backlog. Use -benchtime 1x.
func BenchmarkThroughput(b *testing.B) {
	for _, j := range jobs {
		if j.count == nil { // a view acknowledges its input before its sink has written
			continue
		}
		eachMode(b, j, func(b *testing.B, f *namespace, w *nodes.Workspace) {
			measureBacklog(b, f, w)
			nodes.Equal(b, j.count(f), strconv.Itoa(backlogRows))
		})
	}
}

// BenchmarkLatency times each row from the instant at which it is due to be produced until an independent
// client sees it, or its customer's updated total. Use -benchtime 1x.
func BenchmarkLatency(b *testing.B) {
	for _, j := range jobs {
		eachMode(b, j, func(b *testing.B, f *namespace, w *nodes.Workspace) {
			poll := j.watch(f)
			cpu, began := cpuTime(b, w.Node), time.Now()
			due := func(n int) time.Time { return began.Add(time.Duration(n) * rowInterval) }
			var producing sync.WaitGroup
			defer producing.Wait()
			producing.Go(func() {
				for n := 1; n < warmUpRows+steadyRows; n++ {
					if time.Until(due(n)) > 0 {
						time.Sleep(5 * time.Millisecond) // the linger.ms of the Java client
					}
					f.produce(n)
				}
			})
			var latencies []float64
			for len(latencies) < steadyRows {
				if time.Since(began) > time.Minute {
					b.Fatalf("only %d of %d rows arrived", len(latencies), steadyRows)
				}
				for _, n := range poll() {
					if n >= warmUpRows {
						latencies = append(latencies, time.Since(due(n)).Seconds()*1000)
					}
				}
			}
			slices.Sort(latencies)
			b.ReportMetric(latencies[len(latencies)/2], "p50-ms")
			b.ReportMetric(latencies[len(latencies)*99/100], "p99-ms")
			b.ReportMetric((cpuTime(b, w.Node)-cpu).Seconds()/time.Since(began).Seconds(), "cores")
		})
	}
}

func watchTopic(f *namespace) func() []int {
	consumer := f.kafkaClient(kgo.ConsumeTopics(f.name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	return func() (numbers []int) {
		ctx, cancel := context.WithTimeout(f.t.Context(), time.Second)
		defer cancel()
		for record := range consumer.PollFetches(ctx).RecordsAll() {
			var row struct{ N int }
			nodes.NoError(f.t, json.Unmarshal(record.Value, &row))
			numbers = append(numbers, row.N)
		}
		return numbers
	}
}

// pollPairs returns a function that waits for pollInterval and then runs a query of two integer columns.
func (f *namespace) pollPairs() func(sql string) [][2]int {
	conn := nodes.Must(pgconn.Connect(f.t.Context(), f.postgres.URL))
	f.t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return func(sql string) (pairs [][2]int) {
		time.Sleep(pollInterval)
		for _, row := range nodes.Must(conn.Exec(f.t.Context(), f.expand(sql)).ReadAll())[0].Rows {
			pairs = append(pairs, [2]int{nodes.Must(strconv.Atoi(string(row[0]))), nodes.Must(strconv.Atoi(string(row[1])))})
		}
		return pairs
	}
}

func watchOrders(f *namespace) func() []int {
	query, lastID := f.pollPairs(), 0
	return func() (numbers []int) {
		for _, row := range query(fmt.Sprintf("SELECT id, n FROM $NAME.orders WHERE id > %d ORDER BY id LIMIT 5000", lastID)) {
			lastID = row[0]
			numbers = append(numbers, row[1])
		}
		return numbers
	}
}

func watchTotals(f *namespace) func() []int {
	query := f.pollPairs()
	var seen [customers]int
	return func() (numbers []int) {
		for _, row := range query("SELECT customer, orders FROM $NAME.totals") {
			for customer := row[0]; seen[customer] < row[1]; seen[customer]++ {
				numbers = append(numbers, seen[customer]*customers+customer)
			}
		}
		return numbers
	}
}
