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
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
)

// checkpointDir is a subdirectory of the store. Readers of format 1 accept the suffix as Pebble's,
// so they reach the header and reject the store as newer rather than foreign.
const checkpointDir = "guests.blob"

// failedCloseTimeout bounds the wait for the workers of a failed store. A commit may be waiting for
// a compaction that can no longer finish.
const failedCloseTimeout = 5 * time.Second

// checkpointDB holds the checkpoints of a store, and is created by the first one. It is a separate
// database because Pebble stalls all writers when compactions fall behind, and positions must not
// wait for that.
type checkpointDB struct {
	dir     string
	options Options
	fs      vfs.FS // frozen by the first failure
	hooks   *hooks

	db       handle       // of a pebble.DB, once there is one
	create   func() error // creates db if necessary
	bytes    atomic.Uint64
	lastFile atomic.Uint64
	rejected atomic.Int64 // bytes of the last write that did not fit; see Store.DiskFull
	stuck    atomic.Bool  // a worker panicked, perhaps under a lock of Pebble

	pins        pins
	packs       packSet
	enablePacks func() error // raises the store format before the first pack
	reclaiming  atomic.Bool

	rounds, files, reads, sweeps queue
	workers                      sync.WaitGroup
	closing                      context.Context
	beginClosing                 context.CancelFunc

	mu struct {
		sync.Mutex
		last map[string]*request // the tail of each key's chain of requests
	}
}

// openCheckpoints opens the database of checkpoints if there is one.
func (s *Store) openCheckpoints(o Options) error {
	d := &checkpointDB{
		dir: o.FS.PathJoin(s.dir, checkpointDir), options: o, fs: &freezer{FS: o.FS, hooks: s.hooks}, hooks: s.hooks,
	}
	d.rounds = queue{workers: 1, batchSize: roundRequests, work: d.commit}
	d.files = queue{workers: 2, batchSize: 1, work: d.writeFile}
	d.reads = queue{workers: 4, batchSize: 16, work: runEach}
	d.sweeps = queue{workers: 1, batchSize: 1, work: runEach}
	d.closing, d.beginClosing = context.WithCancel(context.Background())
	d.mu.last = make(map[string]*request)
	d.create = commitOnce(s.createCheckpoints)
	d.packs.used = make(map[uint64]*pack)
	d.enablePacks = commitOnce(func() error { return s.raiseFormat(formatPacks) })
	s.checkpoints = d
	_, err := o.FS.Stat(d.dir)
	switch {
	case err == nil:
		return d.open(s.hasCheckpoints)
	case !errors.Is(err, fs.ErrNotExist):
		return unusable(d.dir, err)
	case s.hasCheckpoints:
		return damaged(s.dir, "its checkpoint directory "+checkpointDir+" is missing", nil)
	default:
		return nil
	}
}

// createCheckpoints creates the database and then records that in the position database, so that a
// lost directory is never mistaken for empty state.
func (s *Store) createCheckpoints() error {
	if s.hasCheckpoints {
		return nil
	}
	if d := s.checkpoints; dbIn(&d.db) == nil {
		err := makeDir(d.dir, d.fs)
		if err == nil {
			err = d.open(false)
		}
		if err != nil {
			s.hooks.failure("creation", err)
		}
	}
	return s.accept(func(r *round) error {
		s.raiseFormatLocked(r, formatCheckpoints)
		r.put(checkpointsKey, []byte{})
		return nil
	}).Wait(context.Background())
}

// open opens the database. Unless it is known to be complete, open creates it or finishes doing so.
func (d *checkpointDB) open(complete bool) error {
	if err := inspect(d.dir, d.options.FS, !complete); err != nil {
		return err
	}
	options := checkpointOptions(d.options, d.hooks)
	options.ErrorIfNotExists = complete
	db, err := openPebble(d.dir, options, d.hooks)
	d.db.set(db)
	if err != nil {
		return err
	}
	sum, err := d.get(bytesKey)
	switch {
	case err != nil:
		return openError(d.dir, err)
	case len(sum) == 8:
		d.bytes.Store(binary.LittleEndian.Uint64(sum))
	case sum != nil:
		return damaged(d.dir, "the sum of its states is unreadable", nil)
	}
	if err := d.removeOrphans(); err != nil {
		return openError(d.dir, err)
	}
	return d.hooks.latch.err()
}

// get returns a copy of a value, or nil if the key does not exist.
func (d *checkpointDB) get(key []byte) ([]byte, error) {
	db := dbIn(&d.db)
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

func (d *checkpointDB) entry(key []byte) (entry, error) {
	value, err := d.get(key)
	e, ok := decodeEntry(value)
	if err != nil || value != nil && !ok {
		return entry{}, d.unreadable(key, cmp.Or(err, errors.New("its entry is damaged")))
	}
	return e, nil
}

func (d *checkpointDB) read(key []byte) (Record, error) {
	e, err := d.entry(key)
	if err != nil {
		return Record{}, err
	}
	var state []byte
	switch {
	case e.inline():
		state, err = d.get(valueKey(key))
	case e.file != 0 || e.pack.file != 0:
		state, err = d.readFile(e)
	}
	if err != nil || len(state) != int(e.size) {
		return Record{}, d.unreadable(key, cmp.Or(err, fmt.Errorf("it has %d of %d bytes", len(state), e.size)))
	}
	return Record{key, e.stamp(), state}, nil
}

func (d *checkpointDB) unreadable(key []byte, cause error) error {
	p, _ := parseEntryKey(key)
	err := fault.New(fault.StateUnreadable, "state", p.Ref(), "a checkpoint in "+d.dir+" cannot be read", cause)
	if d.options.Scrub && IsCorrupt(err) {
		d.hooks.failure("a read", damaged(d.dir, "a checkpoint of "+p.Ref().String()+" is corrupt", cause))
	}
	return err
}

// IsCorrupt reports whether a read failed because the checkpoint is damaged or missing. Only then may
// the caller give it up. A read that lacked resources or permission is `state.unreadable` too, but
// says nothing about the data and must be retried.
func IsCorrupt(err error) bool {
	// Temporary covers timeouts and running out of file descriptors.
	errno, _ := errors.AsType[syscall.Errno](err)
	retry := errno.Temporary() || errno == syscall.ENOMEM || errors.Is(err, fs.ErrPermission)
	return fault.Has(err, fault.StateUnreadable) && !retry
}

// drain rejects new requests and waits for those in flight.
func (d *checkpointDB) drain() {
	d.mu.Lock()
	d.beginClosing()
	d.mu.Unlock()
	if !d.hooks.awaitWorkers(&d.workers) {
		d.stuck.Store(true)
	}
}

// awaitWorkers waits for the workers of a database, and reports whether they have ended. It gives up
// only if the store has failed.
func (h *hooks) awaitWorkers(workers *sync.WaitGroup) bool {
	idle, ended := context.WithCancel(context.Background())
	go func() {
		defer ended()
		workers.Wait()
	}()
	select {
	case <-idle.Done():
		return true
	case <-h.latch.closed:
		return osclock.Wait(idle, failedCloseTimeout) != nil
	}
}
