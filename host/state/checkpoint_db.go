// SPDX-License-Identifier: Apache-2.0

package state

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/osclock"
)

// checkpointFolder is inside the store's. Readers of format 1 take a name with this ending for Pebble's, so they get as far as the header and
// refuse the store as newer, not as somebody else's.
const checkpointFolder = "guests.blob"

// failedGrace is how long Close waits for the workers of a failed store: a commit may wait for a compaction that a frozen disk never completes.
const failedGrace = 5 * time.Second

// checkpointDB holds the checkpoints of a store. It is a database of its own, because Pebble stalls all writers of a database whose compactions
// are behind, and a position must not wait for that. The first checkpoint creates it.
type checkpointDB struct {
	dir     string
	options Options
	fs      vfs.FS // frozen by the first failure
	hooks   *hooks

	db       atomic.Pointer[pebble.DB] // nil until there is one
	create   func() error              // makes sure of db, once
	bytes    atomic.Uint64
	lastFile atomic.Uint64
	rejected atomic.Int64 // bytes of the last write that did not fit; see Store.DiskFull
	stuck    atomic.Bool  // a worker panicked, perhaps under a lock of Pebble

	rounds, files, reads, sweeps queue
	workers                      sync.WaitGroup
	closing                      context.Context
	beginClosing                 context.CancelFunc

	mu struct {
		sync.Mutex
		last map[string]*request // the newest request of each key that has one under way
	}
}

// openCheckpoints opens the database of checkpoints if there is one.
func (s *Store) openCheckpoints(o Options) error {
	g := &checkpointDB{dir: o.FS.PathJoin(s.dir, checkpointFolder), options: o, fs: &freezer{FS: o.FS, hooks: s.hooks}, hooks: s.hooks}
	g.rounds = queue{workers: 1, atOnce: roundRequests, work: g.commit}
	g.files = queue{workers: 2, atOnce: 1, work: g.writeFile}
	g.reads = queue{workers: 4, atOnce: 16, work: runEach}
	g.sweeps = queue{workers: 1, atOnce: 1, work: runEach}
	g.closing, g.beginClosing = context.WithCancel(context.Background())
	g.mu.last = make(map[string]*request)
	g.create = sync.OnceValue(s.createCheckpoints)
	s.guests = g
	_, err := o.FS.Stat(g.dir)
	switch {
	case err == nil:
		return g.open(s.hasCheckpoints)
	case !errors.Is(err, fs.ErrNotExist):
		return unusable(g.dir, err)
	case s.hasCheckpoints:
		return damaged(s.dir, "its folder "+checkpointFolder+" with the state of guests is missing", nil)
	default:
		return nil
	}
}

// createCheckpoints makes the database and then notes it beside the header, so that its loss is never taken for guests without state.
func (s *Store) createCheckpoints() error {
	if s.hasCheckpoints {
		return nil
	}
	if g := s.guests; g.db.Load() == nil {
		err := makeFolder(g.dir, g.fs)
		if err == nil {
			err = g.open(false)
		}
		if err != nil {
			s.hooks.failure("creation", err)
		}
	}
	return s.accept(func(r *round) error {
		s.raiseLocked(r, formatGuests)
		r.put(checkpointsKey, []byte{})
		return nil
	}).Wait(context.Background())
}

// open opens the database. One that is not known to be complete is created, or its creation finished.
func (g *checkpointDB) open(complete bool) error {
	if err := inspect(g.dir, g.options.FS, !complete); err != nil {
		return err
	}
	options := g.options.checkpointOptions(g.hooks)
	options.ErrorIfNotExists = complete
	db, err := openPebble(g.dir, options, g.hooks)
	g.db.Store(db)
	if err != nil {
		return err
	}
	sum, err := g.get(bytesKey)
	switch {
	case err != nil:
		return openError(g.dir, err)
	case len(sum) == 8:
		g.bytes.Store(binary.LittleEndian.Uint64(sum))
	case sum != nil:
		return damaged(g.dir, "the sum of its states is unreadable", nil)
	}
	if err := g.removeOrphans(); err != nil {
		return openError(g.dir, err)
	}
	return g.hooks.latch.err()
}

// get gives a copy of a value, nil if there is none.
func (g *checkpointDB) get(key []byte) ([]byte, error) {
	db := g.db.Load()
	if db == nil {
		return nil, nil
	}
	value, closer, err := db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return slices.Clone(value), closer.Close()
}

func (g *checkpointDB) entry(key []byte) (entry, error) {
	value, err := g.get(key)
	e, ok := decodeEntry(value)
	if err != nil || value != nil && !ok {
		return entry{}, g.unreadable(key, cmp.Or(err, errors.New("its entry is damaged")))
	}
	return e, nil
}

func (g *checkpointDB) read(key []byte) (Record, error) {
	e, err := g.entry(key)
	if err != nil {
		return Record{}, err
	}
	var state []byte
	switch {
	case e.inline():
		state, err = g.get(stateKey(key))
	case e.file != 0:
		state, err = g.readFile(e)
	}
	if err != nil || len(state) != int(e.size) {
		return Record{}, g.unreadable(key, cmp.Or(err, fmt.Errorf("it has %d of %d bytes", len(state), e.size)))
	}
	return Record{key, e.stamp(), state}, nil
}

func (g *checkpointDB) unreadable(key []byte, cause error) error {
	p, _ := parsePlace(key)
	return fault.New(fault.StateUnreadable, "state", p.Ref(), "a checkpoint in "+g.dir+" cannot be read", cause)
}

// drain refuses further requests and waits for those under way.
func (g *checkpointDB) drain() {
	g.mu.Lock()
	g.beginClosing()
	g.mu.Unlock()
	idle, ended := context.WithCancel(context.Background())
	go func() {
		defer ended()
		g.workers.Wait()
	}()
	select {
	case <-idle.Done():
	case <-g.hooks.latch.closed:
		if osclock.Wait(idle, failedGrace) == nil {
			g.stuck.Store(true)
		}
	}
}
