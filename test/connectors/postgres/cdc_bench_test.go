// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/usage"
)

// newOrders returns a capture whose slot holds rows inserts, in transactions of the given size.
func newOrders(b *testing.B, rows, perTransaction int) *capture {
	c := newCapture(b, orderTable, "t")
	c.query(fmt.Sprintf(`SET synchronous_commit = off; DO $$BEGIN FOR base IN 1..%d BY %d LOOP
INSERT INTO t SELECT i, 'customer-' || i %% 9973, 'product number ' || i %% 499, i %% 17, i %% 100000 / 100.0,
  to_timestamp(1780000000 + i) FROM generate_series(base, base + %[2]d - 1) i; COMMIT; END LOOP; END$$; CHECKPOINT`,
		rows, perTransaction))
	return c
}

// copyOrders runs a node until it has decoded the slot into the file `out`. It returns the CPU time of the
// node and its connectors from START on, and their peak memory in MiB.
func (c *capture) copyOrders(rows int) (spent time.Duration, mib int) {
	c.define(fmt.Sprintf(`CREATE DOMAIN d;
USE d;
CREATE SCHEMA item (%s);
CREATE WIRE JSON SCHEMA change MODE LOOSE (n INTEGER PATH 'row.n', customer STRING PATH 'row.customer',
  product STRING PATH 'row.product', quantity INTEGER PATH 'row.quantity', amount NUMBER PATH 'row.amount', at STRING PATH 'row.at');
CREATE CODEC changes FROM WIRE JSON SCHEMA change TO SCHEMA item ENCODE at AS RFC3339;
CREATE RELAY items SCHEMA item UNBRANCHED;
CREATE CLIENT db TYPE POSTGRES CONFIG {%s};
CREATE INGESTOR feed FROM POSTGRES db SLOT '%s' PUBLICATION '%[3]s' DECODE USING changes TO items;
CREATE EMITTER save FROM items TO FILE 'out' ENCODE JSON;`, orderFields, addr(c.url), c.schema))
	end := c.query("SELECT pg_current_wal_flush_lsn()")
	before := usage.OfProcesses(c.node.PID()).CPU
	c.session.Do("START;")
	nodes.Within(c.t, 10*time.Minute, "the slot is read", func() bool {
		time.Sleep(200 * time.Millisecond)
		return c.query(c.slot("confirmed_flush_lsn >= '"+end+"'")) == "t"
	})
	pids := append(append(c.node.Drivers(), nodes.ConnectorsOf(c.node.PID())...), c.node.PID())
	spent, mib = usage.OfProcesses(c.node.PID()).CPU-before, peakMemory(c.t, pids)
	if got := len(c.output()); got != rows {
		c.t.Fatalf("%d rows", got)
	}
	return spent, mib
}

// loopOrders is the hand-written counterpart of copyOrders, for this one table and without acknowledgements.
func (c *capture) loopOrders(rows int) {
	ctx := context.Background()
	conn, err := pgconn.Connect(ctx, c.url+"&replication=database&wal_sender_timeout=0")
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close(ctx)
	f, err := os.Create(c.t.TempDir() + "/out")
	if err != nil {
		c.t.Fatal(err)
	}
	defer f.Close()
	w := bufio.NewWriter(f)
	defer w.Flush()
	conn.Frontend().Send(&pgproto3.Query{String: fmt.Sprintf(
		"START_REPLICATION SLOT %s LOGICAL 0/0 (proto_version '1', publication_names '%[1]s')", c.schema)})
	err = conn.Frontend().Flush()
	for encoder := json.NewEncoder(w); rows > 0 && err == nil; {
		var message pgproto3.BackendMessage
		message, err = conn.ReceiveMessage(ctx)
		m, ok := message.(*pgproto3.CopyData)
		if !ok || m.Data[0] != 'w' || m.Data[25] != 'I' {
			continue
		}
		tuple := bytes.NewBuffer(m.Data[33:])
		next := func() string { return string(tuple.Next(int(binary.BigEndian.Uint32(tuple.Next(5)[1:])))) }
		var o order
		o.N, _ = strconv.ParseInt(next(), 10, 64)
		o.Customer, o.Product = next(), next()
		quantity, _ := strconv.Atoi(next())
		o.Quantity = int32(quantity)
		o.Amount, _ = strconv.ParseFloat(next(), 64)
		o.At, _ = time.Parse("2006-01-02 15:04:05-07", next())
		err, rows = encoder.Encode(&o), rows-1
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// BenchmarkCapture reads a slot into an NDJSON file, with a loop over pgconn and encoding/json and then with
// a node. It counts the CPU time of the readers, not of the server. The larger case has ten times the rows,
// in one transaction.
func BenchmarkCapture(b *testing.B) {
	for _, size := range [][2]int{{100_000, 10}, {1_000_000, 1_000_000}} {
		b.Run(fmt.Sprintf("rows=%d/transaction=%d", size[0], size[1]), func(b *testing.B) {
			rows := size[0]
			c := newOrders(b, rows, size[1])
			before := cpu(syscall.RUSAGE_SELF)
			c.loopOrders(rows)
			loop := cpu(syscall.RUSAGE_SELF) - before
			spent, mib := c.copyOrders(rows)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(rows)/loop.Seconds(), "loop-rows/cpu-s")
			b.ReportMetric(float64(rows)/spent.Seconds(), "nervix-rows/cpu-s")
			b.ReportMetric(float64(mib), "peak-MiB")
		})
	}
}

// BenchmarkBesidePrevious compares the CPU time of this release with that of the previous one. A node reads
// the same log into a file as in BenchmarkCapture, or takes a snapshot of its table into one with a key.
func BenchmarkBesidePrevious(b *testing.B) {
	const rows = 500_000
	c := newOrders(b, rows, 100)
	saved := c.schema + "_saved"
	copySlot := func(from, to string) {
		c.query("SELECT pg_copy_logical_replication_slot('" + from + "', '" + to + "')")
	}
	copySlot(c.schema, saved)
	defer c.query("SELECT pg_drop_replication_slot('" + saved + "')")

	b.Run("capture", func(b *testing.B) {
		nodes.ComparePrevious(b, "cpu-s", func(o nodes.Options) float64 {
			c.dropSlot()
			copySlot(saved, c.schema)
			c.options = o
			spent, _ := c.copyOrders(rows)
			c.node.Stop()
			return spent.Seconds()
		})
	})
	b.Run("snapshot", func(b *testing.B) {
		c.query("ALTER TABLE t DROP CONSTRAINT IF EXISTS t_pkey, ADD PRIMARY KEY (n)")
		nodes.ComparePrevious(b, "cpu-s", func(o nodes.Options) float64 {
			c.dropSlot()
			c.createSlot()
			c.options = o
			c.define(fmt.Sprintf(`CREATE DOMAIN d;
USE d;
CREATE CLIENT db TYPE POSTGRES CONFIG {%s};
CREATE TABLE t (n BIGINT PRIMARY KEY, customer VARCHAR, product VARCHAR, quantity INTEGER, amount DOUBLE,
  at TIMESTAMPTZ) FROM POSTGRES db SLOT '%s' PUBLICATION '%[2]s' SNAPSHOT TABLE 't';`, addr(c.url), c.schema))
			defer c.node.Stop()
			before := usage.OfProcesses(c.node.PID()).CPU
			c.session.Do("START;")
			nodes.Within(b, 10*time.Minute, "the snapshot is complete", func() bool {
				time.Sleep(200 * time.Millisecond)
				return strings.Contains(c.session.Do("DESCRIBE TABLE t;").Text, "snapshot: complete")
			})
			return (usage.OfProcesses(c.node.PID()).CPU - before).Seconds()
		})
	})
}
