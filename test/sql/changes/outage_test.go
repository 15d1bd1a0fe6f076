// SPDX-License-Identifier: Apache-2.0

package changes

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// outage runs the stacked views base, totals and grand on all nodes. The emitter failing reads
// totals, and writes to a server that the test controls.
type outage struct {
	*fixture
	cluster *nodes.Cluster
	// The server answers 503 while down is set, and does not answer while stalled is locked.
	down    atomic.Bool
	stalled sync.RWMutex
	rounds  int
	// received has the last value of each key that the server has accepted.
	received sync.Map
}

const outageKeys = 30

func startOutage(t *testing.T, size int) *outage {
	o := &outage{fixture: &fixture{Workspace: nodes.NewWorkspace(t), t: t}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o.stalled.RLock()
		defer o.stalled.RUnlock()
		if o.down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		var change struct{ K, N json.Number }
		if json.NewDecoder(r.Body).Decode(&change) == nil {
			o.received.Store(string(change.K), change.N)
		}
	}))
	t.Cleanup(server.Close)
	o.Write("in", "")
	o.cluster = nodes.StartCluster(t, size, nodes.Options{Root: o.Dir})
	o.cluster.Leader().Dial().Script("CREATE DOMAIN d; USE d;", table, o.define("base", sums),
		o.define("totals", "SELECT k, SUM(n) AS n FROM base GROUP BY k"),
		o.define("grand", "SELECT k, MAX(n) AS n FROM totals GROUP BY k"),
		o.define("other", "SELECT k, MIN(n) AS n FROM base GROUP BY k"),
		emitter, "CREATE EMITTER healthy FROM other TO FILE 'healthy' ENCODE JSON",
		"CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = '"+server.URL+"'}",
		"CREATE EMITTER failing FROM totals TO HTTP api ENCODE JSON", "START")
	o.Session = o.cluster.Leader().DialDomain("d")
	o.write(1)
	return o
}

func (o *outage) define(view, query string) string {
	return fmt.Sprintf("CREATE OR REPLACE VIEW %s PARALLELISM %d AS %s", view, len(o.cluster.Nodes), query)
}

// write adds 1 to every key some times, and waits for the healthy sink after each.
func (o *outage) write(rounds int) {
	o.t.Helper()
	for range rounds {
		var records []string
		for k := range outageKeys {
			records = append(records, record(10+k, 1))
		}
		o.Append("in", records...)
		o.rounds++
		o.awaitEqual(func() []string { return []string{o.rows(1), o.sink("healthy")} })
	}
}

// rows returns the sums so far, times a factor.
func (o *outage) rows(factor int) string {
	var rows []string
	for k := range outageKeys {
		rows = append(rows, fmt.Sprintf("k=%d n=%d", 10+k, factor*o.rounds))
	}
	return strings.Join(rows, ", ")
}

// receivedRows is like rows for what the server has.
func (o *outage) receivedRows() string {
	var rows []string
	for k := range outageKeys {
		n, _ := o.received.Load(fmt.Sprint(10 + k))
		rows = append(rows, fmt.Sprintf("k=%d n=%v", 10+k, n))
	}
	return strings.Join(rows, ", ")
}

func (o *outage) fail() {
	o.down.Store(true)
	o.write(6)
	o.AwaitDescribed("EMITTER failing", "503")
}

// background starts a statement in another session. wait returns its response.
func (o *outage) background(statement string) (wait func() string) {
	var result nodes.Finished
	var running sync.WaitGroup
	leader := o.cluster.Leader()
	running.Go(func() { result = nodes.Nervix(o.t, leader, o.Dir, "--domain", "d", "-c", statement) })
	o.t.Cleanup(running.Wait)
	return func() string {
		running.Wait()
		return result.Stdout + result.Stderr
	}
}

// expectUndisturbed fails if a pause has timed out or the domain has restarted.
func (o *outage) expectUndisturbed() {
	o.t.Helper()
	disturbance := regexp.MustCompile(`.*(did not drain|restarts|keeps its placement).*`)
	for _, node := range o.cluster.Nodes {
		nodes.Equal(o.t, disturbance.FindString(node.Log()), "")
	}
}

// Package systemsim tries many more statements and faults, in virtual time.
func TestChangesWhileASinkFails(t *testing.T) {
	t.Parallel()
	o := startOutage(t, 3)
	o.fail()
	nodes.Contains(t, o.Do(o.define("totals", "SELECT k, SUM(2 * n) AS n FROM base GROUP BY k")).Text, "VIEW totals replaced")
	o.Do("CREATE EMITTER second FROM totals TO FILE 'second' ENCODE JSON")
	o.write(1)
	o.Do("ALTER VIEW totals SET PARALLELISM 2")
	o.write(1)
	o.expect(o.rows(2))
	o.awaitEqual(func() []string { return []string{o.rows(2), o.sink("second")} })
	o.AwaitDescribed("EMITTER failing", "queued rows: ")

	o.down.Store(false)
	o.awaitEqual(func() []string { return []string{o.rows(2), o.receivedRows()} })
	o.expectUndisturbed()
}

func TestDropWhileASinkBeginsToFail(t *testing.T) {
	soak.Only(t, "three nodes, for a case that the simulation draws")
	t.Parallel()
	o := startOutage(t, 3)
	o.stalled.Lock()
	answer := sync.OnceFunc(o.stalled.Unlock)
	defer answer()
	o.write(12) // fills the relay and its links
	o.AwaitDescribed("EMITTER failing", "waiting")
	dropped := o.background("DROP VIEW totals CASCADE")
	time.Sleep(time.Second) // nothing shows that the statement has begun
	o.write(2)
	o.down.Store(true)
	answer()

	nodes.Contains(t, dropped(), "VIEW totals dropped", "EMITTER failing was failing")
	o.write(1)
	o.expectUndisturbed()
}

func TestDropWritesWhatTheViewHasShown(t *testing.T) {
	soak.Only(t, "a case that the simulation draws")
	t.Parallel()
	o := startOutage(t, 1)
	o.stalled.Lock()
	answer := sync.OnceFunc(o.stalled.Unlock)
	defer answer()
	o.write(3) // the later changes wait in the view, also for its working sink
	dropped := o.background("DROP VIEW totals CASCADE")
	time.Sleep(time.Second) // nothing shows that the statement has begun
	answer()
	nodes.Contains(t, dropped(), "VIEW totals dropped")
	o.awaitNoRetired()
	nodes.Equal(t, o.sink("out"), o.rows(1))
	nodes.Equal(t, o.receivedRows(), o.rows(1))
}
