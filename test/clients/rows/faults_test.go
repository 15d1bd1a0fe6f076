// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// batchRows is the size of the batches of a flow. Batch n has the ids from n*batchRows on.
const batchRows = 10

// flow produces, consumes and subscribes without pause, opens its streams again after STOP, and keeps
// a ledger.
type flow struct {
	*rowSession
	stop context.CancelFunc
	work sync.WaitGroup

	mu       sync.Mutex
	outcomes map[int]client.BatchKind // by batch
	consumed map[int]bool             // by id
	watched  int                      // the greatest id that the subscription has seen
	sent     int                      // batches
	done     int                      // the newest batch that is done
	problems []error
}

// startFlow uses one session for each stream.
func startFlow(producer, consumer, subscriber *rowSession) *flow {
	ctx, stop := context.WithCancel(producer.ctx)
	f := &flow{rowSession: producer, stop: stop, outcomes: map[int]client.BatchKind{}, consumed: map[int]bool{}}
	f.t.Cleanup(func() { stop(); f.work.Wait() })
	s := subscriber.subscribe("")
	f.work.Go(func() { f.watch(ctx, s) })
	again := func(run func() error) {
		for ctx.Err() == nil {
			if err := run(); ctx.Err() == nil && !client.Retryable(client.Code(err)) && client.Code(err) != "domain.stopped" {
				f.note(func() { f.problems = append(f.problems, err) })
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	f.work.Go(func() { again(func() error { return f.produceUntil(ctx) }) })
	f.work.Go(func() { again(func() error { return f.consumeUntil(ctx, consumer) }) })
	return f
}

func (f *flow) note(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// produceUntil sends rounds of batches, and records exactly one outcome for each.
func (f *flow) produceUntil(ctx context.Context) error {
	p, err := f.Produce(ctx, f.domain, "i")
	if err != nil {
		return err
	}
	defer p.Close()
	for ; err == nil && ctx.Err() == nil; time.Sleep(2 * time.Millisecond) {
		open := map[uint64]int{}
		for err == nil && len(open) < 8 {
			var id uint64
			if id, err = p.SendJSON(ctx, []byte(lines(f.sent*batchRows, (f.sent+1)*batchRows, string(rune('a'+f.sent%5))))); err == nil {
				open[id] = f.sent
				f.note(func() { f.sent++ })
			}
		}
		for len(open) > 0 {
			o, err := p.Next(ctx)
			if err != nil {
				return errors.New("a batch has no outcome: " + err.Error())
			}
			n, ok := open[o.ID]
			if delete(open, o.ID); !ok {
				return errors.New("a batch has two outcomes")
			}
			f.note(func() {
				if f.outcomes[n] = o.Kind; o.Kind == client.BatchDone {
					f.done = max(f.done, n)
				}
			})
		}
	}
	return err
}

func (f *flow) consumeUntil(ctx context.Context, r *rowSession) error {
	c, err := r.Consume(ctx, r.domain, "e")
	if err != nil {
		return err
	}
	defer c.Close()
	for {
		d, err := c.Next(ctx)
		if err != nil {
			return err
		}
		f.note(func() {
			for _, id := range ids(d.Rows) {
				f.consumed[id] = true
			}
		})
		_ = d.AckAsync() // a stale delivery is redelivered, or its batch is not done
	}
}

// watch checks that the subscription repeats no row.
func (f *flow) watch(ctx context.Context, s *client.Subscription) {
	for seen := map[int]bool{}; ; {
		rows, err := s.Next(ctx)
		if err != nil {
			if ctx.Err() == nil {
				f.note(func() { f.problems = append(f.problems, err) })
			}
			return
		}
		f.note(func() {
			for _, id := range ids(rows) {
				if seen[id] {
					f.problems = append(f.problems, errors.New("the subscription repeated a row"))
				}
				seen[id], f.watched = true, max(f.watched, id)
			}
		})
	}
}

// advances waits until a batch that is sent from now on is done and was seen by the subscription.
func (f *flow) advances(after string) {
	f.t.Helper()
	var from int
	f.note(func() { from = f.sent + 20 })
	defer f.note(func() { f.t.Logf("after %s: sent %d, done %d, watched %d", after, f.sent, f.done, f.watched/batchRows) })
	nodes.Eventually(f.t, "rows flow after "+after, func() (ok bool) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.check(errors.Join(f.problems...))
		return f.done > from && f.watched > from*batchRows
	})
}

// finish checks that done batches are complete and that refused ones left no trace.
func (f *flow) finish() {
	f.stop()
	f.work.Wait()
	f.check(errors.Join(f.problems...))
	counts := map[client.BatchKind]int{}
	for n, kind := range f.outcomes {
		counts[kind]++
		for id := n * batchRows; id < (n+1)*batchRows; id++ {
			if kind == client.BatchDone && !f.consumed[id] || kind == client.BatchRefused && f.consumed[id] {
				f.t.Fatalf("batch %d is %v, and row %d was consumed: %v", n, kind, id, f.consumed[id])
			}
		}
	}
	f.t.Log("outcomes:", counts)
}

func TestRestarts(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts a node")
	}
	t.Parallel()
	c := nodes.StartCluster(t, 1, nodes.Options{}) // keeps its address
	r := newRowSession(t, c.Nodes[0], branched+fromClient+toClient+"START;")
	f := startFlow(r, r.as(r.node.Config()), r.as(r.node.Config()))
	for range 3 {
		f.advances("START")
		r.Do("STOP;\nSTART")
	}
	f.advances("START")
	c.Nodes[0].Kill()
	c.Restart(c.Nodes[0])
	f.advances("a kill")
	c.Nodes[0].Stop()
	c.Restart(c.Nodes[0])
	f.advances("a shutdown")
	f.finish()
}

// owner returns the node that owns the rowSession's domain.
func (r *rowSession) owner(c *nodes.Cluster) *nodes.Node {
	var status struct {
		Scheduled []struct{ Domain, Owner string } `json:"scheduled_nodes"`
	}
	r.check(json.Unmarshal([]byte(r.Do("SHOW CLUSTER STATUS FORMAT JSON").Data), &status))
	for _, s := range status.Scheduled {
		if s.Domain == r.domain {
			return c.Node(s.Owner)
		}
	}
	r.t.Fatalf("no owner in %+v", status)
	return nil
}

// on returns a rowSession whose session begins on a node.
func (r *rowSession) on(n *nodes.Node) *rowSession {
	config := n.Config()
	config.ServerFirst, config.OnlyListed = true, false
	config.IdleTimeout, config.KeepAlive = 4*time.Second, 500*time.Millisecond
	return r.as(config)
}

// cutLink drops the owner's packets to another node until that node has refused a batch. The batch does
// reach the owner, so finish checks that the owner does not admit it by itself.
func (f *flow) cutLink(c *nodes.Cluster, links *nodes.Forwarders) {
	n := -1
	nodes.Eventually(f.t, "a batch that was not cleared is refused", func() bool { // a failover may come first
		owner := f.owner(c)
		edge := c.Others(owner)[0]
		p := f.on(edge).produce()
		defer p.Close()
		from, to := slices.Index(c.Nodes, owner)+1, slices.Index(c.Nodes, edge)+1
		links.Block(from, to, true)
		defer links.Block(from, to, false)
		n--
		f.send(p, lines(n*batchRows, (n+1)*batchRows, "a"))
		o, err := p.Next(f.ctx)
		f.check(err)
		f.note(func() { f.outcomes[n] = o.Kind })
		return o.Kind == client.BatchRefused && strings.Contains(o.Err.Error(), "the batch was not admitted")
	})
}

// req: X-214
// half: the outcome of a cleared batch is checked only against the rows that were consumed
func TestFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	links := nodes.NewForwarders(t)
	c := nodes.StartCluster(t, 3, nodes.Options{Flags: []string{"--failure-timeout=3s"}}, links.Attach)
	r := newRowSession(t, c.Nodes[0], branched+fromClient+toClient+hourly+"START;")
	first := r.owner(c)
	others := c.Others(first)
	r = r.on(others[0])
	r.node.AwaitReplicas()

	// Rows that no consumer takes do not prevent a move, even if a window keeps sending them.
	r.putEvents(1, 1, 2)
	p := r.produce()
	r.send(p, lines(-1, 0, "a"))
	now, cancel := context.WithCancel(r.ctx)
	cancel()
	nodes.Eventually(t, "a delivery waits", func() bool {
		if _, err := p.Next(now); err == nil { // a loaded machine may cause a failover
			r.send(p, lines(-1, 0, "a"))
		}
		out, _ := r.Try("DESCRIBE EMITTER e FORMAT JSON")
		return strings.Contains(strings.Join(strings.Fields(out.Data), ""), `"waiting":1`)
	})
	nodes.Eventually(t, "the owner is drained", func() bool { // a loaded machine may interrupt a move
		out, err := r.Try("DRAIN NODE " + first.Name)
		return err == nil && out.Disposition == client.Completed
	})
	r.Do("UNCORDON NODE " + first.Name)
	if o, err := p.Next(r.ctx); err != nil || o.Kind == client.BatchDone || o.Kind == client.BatchRefused {
		t.Fatalf("%+v, %v", o, err)
	}
	p.Close()
	r.takeTotal(2)

	others = c.Others(r.owner(c))
	r = r.on(others[0])
	f := startFlow(r, r.on(others[1]), r.on(others[0]))
	f.advances("a drain")
	f.cutLink(c, links)
	f.advances("a cut link")
	others[0].AwaitReplicas()
	frozen := r.owner(c)
	frozen.Signal(syscall.SIGSTOP)
	f.advances("a frozen owner")
	frozen.Signal(syscall.SIGCONT)
	f.advances("its return")

	frozen.AwaitReplicas()
	r.owner(c).Kill()
	f.advances("a killed owner")
	f.finish()
}
