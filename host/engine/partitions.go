// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"github.com/nervix-go/nervix/host/describe"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/node/connector"
	"github.com/nervix-go/nervix/host/node/ingestor"
	"github.com/nervix-go/nervix/host/state"
)

// LoadPartitions implements ingestor.Positions.
func (p *positions) LoadPartitions() (all []connector.Partition, err error) {
	stored, err := p.store.GetPartitions(p.key)
	for _, s := range stored {
		all = append(all, connector.Partition{Number: uint32(s.Instance), Name: s.Name, Identity: s.Identity, Position: s.Bytes})
	}
	return all, err
}

// SavePartitions implements ingestor.Positions.
func (p *positions) SavePartitions(changed []connector.Partition, retired []uint32, durable func(error)) {
	if p.x.failed() != nil {
		return // as in Save
	}
	put, deleted := make([]state.Partition, len(changed)), make([]state.Instance, len(retired))
	var touched state.Selection
	instance := func(number uint32) state.Instance {
		key := p.key
		key.Instance = state.Instance(number)
		touched.Positions = append(touched.Positions, key)
		return key.Instance
	}
	for i, c := range changed {
		put[i] = state.Partition{Instance: instance(c.Number), Name: c.Name, Identity: c.Identity, Bytes: c.Position}
	}
	for i, number := range retired {
		deleted[i] = instance(number)
	}
	p.x.save(touched, func() state.Ticket { return p.store.PutPartitions(p.key, put, deleted) }, durable)
}

// files adds what a running ingestor knows of each file of its source. blockedAt is the position of the delivery that blocks it, if one does.
func (in inspection) files(plan *model.Ingestor, blockedAt []byte, seen *describe.IngestorObservation) {
	i := running[*ingestor.Ingestor](in.x, plan.Ref)
	seen.Unread = i.Unread()
	all, ok := i.Partitions()
	if !ok {
		return
	}
	seen.Position, seen.Files = nil, make([]describe.File, len(all))
	for n, p := range all {
		if len(p.Position) == 0 {
			p.Position = make([]byte, connector.MaxPositionBytes) // before the first row every number is 0
		}
		seen.Files[n] = describe.File{Path: p.Name, Position: in.e.position(p.Position, plan.Source.Kind)}
	}
	if n := len(all) - 1; n >= 0 && all[n].Name == plan.Source.Options["path"] {
		seen.Position = seen.Files[n].Position // a literal path has one current file
	}
	if seen.Blocked != nil {
		seen.Blocked.Path = i.PartitionName(blockedAt)
	}
}
