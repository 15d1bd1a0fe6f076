// SPDX-License-Identifier: Apache-2.0

package state

import (
	"context"
	"fmt"
	"sync"

	"github.com/nervix-go/nervix/host/clock/fifo"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Ticket tracks an accepted or rejected write. The zero Ticket is not valid.
type Ticket struct {
	round    *round
	latch    *latch
	rejected error
}

// round is a set of writes that become durable together.
type round struct {
	ops []op
	// puts indexes the writes since the last range deletion, so that a key is written once per
	// round.
	puts map[string]int
	done chan struct{} // closed by complete
	mu   struct {
		sync.Mutex
		completed bool
		err       error
		notify    []func(error)
	}
}

// op is one write: a value, the deletion of the key (no value), or that of the range [key, end).
type op struct {
	key, value, end []byte
}

func newRound() *round { return &round{puts: make(map[string]int), done: make(chan struct{})} }

func (r *round) put(key, value []byte) {
	if i, again := r.puts[string(key)]; again {
		r.ops[i].value = value
		return
	}
	r.puts[string(key)] = len(r.ops)
	r.ops = append(r.ops, op{key: key, value: value})
}

func (r *round) deleteRange(from, end []byte) {
	clear(r.puts) // a later write must be ordered after the deletion
	r.ops = append(r.ops, op{key: from, end: end})
}

// complete publishes the outcome of the round. The commit goroutine calls it once.
func (r *round) complete(err error) {
	r.mu.Lock()
	r.mu.completed, r.mu.err = true, err
	notify := r.mu.notify
	r.mu.notify = nil
	r.mu.Unlock()
	close(r.done)
	for _, f := range notify {
		f(err)
	}
}

// Wait returns nil once the write and all earlier writes are durable. Cancelling ctx does not
// cancel the write. After state.failed, the write may or may not be durable.
func (t Ticket) Wait(ctx context.Context) error {
	if t.rejected != nil {
		return t.rejected
	}
	select {
	case <-t.round.done:
		return t.round.outcome()
	default:
	}
	select {
	case <-t.round.done:
		return t.round.outcome()
	case <-t.latch.closed:
		return t.latch.err()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *round) outcome() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.err
}

// Notify calls f exactly once with the outcome: immediately if it is known, otherwise on the commit
// goroutine, in registration order. f must not block.
func (t Ticket) Notify(f func(error)) {
	if t.rejected != nil {
		f(t.rejected)
		return
	}
	r := t.round
	r.mu.Lock()
	if !r.mu.completed {
		r.mu.notify = append(r.mu.notify, f)
		r.mu.Unlock()
		return
	}
	err := r.mu.err
	r.mu.Unlock()
	f(err)
}

// accept adds writes to the open round; add runs under the lock.
func (s *Store) accept(add func(*round) error) Ticket {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.unavailableLocked(); err != nil {
		return Ticket{rejected: err}
	}
	r := s.mu.open
	if r == nil {
		r = newRound()
	}
	if err := add(r); err != nil {
		return Ticket{rejected: err}
	}
	if s.mu.open == nil {
		s.mu.open = r
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
	return Ticket{round: r, latch: s.latch}
}

// unavailableLocked returns an error if the store has failed or is closed.
func (s *Store) unavailableLocked() error {
	if err := s.latch.err(); err != nil {
		return err
	}
	if s.mu.closed {
		return errClosed()
	}
	return nil
}

func errClosed() error { return fault.New(fault.StateClosed, "state", ident.Ref{}, "", nil) }

// Barrier returns a ticket that completes after all tickets issued so far.
func (s *Store) Barrier() Ticket { return s.accept(func(*round) error { return nil }) }

// run is the commit goroutine. It exits when the store is closed and no round is left.
func (s *Store) run() {
	defer close(s.ended)
	for range s.wake {
		for {
			s.mu.Lock()
			r, closed := s.mu.open, s.mu.closed
			s.mu.open = nil
			s.mu.Unlock()
			if r == nil {
				if closed {
					return
				}
				break
			}
			err := s.commit(r)
			s.hooks.hold.wait()
			r.complete(err)
		}
	}
}

// commit writes and fsyncs one round.
func (s *Store) commit(r *round) (err error) {
	if err := s.latch.err(); err != nil {
		return err
	}
	if len(r.ops) == 0 {
		return nil // every earlier round is already durable
	}
	s.recordCommits(r)
	// The freezer hides the errors that Pebble panics on. After any other panic, its locks stay
	// held.
	defer func() {
		if p := recover(); p != nil {
			s.stuck = true
			cause, ok := p.(error)
			if !ok {
				cause = fmt.Errorf("%v", p)
			}
			s.hooks.failure("commit", cause)
			err = s.latch.err()
		}
	}()
	b := dbIn(&s.db).NewBatch()
	for _, o := range r.ops {
		switch {
		case o.end != nil:
			err = b.DeleteRange(o.key, o.end, nil)
		case o.value == nil:
			err = b.Delete(o.key, nil)
		default:
			err = b.Set(o.key, o.value, nil)
		}
		if err != nil {
			s.hooks.failure("commit", err)
			return s.latch.err()
		}
	}
	if err := commitSynced(s.hooks, b); err != nil {
		s.hooks.failure("commit", err)
	}
	// Our Fatalf returns, so a failed commit may report success. Only the latch is reliable.
	if err := s.latch.err(); err != nil {
		return err
	}
	return b.Close()
}

// commitOnce is sync.OnceValue for a function that waits for a commit. Concurrent callers queue at a
// fifo.Mutex, so that none waits for a sync.Mutex during Options.CommitDelay.
func commitOnce(f func() error) func() error {
	once := sync.OnceValue(f)
	var mu fifo.Mutex
	return func() error {
		mu.Lock()
		defer mu.Unlock()
		return once()
	}
}
