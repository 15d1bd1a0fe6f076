// SPDX-License-Identifier: Apache-2.0

package state

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/operator"
)

// request is one thing to do with the checkpoint of a place: what run does, else a write, or without an entry a deletion.
type request struct {
	key   []byte // empty in a sweep
	queue *queue
	run   func(key []byte) error
	entry entry
	state []byte
	force bool // the write also replaces a later revision
	err   error
	done  func(error)
	next  *request // of the same place; it begins when this one has ended
}

// queue holds requests for a bounded number of workers. A worker lives while there is something to take, so a store at rest has none.
type queue struct {
	workers int
	// A worker takes at most this many requests at once, and no more of them once they have roundBytes.
	atOnce int
	// work carries requests out. Its error is that of all of them; one whose queue it changes goes on there.
	work func([]*request) error

	// Guarded by the lock of the database.
	waiting []*request
	working int
}

func (g *checkpointDB) submit(p operator.StateKey, r *request) {
	if err := cmp.Or(checkName(p.Domain), checkName(p.Processor)); err != nil {
		r.done(err)
		return
	}
	r.key = entryKey(p)
	g.enter(r)
}

// enter puts a request behind the others of its place.
func (g *checkpointDB) enter(r *request) {
	g.mu.Lock()
	if g.closing.Err() != nil {
		g.mu.Unlock()
		r.done(errClosed())
		return
	}
	defer g.mu.Unlock()
	if last := g.mu.last[string(r.key)]; last != nil {
		last.next = r
	} else {
		g.enqueueLocked(r)
	}
	g.mu.last[string(r.key)] = r
}

func (g *checkpointDB) enqueueLocked(r *request) {
	q := r.queue
	q.waiting = append(q.waiting, r)
	if q.working < q.workers {
		q.working++
		g.workers.Go(func() {
			for taken := g.take(q); len(taken) > 0; taken = g.take(q) {
				g.finish(q, taken, g.attempt(q, taken))
			}
		})
	}
}

// take gives a worker its next requests; with none the worker has ended.
func (g *checkpointDB) take(q *queue) []*request {
	g.mu.Lock()
	defer g.mu.Unlock()
	n := 0
	for bytes := 0; n < min(len(q.waiting), q.atOnce) && bytes < roundBytes; n++ {
		bytes += len(q.waiting[n].state)
	}
	if n == 0 {
		q.working--
		q.waiting = nil
	}
	taken := slices.Clone(q.waiting[:n])
	clear(q.waiting[:n])
	q.waiting = q.waiting[n:]
	return taken
}

// attempt works unless the store has failed. The freezer makes a failed write look like a good one, so the latch has the last word.
func (g *checkpointDB) attempt(q *queue, taken []*request) (err error) {
	if err := g.hooks.latch.err(); err != nil {
		return err
	}
	defer func() {
		if p := recover(); p != nil {
			g.stuck.Store(true)
			g.hooks.failure("a checkpoint", fmt.Errorf("%v", p))
		}
		err = cmp.Or(g.hooks.latch.err(), err)
	}()
	return q.work(taken)
}

// finish passes requests on, or ends them and begins their successors.
func (g *checkpointDB) finish(q *queue, taken []*request, err error) {
	ended := taken[:0]
	g.mu.Lock()
	for _, r := range taken {
		switch {
		case err == nil && r.queue != q:
			g.enqueueLocked(r)
			continue
		case r.next != nil:
			g.enqueueLocked(r.next)
		default:
			delete(g.mu.last, string(r.key))
		}
		ended = append(ended, r)
	}
	g.mu.Unlock()
	for _, r := range ended {
		r.done(cmp.Or(err, r.err))
	}
}

func runEach(taken []*request) error {
	for _, r := range taken {
		r.err = r.run(r.key)
	}
	return nil
}
