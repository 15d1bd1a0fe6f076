// SPDX-License-Identifier: Apache-2.0

package freshness

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestMain(m *testing.M) { servers.Main(m) }

const keys = 100

const program = `CREATE DOMAIN d; USE d; %s
CREATE TABLE events (k BIGINT NOT NULL) FROM %s DECODE JSON;
CREATE VIEW totals AS SELECT k, COUNT(*) AS n FROM events GROUP BY k;
CREATE EMITTER writer FROM totals TO %s;
START;`

type total struct{ K, N int }

// pipeline sends records, and waits for the totals that the sink has next.
type pipeline struct {
	send    func(record []byte)
	receive func() []total
}

// BenchmarkPipe has no connector that adds a delay of its own.
func BenchmarkPipe(b *testing.B) { compare(b, startPipe) }

// BenchmarkKafkaToPostgres polls the table every 2 ms.
func BenchmarkKafkaToPostgres(b *testing.B) { compare(b, startKafkaToPostgres) }

func compare(b *testing.B, start func(b *testing.B, nervixd string) pipeline) {
	for _, rate := range []int{100, 10_000} {
		b.Run(fmt.Sprintf("rate=%d/current", rate), func(b *testing.B) {
			measure(b, start(b, nodes.Built().Daemon), rate)
		})
		b.Run(fmt.Sprintf("rate=%d/previous", rate), func(b *testing.B) {
			var previous nodes.Options
			nodes.Previous(b)(1, &previous)
			measure(b, start(b, previous.Command[0]), rate)
		})
	}
}

func measure(b *testing.B, p pipeline, rate int) {
	record := func(key int) []byte { return fmt.Appendf(nil, "{\"k\":%d}\n", key) }
	p.send(record(keys)) // its total shows that the pipeline runs
	for len(p.receive()) == 0 {
	}

	records, began := (b.N+1)*rate, time.Now()
	due := func(n int) time.Time { return began.Add(time.Duration(n) * time.Second / time.Duration(rate)) }
	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(func() {
		for n := range records {
			time.Sleep(time.Until(due(n)))
			p.send(record(n % keys))
		}
	})

	var counted [keys]int
	delays := make([]time.Duration, records)
	for seen := 0; seen < records; {
		totals := p.receive()
		now := time.Now()
		for _, t := range totals {
			for ; t.K < keys && counted[t.K] < t.N; counted[t.K]++ {
				n := counted[t.K]*keys + t.K
				delays[n] = now.Sub(due(n))
				seen++
			}
		}
	}
	delays = delays[rate:]
	slices.Sort(delays)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(delays[len(delays)/2].Seconds()*1000, "median-ms")
	b.ReportMetric(delays[len(delays)*99/100].Seconds()*1000, "p99-ms")
}

// deadline ends a measurement whose totals do not arrive.
func deadline(b *testing.B) context.Context {
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute+time.Duration(b.N)*time.Second)
	b.Cleanup(cancel)
	return ctx
}

func startPipe(b *testing.B, nervixd string) pipeline {
	w := nodes.NewWorkspace(b)
	w.Write("p.nspl", fmt.Sprintf(program, "", "STDIN", "STDOUT ENCODE JSON"))
	c := exec.CommandContext(deadline(b), nervixd, "run", "p.nspl", "--data", "data")
	c.Dir = w.Dir
	in, out := nodes.Must(c.StdinPipe()), json.NewDecoder(nodes.Must(c.StdoutPipe()))
	nodes.NoError(b, c.Start())
	b.Cleanup(func() { _ = c.Wait() })
	return pipeline{
		send: func(record []byte) { _, _ = in.Write(record) },
		receive: func() []total {
			var t total
			nodes.NoError(b, out.Decode(&t))
			return []total{t}
		},
	}
}

func startKafkaToPostgres(b *testing.B, nervixd string) pipeline {
	broker, url := servers.Kafka(b).Addr, servers.Postgres(b).URL
	ctx, name := deadline(b), fmt.Sprint("totals", time.Now().UnixNano())
	producer := nodes.Must(kgo.NewClient(
		kgo.SeedBrokers(broker), kgo.DefaultProduceTopic(name), kgo.UnknownTopicRetries(-1), kgo.ProducerLinger(0)))
	b.Cleanup(producer.Close)
	nodes.Must(kadm.NewClient(producer).CreateTopic(ctx, 1, 1, nil, name))
	db := nodes.Must(pgconn.Connect(ctx, url))
	b.Cleanup(func() { _ = db.Close(context.Background()) })
	nodes.NoError(b, db.Exec(ctx, "CREATE TABLE "+name+" (k bigint PRIMARY KEY, n bigint)").Close())

	clients := fmt.Sprintf(`CREATE CLIENT pg TYPE POSTGRES CONFIG {'addr' = '%s'};
		CREATE CLIENT broker TYPE KAFKA CONFIG {'bootstrap.servers' = '%s', 'auto.offset.reset' = 'earliest'};`, url, broker)
	node := nodes.Start(b, nodes.Options{Command: []string{nervixd}, Flags: []string{"--console-listen=off"}})
	node.Dial().Script(fmt.Sprintf(program, clients,
		"KAFKA broker TOPIC '"+name+"' OFFSET BY DOMAIN", "POSTGRES pg INSERT TO TABLE '"+name+"'"))
	return pipeline{
		send: func(record []byte) { producer.Produce(ctx, kgo.SliceRecord(record), nil) },
		receive: func() (totals []total) {
			time.Sleep(2 * time.Millisecond)
			results, err := db.Exec(ctx, "SELECT k, n FROM "+name).ReadAll()
			nodes.NoError(b, err)
			number := func(text []byte) int { return nodes.Must(strconv.Atoi(string(text))) }
			for _, row := range results[0].Rows {
				totals = append(totals, total{number(row[0]), number(row[1])})
			}
			return totals
		},
	}
}
