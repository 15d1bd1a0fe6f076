// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/storage/state"
)

// Import is Put for a checkpoint from a backup. It also replaces the same or a later revision, so that
// an interrupted restore can be repeated.
func (p *Primary) Import(key operator.StateKey, c operator.Checkpoint, done func(error)) {
	if w := (&Write{p: p, record: state.NewRecord(key, p.epoch, c), done: done}); p.admit(w) {
		p.store.CopyRecord(w.record, w.stored)
	}
}

// Epoch returns the ownership epoch, which a state.KeyedImport must be stamped with.
func (p *Primary) Epoch() uint64 { return p.epoch }

// ImportKeyed calls commit, which must replace keyed state of the shard in the local store, and then sends
// the replicas a snapshot of it. It blocks only in commit. Later writes of the shard wait for the snapshot.
func (p *Primary) ImportKeyed(commit func() error, done func(error)) {
	if w := (&Write{p: p, imported: true, done: done}); p.admit(w) {
		w.stored(commit())
	}
}
