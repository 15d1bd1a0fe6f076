// SPDX-License-Identifier: Apache-2.0

package consistency

import (
	"fmt"
	"io"
	"io/fs"
	"math"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/clients/api/apitest"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// counts is a node whose view ticked counts the lines of the file ticks.
type counts struct {
	*nodes.Workspace
	*nodes.Session
	t *testing.T
}

// startCounts also creates the view counted over the table transfers, which definitions must create,
// and a view that puts both in one group.
func startCounts(t *testing.T, w *nodes.Workspace, definitions string) *counts {
	w.Append("ticks", "{}")
	c := &counts{Workspace: w, Session: w.Serve().Dial(), t: t}
	c.Script("CREATE DOMAIN d; USE d;", definitions, `
		CREATE TABLE ticks (id BIGINT) FROM FILE 'ticks' FOLLOW DECODE JSON;
		CREATE VIEW ticked AS SELECT COUNT(*) AS n FROM ticks;
		CREATE VIEW counted AS SELECT COUNT(*) AS n FROM transfers;
		CREATE VIEW summed AS SELECT a.n + b.n AS n FROM ticked a CROSS JOIN counted b;
		START`)
	c.await("ticked", 1)
	return c
}

func (c *counts) count(view string) (n int) {
	c.t.Helper()
	for _, r := range rowsOf(c.Do("SELECT n FROM " + view)) {
		n += r.N
	}
	return n
}

func (c *counts) await(view string, n int) {
	c.t.Helper()
	nodes.Eventually(c.t, fmt.Sprint(view, " counts ", n), func() bool { return c.count(view) == n })
}

func (c *counts) restart() {
	c.Node.Kill()
	c.Session = c.Serve().DialDomain("d")
}

const stalledMetric = `nervix_epoch_stalled{domain="d",kind="VIEW",name="ticked",node="n1"} `

// awaitStall waits until each means of monitoring shows why ticked is held back.
func (c *counts) awaitStall(reason string) {
	c.t.Helper()
	detail := "its next epoch is held back: " + reason
	nodes.Contains(c.t, c.AwaitDescribed("VIEW ticked", detail), "consistency: transactional")
	nodes.Poll(c.t, "the status", func() bool { return strings.Contains(c.Nervix("status").Stdout, "blocked: "+detail) })
	nodes.Poll(c.t, "the health", func() bool { return strings.Contains(c.Do("LIST DOMAINS").Data, detail) })
	console := apitest.Admin(c.t, c.Node)
	nodes.Poll(c.t, "the console", func() bool { return strings.Contains(console.Get("/domains/d/traffic").String(), detail) })
	nodes.Poll(c.t, "the metric", func() bool { return strings.Contains(c.Node.Get("/metrics"), stalledMetric+"1") })
}

// startProxy forwards connections to a server. They break once it has sent budget bytes.
func startProxy(t *testing.T, server string) (address string, budget *atomic.Int64) {
	listener := nodes.Must(net.Listen("tcp", "127.0.0.1:0"))
	budget = new(atomic.Int64)
	budget.Store(math.MaxInt64)
	var wg sync.WaitGroup
	forward := func(down net.Conn) {
		defer down.Close()
		up, err := net.Dial("tcp", server)
		if err != nil {
			return
		}
		wg.Go(func() {
			_, _ = io.Copy(up, down)
			_ = up.Close()
		})
		for buffer := make([]byte, 4096); ; {
			n, err := up.Read(buffer)
			if err != nil || budget.Add(-int64(n)) < 0 {
				return
			}
			_, _ = down.Write(buffer[:n])
		}
	}
	wg.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { forward(conn) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		wg.Wait()
	})
	return listener.Addr().String(), budget
}

func TestSourceIsDown(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	address, budget := startProxy(t, db.Addr)
	nodes.NoError(t, db.exec("INSERT INTO transfers VALUES (1)"))
	c := startCounts(t, nodes.NewWorkspace(t), db.client(address)+db.table("transfers", columns))
	nodes.Equal(t, c.count("counted"), 1) // the query waits for the snapshot

	// Between transactions, the group continues without it.
	budget.Store(0)
	c.AwaitDescribed("TABLE transfers", "PostgreSQL at")
	c.Append("ticks", "{}")
	c.await("summed", 3)
	budget.Store(math.MaxInt64)
	nodes.NoError(t, db.exec("INSERT INTO transfers VALUES (2)"))
	c.await("summed", 4)

	// Inside one, the whole group stays at its last epoch, also after a rescale and a restart.
	budget.Store(60_000)
	nodes.NoError(t, db.exec("INSERT INTO transfers SELECT generate_series(3, 2000)"))
	c.awaitStall("TABLE transfers: it is inside a transaction, and its source is down")
	c.Append("ticks", "{}")
	c.Do("ALTER VIEW summed SET PARALLELISM 2")
	c.restart()
	c.awaitStall("TABLE transfers: it has rows to redeliver, and its source is down")
	nodes.Equal(t, c.count("summed"), 4)
	budget.Store(math.MaxInt64)
	c.await("summed", 2003)
	nodes.Contains(t, c.Node.Get("/metrics"), stalledMetric+"0")

	// Dropping the table also ends the stall.
	budget.Store(60_000)
	nodes.NoError(t, db.exec("DELETE FROM transfers"))
	c.awaitStall("TABLE transfers: it is inside a transaction")
	c.Append("ticks", "{}")
	c.Exec("d", "BEGIN; DROP VIEW summed; DROP VIEW counted; DROP TABLE transfers; COMMIT;")
	c.await("ticked", 4)
}

// It is not parallel, because its open transaction would delay the new slots of other tests.
func TestSnapshotDelaysOnlyItsOwnTable(t *testing.T) {
	db, locker := newDatabase(t), newDatabase(t)
	nodes.NoError(t, db.exec("INSERT INTO payments VALUES (1), (2)"))
	c := startCounts(t, nodes.NewWorkspace(t), db.client(db.Addr)+db.table("transfers", columns))
	c.await("summed", 1)

	// A snapshot waits for the transactions that were writing to its table when its source was opened.
	nodes.NoError(t, locker.exec("BEGIN; UPDATE "+db.name+".payments SET id = id"))
	c.Script(db.table("payments", "id BIGINT"))
	nodes.Contains(t, c.AwaitDescribed("TABLE payments", "reading a snapshot"), "consistency: loading")
	nodes.Contains(t, c.Nervix("status", "--format=jsonl").Stdout, `"waiting":[`)
	nodes.NoError(t, db.exec("INSERT INTO transfers VALUES (1)"))
	c.await("summed", 2)
	nodes.NoError(t, locker.exec("COMMIT"))
	nodes.Equal(t, len(rowsOf(c.Do("SELECT * FROM payments"))), 2)
}

const transfersFile = "CREATE TABLE transfers (id BIGINT) FROM FILE 'in' FOLLOW DECODE JSON"

func TestRowKeepsFailing(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", "{}")
	const feed = "CREATE INGESTOR feed FROM FILE 'in' FOLLOW DECODE JSON TO transfers ON MESSAGE ERROR "
	c := startCounts(t, w, "CREATE SCHEMA s (id I64 OPTIONAL); CREATE RELAY transfers SCHEMA s UNBRANCHED;"+feed+"LOG")
	c.await("summed", 2)
	w.Append("in", `{"id":"x"}`, "{}")
	c.awaitStall("INGESTOR feed: a row has failed")
	nodes.Equal(t, c.count("counted"), 1) // the row after it is applied, but is not part of a prefix

	c.Exec("d", "BEGIN; DROP INGESTOR feed;"+feed+"WARN; COMMIT;")
	c.await("summed", 3)
}

func TestSourceOfALookupIsDown(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", "{}")
	c := startCounts(t, w, transfersFile+`;
		CREATE TABLE orders (id BIGINT) FROM FILE 'ticks' FOLLOW DECODE JSON;
		CREATE VIEW enriched AS SELECT COUNT(*) AS n
		FROM orders o LEFT JOIN transfers FOR SYSTEM_TIME AS OF now() t ON t.id = o.id`)
	c.await("counted", 1)
	c.await("enriched", 1)
	c.Do("STOP") // stores the positions, so that no row has to be redelivered
	c.Do("START")

	c.Node.Kill()
	nodes.NoError(t, os.Remove(w.Path("in")))
	w.Append("ticks", `{"id":1}`) // a row without a key would not wait
	c.restart()
	c.AwaitDescribed("VIEW enriched", "the table of a lookup has loaded, and a source is down")
	nodes.Equal(t, c.count("enriched"), 1)
	w.Append("in", "{}")
	c.await("enriched", 2)
	c.AwaitDescribed("VIEW enriched", "detail: -")
}

func TestSourceHasLostRecords(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", `{"id":1}`, `{"id":2}`)
	c := startCounts(t, w, transfersFile+";"+strings.Replace(laggingSink, "500ms", "1h", 1))
	c.await("counted", 2) // the sink has not acknowledged them

	c.Node.Kill()
	w.Write("in", "")
	w.Append("ticks", "{}")
	c.restart()
	c.await("ticked", 2)
	nodes.Contains(t, c.AwaitDescribed("VIEW counted", "incomplete: "), "consistency: eventual (its counting is not exact")
}

func TestReplayStaysAlignedAcrossRotations(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", "{}")
	c := startCounts(t, w, transfersFile)
	c.await("counted", 1)
	c.createAudit("")
	nodes.Equal(t, c.count("audit"), 1) // the query waits for the replay
	for n := 1; n <= 3; n++ {
		w.Append("in", "{}")
		nodes.NoError(t, os.Rename(w.Path("in"), w.Path(fmt.Sprint("in.", n))))
		w.Append("in", fmt.Sprintf(`{"id":%d}`, n))
		c.await("audit", 1+2*n)
	}
	c.checkAudit()
}

// The ingestors read different columns, so their payloads may differ.
func TestReplayOfParquetStaysAligned(t *testing.T) {
	t.Parallel()
	nodes.Lake(t)
	const rows = 20_000
	w := nodes.NewWorkspace(t)
	w.Write("numbers", nodes.Numbered(1, rows))
	w.Run(`CREATE DOMAIN d; USE d; CREATE TABLE t (n BIGINT) FROM FILE 'numbers' DECODE JSON;
		CREATE EMITTER e FROM t TO FILE 'out' ENCODE PARQUET; START;`).Must(t)
	addCopy := func(number int) {
		for n, path := range nodes.Must(filepath.Glob(w.Path("out/*.parquet"))) {
			w.Write("next", string(nodes.ReadFile(t, path)))
			nodes.NoError(t, os.Rename(w.Path("next"), w.Path(fmt.Sprintf("in%d-%d.parquet", number, n))))
		}
	}
	addCopy(1)
	c := startCounts(t, w, "CREATE TABLE transfers (n BIGINT) FROM FILE 'in*.parquet' FOLLOW DECODE PARQUET")
	c.await("counted", rows)
	c.createAudit("WHERE n > 0")
	for n := 2; n <= 3; n++ {
		addCopy(n)
		c.await("audit", n*rows)
	}
	c.checkAudit()
}

// createAudit creates a view that replays transfers, and compares their number with counted.
func (c *counts) createAudit(where string) {
	c.Exec("d", `BEGIN;
		CREATE VIEW audit AS SELECT a.n - b.n AS balance, a.n
		  FROM (SELECT COUNT(*) AS n FROM transfers `+where+`) a CROSS JOIN counted b;
		CREATE EMITTER audit_out FROM audit TO FILE 'audit' ENCODE JSON;
		COMMIT;`)
}

func (c *counts) checkAudit() {
	c.Do("STOP")
	c.AwaitDescribed("VIEW audit", "consistency: transactional")
	for _, r := range nodes.ReadRows[row](c.t, c.Path("audit")) {
		nodes.Equal(c.t, r.Balance, 0)
	}
}

func TestRequestsPassTheGate(t *testing.T) {
	t.Parallel()
	c := startCounts(t, nodes.NewWorkspace(t), `CREATE VHOST local localhost;
		CREATE ENDPOINT hook ON local PATH '/in' TYPE HTTP;
		CREATE TABLE transfers (id BIGINT) FROM ENDPOINT hook DECODE JSON`)
	const senders, requests = 4, 10
	var wg sync.WaitGroup
	for range senders {
		wg.Go(func() {
			for range requests {
				request := nodes.Must(http.NewRequest("POST", "http://"+c.Node.HTTP+"/in", strings.NewReader("{}")))
				request.Host = "localhost"
				response := nodes.Must(http.DefaultClient.Do(request))
				_ = response.Body.Close()
				nodes.Equal(t, response.StatusCode/100, 2)
			}
		})
	}
	wg.Wait()
	c.await("counted", senders*requests)
}

func TestProducerPassesTheGate(t *testing.T) {
	t.Parallel()
	c := startCounts(t, nodes.NewWorkspace(t), `CREATE SCHEMA s (id I64); CREATE RELAY transfers SCHEMA s UNBRANCHED;
		CREATE INGESTOR feed FROM CLIENT SCHEMA s TO transfers`)
	c.Do("CREATE EMITTER counted_out FROM counted TO FILE 'counted' ENCODE JSON")
	const producers, batches, rows = 3, 10, 3000
	var wg sync.WaitGroup
	for range producers {
		p := nodes.Must(c.Node.DialFor(t).Produce(t.Context(), "d", "feed"))
		wg.Go(func() {
			for range batches {
				nodes.Must(p.SendJSON(t.Context(), []byte(strings.Repeat("{\"id\":1}\n", rows))))
				nodes.Must(p.Next(t.Context()))
			}
		})
	}
	wg.Wait()
	c.await("counted", producers*batches*rows)
	for _, r := range nodes.ReadRows[row](t, c.Path("counted")) {
		nodes.Equal(t, r.N%rows, 0) // no epoch splits a batch
	}
}

func TestProducerReadsItsOwnRows(t *testing.T) {
	t.Parallel()
	c := startCounts(t, nodes.NewWorkspace(t), `CREATE SCHEMA s (id I64); CREATE RELAY transfers SCHEMA s UNBRANCHED;
		CREATE INGESTOR feed FROM CLIENT SCHEMA s TO transfers`)
	p := nodes.Must(c.Node.DialFor(t).Produce(t.Context(), "d", "feed"))
	const rows = 3000
	for batch := range 10 {
		nodes.Must(p.SendJSON(t.Context(), []byte(strings.Repeat("{\"id\":1}\n", rows))))
		nodes.Must(p.Next(t.Context()))
		nodes.Equal(t, c.count("counted"), (batch+1)*rows)
	}
}

// The table lacks the old rows, so the source reads their large values from PostgreSQL.
func TestRereadRowIsPartOfItsTransaction(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	nodes.NoError(t, db.exec(`ALTER TABLE payments ADD note text, ADD n int, ALTER note SET STORAGE EXTERNAL;
		INSERT INTO payments SELECT generate_series(1, 5), repeat('x', 10000)`))
	payments := strings.Replace(db.table("payments", "id BIGINT, note VARCHAR"), "SNAPSHOT", "", 1)
	c := startCounts(t, nodes.NewWorkspace(t), db.client(db.Addr)+db.table("transfers", columns)+payments+`
		CREATE VIEW audit AS SELECT a.n - b.n AS balance, a.n
		  FROM (SELECT COUNT(note) AS n FROM payments) a, (SELECT COUNT(*) AS n FROM transfers) b;
		CREATE EMITTER audit_out FROM audit TO FILE 'audit' ENCODE JSON`)
	c.await("summed", 1)
	for n := 1; n <= 5; n++ {
		nodes.NoError(t, db.exec(fmt.Sprintf("UPDATE payments SET n = 1 WHERE id = %d; INSERT INTO transfers VALUES (%[1]d)", n)))
		c.await("audit", n)
	}
	c.checkAudit()
}

func TestIdleGroupWritesNothing(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", "{}")
	c := startCounts(t, w, transfersFile)
	c.await("summed", 2)
	state := func() string {
		var view struct{ Epoch uint64 }
		c.Describe("VIEW summed", &view)
		text := fmt.Sprintln(view.Epoch, c.count("summed"))
		_ = filepath.Walk(w.Path("data"), func(path string, info fs.FileInfo, err error) error {
			if err == nil {
				text += fmt.Sprintln(path, info.Size(), info.ModTime())
			}
			return nil
		})
		return text
	}
	nodes.Eventually(t, "no epoch and no write for two seconds", func() bool {
		before := state()
		time.Sleep(2 * time.Second)
		return state() == before
	})
	c.AwaitDescribed("VIEW summed", "epoch age: 0s\nsplit passes: 0\nconsistency: transactional")
}
