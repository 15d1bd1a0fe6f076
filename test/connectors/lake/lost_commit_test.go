// SPDX-License-Identifier: Apache-2.0

package lake

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// lossyCatalog is a proxy that can confirm a commit without passing it on.
type lossyCatalog struct {
	mu       sync.Mutex
	dropNext bool
	// visibleFor is the number of loads that still show the dropped commit.
	visibleFor int
	table      []byte // the last response that described the table
}

func (c *lossyCatalog) dropNextCommit(visibleFor int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropNext, c.visibleFor = true, visibleFor
}

func (c *lossyCatalog) handle(w http.ResponseWriter, r *http.Request, next http.Handler) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.dropNext && r.Method == http.MethodPost:
		c.dropNext = false
		table := jsonObject{}
		_ = json.Unmarshal(c.table, &table)
		table["metadata"] = addSnapshot(table["metadata"], r)
		c.table = nodes.Must(json.Marshal(table))
	case !c.dropNext && c.visibleFor > 0:
		c.visibleFor--
	default:
		response := httptest.NewRecorder()
		next.ServeHTTP(response, r)
		c.table = response.Body.Bytes()
		w.WriteHeader(response.Code)
	}
	_, _ = w.Write(c.table)
}

type jsonObject = map[string]json.RawMessage

// addSnapshot returns the metadata of a table with the snapshot of a commit request.
func addSnapshot(before json.RawMessage, r *http.Request) json.RawMessage {
	var request struct {
		Updates []struct{ Snapshot jsonObject }
	}
	var snapshots []jsonObject
	metadata := jsonObject{}
	// A failure to decode leaves a response that the sink rejects.
	_ = json.NewDecoder(r.Body).Decode(&request)
	_ = json.Unmarshal(before, &metadata)
	_ = json.Unmarshal(metadata["snapshots"], &snapshots)
	for _, update := range request.Updates {
		if update.Snapshot != nil {
			metadata["snapshots"] = nodes.Must(json.Marshal(append(snapshots, update.Snapshot)))
			metadata["last-sequence-number"] = update.Snapshot["sequence-number"]
		}
	}
	return nodes.Must(json.Marshal(metadata))
}

func TestIcebergRestoresLostCommits(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"MODE ACK", "MODE EXACTLY ONCE"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			s, p := server(t), startNode(t)
			name := createTable(t, unique())
			rows, table := "scan('ns."+name+"')", "catalog().load_table('ns."+name+"')"
			var catalog lossyCatalog
			nodes.WriteFile(t, p.Node.Root+"/in", nil)
			p.Do(program("n I64", s3Client(s, s.Password), catalogClient(proxy(t, s, catalog.handle)),
				followJSON, strings.Replace(toTable(name, "10ms"), "MODE ACK", mode, 1)))
			deliver(t, p, 1)

			// A commit that is lost at once is repeated before the acknowledgement.
			catalog.dropNextCommit(0)
			deliver(t, p, 2)
			wantCensus(t, rows, 2, 0)

			// Another writer replaces the commit of row 3. Those of rows 1 and 2 merely expire.
			catalog.dropNextCommit(1)
			deliver(t, p, 3)
			python(t, `t = %s
earlier = [s.snapshot_id for s in t.snapshots()]
t.append(numbers(9, 9))
t.maintenance.expire_snapshots().by_ids(earlier).commit()
assert len(t.refresh().snapshots()) == 1`, table)
			deliver(t, p, 4)

			// No commit follows the lost one.
			catalog.dropNextCommit(1)
			deliver(t, p, 5)
			p.Do("STOP")
			nodes.Poll(t, "the last row is restored", func() bool {
				return python(t, "print(5 in %s['n'].to_pylist())", rows) == "True"
			})
			nodes.Contains(t, p.Node.Log(), "has lost a confirmed commit")

			// The node crashes before it can notice the loss, and the lost commit has a merged manifest.
			python(t, `t = %s
t.update_spec().add_identity('n').commit()
t.transaction().set_properties({'commit.manifest.min-count-to-merge': '2'}).commit_transaction()`, table)
			p.Do("START")
			deliver(t, p, 6)
			catalog.dropNextCommit(1)
			deliver(t, p, 7)
			p.Restart()
			deliver(t, p, 8)
			wantCensus(t, rows, 9, 0)
			equal(t, python(t, "print(len(%s.scan('n == 7').to_arrow()))", table), "1")
			nodes.Contains(t, p.Node.Log(), "has lost a confirmed commit")
			if mode == "MODE EXACTLY ONCE" {
				p.AwaitDescribed("EMITTER writer", "delivery: exactly once")
				return
			}

			// A commit cannot be restored into another partitioning. Its warning outlasts the sink.
			catalog.dropNextCommit(1)
			deliver(t, p, 9)
			python(t, "%s.update_spec().remove_field('n').commit()", table)
			for range 2 {
				p.Do("STOP")
				p.Do("START")
				p.AwaitDescribed("EMITTER writer", "the table lacks its rows")
			}
		})
	}
}

func TestIcebergRollbackIsAWarning(t *testing.T) {
	t.Parallel()
	s, p := server(t), startNode(t)
	name := createTable(t, unique())
	table := "catalog().load_table('ns." + name + "')"
	const warning = "a rollback has undone"
	passOn := func(w http.ResponseWriter, r *http.Request, next http.Handler) { next.ServeHTTP(w, r) }
	nodes.WriteFile(t, p.Node.Root+"/in", nil)
	p.Do(program("n I64", s3Client(s, s.Password), catalogClient(proxy(t, s, passOn)), followJSON, toTable(name, "10ms")))

	// Neither expiry nor the rollback of another writer's commit concerns the emitter. Two snapshots expire,
	// because the oldest remaining one still names its parent.
	for n := range 3 {
		deliver(t, p, 1+n)
	}
	python(t, `t = %s
*expired, last = [s.snapshot_id for s in sorted(t.snapshots(), key=lambda s: s.sequence_number)]
t.append(numbers(9, 9))
t.manage_snapshots().rollback_to_snapshot(last).commit()
t.refresh().maintenance.expire_snapshots().by_ids(expired).commit()`, table)
	deliver(t, p, 4)
	if strings.Contains(p.Node.Log(), warning) {
		t.Fatal("the emitter warns without a cause")
	}

	undone := python(t, `t = %s
print(t.current_snapshot().snapshot_id)
t.manage_snapshots().rollback_to_snapshot(t.current_snapshot().parent_snapshot_id).commit()`, table)
	deliver(t, p, 5)
	p.AwaitDescribed("EMITTER writer", warning)

	// The warning outlasts the sink, and its list of recent commits.
	for n := range 8 {
		deliver(t, p, 6+n)
	}
	p.Restart()
	p.AwaitDescribed("EMITTER writer", "the last was snapshot "+undone)

	// Returning to that snapshot ends its warning, but undoes the later commits.
	undone = python(t, `t = %s
print(t.current_snapshot().snapshot_id)
t.manage_snapshots().set_current_snapshot(snapshot_id=%s).commit()`, table, undone)
	deliver(t, p, 14)
	p.AwaitDescribed("EMITTER writer", "the last was snapshot "+undone)
}
