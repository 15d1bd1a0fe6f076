// SPDX-License-Identifier: Apache-2.0

package state

import (
	"context"
	"errors"

	"github.com/nervix-go/nervix/host/storage/keyed"
)

// ErrNotUpgraded is returned for a group in a shard whose replicas may still run a release that would
// install its commits in parts.
var ErrNotUpgraded = errors.New("operators cannot commit together until all nodes are upgraded")

// KeyedGroup commits the deltas of several logs atomically: after any crash or failover, the state has
// all deltas of a commit or none. A group holds no resources, and its logs can join other groups later.
// It is not safe for concurrent use.
type KeyedGroup struct {
	logs    []*keyedLog
	writers []*deltaWriter
}

// NewKeyedGroup returns a group of distinct logs that were opened in one store, and for one ownership
// epoch of one shard. It fails with ErrNotUpgraded during a rolling upgrade.
//
// It waits, until ctx ends, for the replicas to have state for each log, if only an empty one. Otherwise
// an unconfirmed commit could create an ID that later owners do not know, and a recovery that compares
// copies by ID could bring back that part of the commit alone.
func NewKeyedGroup(ctx context.Context, logs ...keyed.Log) (*KeyedGroup, error) {
	g, members := new(KeyedGroup), make(map[*keyedLog]bool)
	for _, log := range logs {
		l, ok := log.(*keyedLog)
		if !ok || members[l] {
			return nil, misuse("a group with a repeated log, or one that no store has opened")
		}
		members[l] = true
		g.logs, g.writers = append(g.logs, l), append(g.writers, l.deltas)
		if first := g.logs[0]; l.d != first.d || l.replicator != first.replicator {
			return nil, misuse("a group with the logs of several shards")
		}
	}
	if len(logs) == 0 || g.logs[0].replicator == nil {
		return g, nil
	}
	if !g.logs[0].replicator.Shard().Numbered {
		return nil, ErrNotUpgraded
	}
	if err := g.replicateState(ctx); err != nil {
		return nil, err
	}
	return g, nil
}

// replicateState commits an empty delta for each log whose state the replicas may lack, and waits for
// that until ctx ends.
func (g *KeyedGroup) replicateState(ctx context.Context) error {
	var deltas []deltaWrite
	for _, l := range g.logs {
		if !l.replicated {
			deltas = append(deltas, deltaWrite{stream: l.st, delta: keyed.EmptyDelta()})
		}
	}
	if len(deltas) == 0 {
		return nil
	}
	result := make(chan error, 1)
	g.submit(deltas, nil, func(err error) { result <- err })
	select {
	case err := <-result:
		for _, l := range g.logs {
			l.replicated = l.replicated || err == nil
		}
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Commit calls appendDeltas, and stores all deltas that it appends to the group's logs in one commit.
// appendDeltas may use other goroutines, but must wait for them. If it returns an error, nothing is
// stored. It must do so if it cannot append one of the deltas, as when keyed.Tables.Err is set.
//
// Commit does not block, and reports whether there was a delta or an error. If so, it calls the callbacks
// of the deltas and then done, all with the same outcome and as keyed.Log.Append does. After a failure,
// none of the logs stores another delta, even one that had no part in the commit.
func (g *KeyedGroup) Commit(appendDeltas func() error, done func(error)) bool {
	for _, l := range g.logs {
		l.collecting = true
	}
	abort := appendDeltas()
	var deltas []deltaWrite
	var callbacks []func(error)
	for _, l := range g.logs {
		for _, c := range l.collected {
			deltas = append(deltas, deltaWrite{stream: l.st, delta: c.delta, log: l})
			callbacks = append(callbacks, c.done)
		}
		l.collecting, l.collected = false, nil
	}
	switch {
	case abort == nil && len(deltas) == 0:
		return false
	case len(g.logs) == 0:
		done(abort)
		return true
	}
	g.submit(deltas, abort, func(err error) {
		for _, callback := range callbacks {
			callback(err)
		}
		done(err)
	})
	return true
}

// submit queues deltas as one request of all the logs. The request fails with abort, if that is not nil.
func (g *KeyedGroup) submit(deltas []deltaWrite, abort error, done func(error)) {
	first := g.logs[0]
	r := &commitRequest{deltas: deltas, writers: g.writers, replicator: first.replicator, done: done}
	for i := range deltas {
		r.bytes += len(deltas[i].delta)
	}
	first.d.submit(r, func() error {
		err := abort
		for i := 0; err == nil && i < len(g.logs); i++ {
			err = g.logs[i].checkWriter()
		}
		return err
	})
}
