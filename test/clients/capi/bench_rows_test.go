// SPDX-License-Identifier: Apache-2.0

//go:build capi

package capi

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/quic-go/quic-go"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/usage"
)

var benchPython = flag.String("python", "", "also measure the Python package, with this `interpreter`")

// These match bench/capi/rows.c. rowBytes is the size of a row in Arrow form.
const batchRows, inFlight, keyCount, rowBytes = 10_000, 8, 100_000, 44

// moved is the result of one run. cpu is that of the measuring process.
type moved struct {
	rows         int64
	elapsed, cpu time.Duration
}

// BenchmarkRows prints the rates of producers, subscriptions and consumers beside their baselines.
// CPU time includes both the client and the node or broker. The cases take turns, so that changes in
// the machine's load affect all of them.
func BenchmarkRows(b *testing.B) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // as in the library
	s := newStage(b)
	admin := s.node.Dial()
	for domain, clauses := range map[string][2]string{
		"plain": {"UNBRANCHED", "WHERE false"}, "keyed": {"BRANCHED BY b", "WHERE false"}, "consumed": {"UNBRANCHED", ""},
	} {
		admin.Do("CREATE DOMAIN "+domain+";", "USE "+domain+";", "CREATE SCHEMA s (id I64, k I64, x F64, name STRING);",
			"CREATE SCHEMA ks (k I64);", "CREATE BRANCH b SCHEMA ks TTL 1h;", "CREATE RELAY r SCHEMA s "+clauses[0]+";",
			"CREATE INGESTOR i FROM CLIENT SCHEMA s TO r;", "CREATE EMITTER e FROM r "+clauses[1]+" TO CLIENT SCHEMA s;", "START;")
	}
	flags := append(linking(prefix), "-O2")
	_, noKafka := os.Stat("/usr/include/librdkafka/rdkafka.h")
	if noKafka == nil {
		flags = append(flags, "-DWITH_KAFKA", "-lrdkafka")
	}
	program := compile(b, s.folder, "bench/capi/rows.c", flags...)
	inC := func(mode, domain string) (m moved) {
		nodes.Must(fmt.Sscan(s.run(program, mode, domain), &m.rows, &m.elapsed, &m.cpu))
		return m
	}
	var rates, costs, delays samples
	measure := func(name string, run func() moved) {
		before := nodes.CPUTime(b, s.node.PID())
		m := run()
		rates.add(name, float64(m.rows)/m.elapsed.Seconds()/1e6)
		costs.add(name, float64(m.cpu+nodes.CPUTime(b, s.node.PID())-before)/float64(m.rows))
		costs.add(name+" client", float64(m.cpu)/float64(m.rows))
	}
	for range 3 {
		measure("bare QUIC stream", func() moved { return bareStream(b) })
		for _, c := range [][3]string{{"produce Arrow", "arrow", "plain"}, {"produce JSON", "json", "plain"},
			{"produce and consume", "consume", "consumed"}, {"produce and subscribe", "subscribe", "plain"},
			{"the same, 100,000 keys", "subscribe", "keyed"}} {
			measure(c[0]+", C", func() moved { return inC(c[1], c[2]) })
			if *benchPython != "" {
				measure(c[0]+", Python", func() (m moved) {
					output := s.run(*benchPython, root+"/bench/capi/rows.py", c[1], c[2])
					nodes.Must(fmt.Sscan(output, &m.rows, &m.elapsed, &m.cpu))
					return m
				})
			}
			measure(c[0]+", Go", func() moved { return goRows(b, s.node.Config(), c[1], c[2]) })
		}
		if noKafka == nil {
			measure("librdkafka JSON, mock cluster", func() moved { return inC("kafka", "-") })
		}
		m := inC("latency", "plain")
		delays.add("produce to subscribe at 100,000 rows/s, p50", float64(m.rows)/1e6)
		delays.add("produce to subscribe at 100,000 rows/s, p99", m.elapsed.Seconds()*1e3)
	}
	commandsBesideFullSubscriptions(b, s.node.Config(), &delays)
	fmt.Printf("load %s; medians of 3 runs\n%-34s %12s %12s %12s\n", strings.Fields(tool(b, "cat", "/proc/loadavg"))[0],
		"", "M rows/s", "CPU ns/row", "in client")
	for _, name := range rates.names {
		fmt.Printf("%-34s %12.2f %12.0f %12.0f\n", name, rates.median(name), costs.median(name), costs.median(name+" client"))
	}
	for _, name := range delays.names {
		fmt.Printf("%-46s %8.2f ms\n", name, delays.median(name))
	}
}

func benchRecords(schema *arrow.Schema) (records []arrow.RecordBatch, lines []byte) {
	builder, name := array.NewRecordBuilder(memory.DefaultAllocator, schema), strings.Repeat("n", 16)
	for key := range int64(keyCount) {
		i := key % batchRows
		builder.Field(0).(*array.Int64Builder).Append(i)
		builder.Field(1).(*array.Int64Builder).Append(key)
		builder.Field(2).(*array.Float64Builder).Append(float64(i) + 0.5)
		builder.Field(3).(*array.StringBuilder).Append(name)
		if key < batchRows {
			lines = fmt.Appendf(lines, `{"id":%d,"k":%d,"x":%d.5,"name":%q}`+"\n", i, i, i, name)
		}
		if i == batchRows-1 {
			records = append(records, builder.NewRecordBatch())
		}
	}
	return records, lines
}

var idSum int64

func readIDs(record arrow.RecordBatch, from, to int) int64 {
	var total int64
	for _, id := range record.Column(0).(*array.Int64).Int64Values()[from:to] {
		total += id
	}
	idSum = total
	return int64(to - from)
}

// goRows is the function throughput of bench/capi/rows.c for the Go client.
func goRows(b *testing.B, config client.Config, mode, domain string) moved {
	ctx := b.Context()
	c := nodes.Must(client.Dial(ctx, config))
	defer c.Close()
	p := nodes.Must(c.Produce(ctx, domain, "i"))
	records, lines := benchRecords(p.Schema())
	receive := func() int64 { return batchRows }
	switch mode {
	case "subscribe":
		u := nodes.Must(c.Subscribe(ctx, domain, "CREATE SUBSCRIPTION u TO r"))
		receive = func() (rows int64) {
			bundle := nodes.Must(u.NextBundle(ctx))
			defer bundle.Release()
			for branch := range bundle.Branches() {
				rows += readIDs(bundle.Record, branch.From, branch.To)
			}
			return rows
		}
	case "consume":
		k := nodes.Must(c.Consume(ctx, domain, "e"))
		receive = func() int64 {
			d := nodes.Must(k.Next(ctx))
			defer d.Release()
			nodes.Must(0, d.AckAsync())
			return readIDs(d.Record, 0, int(d.Record.NumRows()))
		}
	}
	var sent, done, received int64
	began, cpu := time.Now(), usage.CPUTime()
	for {
		for ; sent-done < inFlight && time.Since(began) < time.Second; sent++ {
			if mode == "json" {
				nodes.Must(p.SendJSON(ctx, lines))
			} else {
				nodes.Must(p.Send(ctx, records[int(sent)%len(records)]))
			}
		}
		if done == sent {
			return moved{sent * batchRows, time.Since(began), usage.CPUTime() - cpu}
		}
		for done++; received < done*batchRows; {
			received += receive()
		}
		nodes.Must(0, nodes.Must(p.Next(ctx)).Err)
	}
}

// bareStream sends the bytes of as many batches as it can over one quic-go stream in this process.
func bareStream(b *testing.B) moved {
	ctx, certs, roots := b.Context(), certificates(b), x509.NewCertPool()
	roots.AppendCertsFromPEM(certs.CAPEM)
	protocols := []string{"bench"}
	listener := nodes.Must(quic.ListenAddr("127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{certs.Server}, NextProtos: protocols}, nil))
	defer listener.Close()
	read := make(chan int64)
	go func() {
		read <- nodes.Must(io.Copy(io.Discard, nodes.Must(nodes.Must(listener.Accept(ctx)).AcceptStream(ctx))))
	}()
	conn := nodes.Must(quic.DialAddr(ctx, listener.Addr().String(), &tls.Config{RootCAs: roots, NextProtos: protocols}, nil))
	defer conn.CloseWithError(0, "")
	stream, batch := nodes.Must(conn.OpenStream()), make([]byte, batchRows*rowBytes)
	began, cpu := time.Now(), usage.CPUTime()
	for time.Since(began) < time.Second {
		nodes.Must(stream.Write(batch))
	}
	nodes.Must(0, stream.Close())
	rows := <-read / rowBytes
	return moved{rows, time.Since(began), usage.CPUTime() - cpu}
}

// commandsBesideFullSubscriptions times commands on a session whose 32 subscriptions are never read.
func commandsBesideFullSubscriptions(b *testing.B, config client.Config, delays *samples) {
	ctx := b.Context()
	c := nodes.Must(client.Dial(ctx, config))
	defer c.Close()
	for range 32 {
		nodes.Must(c.Subscribe(ctx, "plain", "CREATE SUBSCRIPTION u TO r"))
	}
	p := nodes.Must(c.Produce(ctx, "plain", "i"))
	records, _ := benchRecords(p.Schema())
	for stalled := false; !stalled; {
		nodes.Must(p.Send(ctx, records[0]))
		wait, stop := context.WithTimeout(ctx, 3*time.Second)
		_, err := p.Next(wait)
		stop()
		stalled = err != nil
	}
	var took []float64
	for range 200 {
		began := time.Now()
		nodes.Must(c.Execute(ctx, client.Command{Text: "LIST DOMAINS"}))
		took = append(took, time.Since(began).Seconds()*1e3)
	}
	slices.Sort(took)
	delays.add("command beside 32 full subscriptions, p50", took[len(took)/2])
	delays.add("command beside 32 full subscriptions, max", took[len(took)-1])
}
