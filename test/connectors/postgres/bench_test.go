// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	orderFields = "n I64, customer STRING, product STRING, quantity I32, amount F64, at DATETIME"
	orderTable  = "CREATE TABLE t (n bigint, customer text, product text, quantity int, amount float8, at timestamptz);"
)

type order struct {
	N        int64     `json:"n"`
	Customer string    `json:"customer"`
	Product  string    `json:"product"`
	Quantity int32     `json:"quantity"`
	Amount   float64   `json:"amount"`
	At       time.Time `json:"at"`
}

// writeOrders writes rows to the file `in` and passes each to also.
func writeOrders(t testing.TB, dir string, rows int, also func(order)) {
	f, err := os.Create(dir + "/in")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	w := bufio.NewWriter(f)
	for i := range rows {
		o := order{int64(i), "customer-" + strconv.Itoa(i%9973), "product number " + strconv.Itoa(i%499), int32(i % 17),
			float64(i%100_000) / 100, time.Unix(1_780_000_000+int64(i), 0).UTC()}
		fmt.Fprintf(w, `{"n":%d,"customer":"%s","product":"%s","quantity":%d,"amount":%v,"at":"%s"}`+"\n",
			o.N, o.Customer, o.Product, o.Quantity, o.Amount, o.At.Format(time.RFC3339))
		also(o)
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
}

// cpu returns the CPU time of this process or, for RUSAGE_CHILDREN, of its finished descendants.
func cpu(who int) time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(who, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// backendCPU returns the CPU time of the server's finished sessions, once those of the test are among them.
func (db *database) backendCPU() time.Duration {
	db.await(db.sessions("true"), "0")
	postmaster := db.query("SELECT split_part(pg_read_file('postmaster.pid'), E'\\n', 1)")
	stat := strings.Fields(string(nodes.ReadFile(db.t, "/proc/"+postmaster+"/stat")))
	user, _ := strconv.Atoi(stat[15])
	system, _ := strconv.Atoi(stat[16])
	return time.Duration(user+system) * 10 * time.Millisecond
}

// BenchmarkInsert loads the same rows into a table without indexes in several ways:
//
//   - nervix: `nervixd run` and its connector, from their start, reading and decoding an NDJSON file.
//   - nervix-bulk: the same with flushes of about 25,000 rows. nervix-upsert adds a primary key.
//   - pgx-json: pgx.CopyFrom in transactions of 25,000 rows, decoding that file with encoding/json.
//   - pgx-memory: the same loop over structs that are already in memory.
//
// rows/client-cpu-s counts only those programs; rows/cpu-s adds the server's session.
func BenchmarkInsert(b *testing.B) {
	const rows, perCopy = 2_000_000, 25_000
	const bulkSource, bulkFlush = "MODE ACK PARALLEL MAX 65536", " FLUSH EACH 100ms MAX BATCH SIZE 2MiB"
	db, dir := newDatabase(b, orderTable), b.TempDir()
	orders := make([]order, 0, rows)
	writeOrders(b, dir, rows, func(o order) { orders = append(orders, o) })
	measure := func(name string, who int, load func(b *testing.B)) {
		b.Run(name, func(b *testing.B) {
			var client, server time.Duration
			for range b.N {
				db.query("TRUNCATE t")
				serverBefore := db.backendCPU()
				before := cpu(who)
				load(b)
				client += cpu(who) - before
				server += db.backendCPU() - serverBefore
				db.want("SELECT count(*) FROM t", fmt.Sprint(rows))
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(b.N*rows)/client.Seconds(), "rows/client-cpu-s")
			b.ReportMetric(float64(b.N*rows)/(client+server).Seconds(), "rows/cpu-s")
		})
	}
	nervix := func(source, sink string) func(*testing.B) {
		return func(b *testing.B) {
			nodes.WriteFile(b, dir+"/p.nspl", []byte(program(addr(db.url), orderFields, source, sink)))
			if done := nodes.Run(b, dir, "run", "p.nspl"); done.Code != 0 {
				b.Fatal(done.Stderr)
			}
		}
	}
	copyLoop := func(b *testing.B, next func() (*order, error)) {
		ctx := context.Background()
		conn, err := pgx.Connect(ctx, db.url)
		values := make([]any, 6)
		source := func(int) ([]any, error) {
			o, err := next()
			values[0], values[1], values[2], values[3], values[4], values[5] = o.N, o.Customer, o.Product, o.Quantity, o.Amount, o.At
			return values, err
		}
		for done := 0; done < rows && err == nil; done += perCopy {
			_, err = conn.CopyFrom(ctx, pgx.Identifier{"t"}, []string{"n", "customer", "product", "quantity", "amount", "at"},
				pgx.CopyFromSlice(perCopy, source))
		}
		if err != nil {
			b.Fatal(err)
		}
		_ = conn.Close(ctx)
	}
	measure("nervix", syscall.RUSAGE_CHILDREN, nervix("", "'t'"))
	measure("nervix-bulk", syscall.RUSAGE_CHILDREN, nervix(bulkSource, "'t'"+bulkFlush))
	measure("pgx-json", syscall.RUSAGE_SELF, func(b *testing.B) {
		f, err := os.Open(dir + "/in")
		if err != nil {
			b.Fatal(err)
		}
		defer f.Close()
		lines := bufio.NewScanner(f)
		var o order
		copyLoop(b, func() (*order, error) {
			lines.Scan()
			return &o, json.Unmarshal(lines.Bytes(), &o)
		})
	})
	measure("pgx-memory", syscall.RUSAGE_SELF, func(b *testing.B) {
		i := -1
		copyLoop(b, func() (*order, error) {
			i++
			return &orders[i], nil
		})
	})
	db.query("TRUNCATE t; ALTER TABLE t ADD PRIMARY KEY (n)")
	measure("nervix-upsert", syscall.RUSAGE_CHILDREN, nervix(bulkSource, "'t' ON CONFLICT ('n') DO UPDATE"+bulkFlush))
}

// peakMemory returns the sum of the highest resident sizes of processes, in MiB.
func peakMemory(t testing.TB, pids []int) int { return int(nodes.PeakMemory(t, pids...)) }

// BenchmarkBacklog reports the peak memory of a node and its PostgreSQL connector.
func BenchmarkBacklog(b *testing.B) {
	for _, rows := range []int{300_000, 3_000_000} {
		b.Run(fmt.Sprint(rows), func(b *testing.B) {
			db, root := newDatabase(b, orderTable), b.TempDir()
			writeOrders(b, root, rows, func(order) {})
			node := nodes.Start(b, nodes.Options{Data: b.TempDir(), Root: root})
			session := node.Dial()
			session.Do(program(addr(db.url), orderFields, "", "'t'"))
			session.Finish("feed")
			db.want("SELECT count(*) FROM t", fmt.Sprint(rows))
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(peakMemory(b, append(node.Drivers(), node.PID()))), "peak-MiB")
		})
	}
}
