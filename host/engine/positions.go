// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/state"
)

// positions is the durable position of one ingestor in the node's store.
type positions struct {
	store    *state.Store
	key      state.PositionKey
	sequence uint64
	x        *execution
}

func (x *execution) newPositions(ingestor ident.Ref, epoch state.Epoch) *positions {
	return &positions{store: x.engine.config.Store, x: x, key: state.PositionKey{Domain: ingestor.Domain, Ingestor: ingestor.Name, Epoch: epoch}}
}

// positionEpoch is the committed life of an ingestor's positions: it begins when the ingestor is created and anew with START AT NOW. It does not
// depend on what this process saw, so a position outlives no DROP, also when the process died before it could delete it.
func positionEpoch(d *registry.Domain, ingestor ident.Name) state.Epoch {
	epoch := d.PositionEpoch
	if def := d.Definitions.At(registry.Key{Kind: ident.KindIngestor, Name: ingestor}); def != nil {
		epoch = max(epoch, uint64(def.Created))
	}
	return state.Epoch(epoch)
}

// AtNoPartition says that an ingestor of a running domain has a position in no partition, so that a node which finds none forgets nothing. Only
// a node with all state of the domain can know that.
func (e *Engine) AtNoPartition(d *registry.Domain, ingestor ident.Name) bool {
	if d.Status != registry.Running || !slices.Contains(d.Holders(), e.config.Node) {
		return false
	}
	stored, err := e.config.Store.GetPartitions(state.PositionKey{Domain: d.Name, Ingestor: ingestor, Epoch: positionEpoch(d, ingestor)})
	return err == nil && !slices.ContainsFunc(stored, func(p state.Partition) bool { return p.Name != "" }) // one without a name is a note of the source
}

// Load implements ingestor.Positions.
func (p *positions) Load() (identity, position []byte, err error) {
	stored, found, err := p.store.GetPosition(p.key)
	if err != nil || !found {
		return nil, nil, err
	}
	p.sequence = stored.Sequence
	return stored.Identity, stored.Bytes, nil
}

// Save implements ingestor.Positions. The ingestor has one write under way at a time.
func (p *positions) Save(identity, position []byte, durable func(error)) {
	if p.x.failed() != nil {
		return // never durable, so the source is told nothing either
	}
	p.sequence++
	p.x.save(state.Selection{Positions: []state.PositionKey{p.key}}, func() state.Ticket {
		return p.store.PutPosition(p.key, state.Position{Sequence: p.sequence, Identity: identity, Bytes: position})
	}, durable)
}

// positionNumbers reads the numbers of a position: consecutive little-endian int64 values. What follows them is not shown.
func positionNumbers(position []byte, fields []string) []uint64 {
	if len(position) < 8*len(fields) {
		return nil
	}
	out := make([]uint64, len(fields))
	for i := range out {
		out[i] = binary.LittleEndian.Uint64(position[8*i:])
	}
	return out
}
