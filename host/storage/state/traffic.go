// SPDX-License-Identifier: Apache-2.0

package state

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Edge identifies one input or route of an operator.
type Edge struct {
	// Kind and Node identify the operator. Relay is the other end of the edge.
	Kind, Node, Relay ident.Name
	// Created is the revision that created the operator.
	Created uint64
	// Out is true for a route. Index numbers inputs and routes separately, from 0.
	Out   bool
	Index uint32
}

// Rates holds messages per second: in the last interval, and averaged over 1 and 15 minutes.
type Rates struct {
	Measured             bool
	Now, Over1m, Over15m float64
}

// Traffic holds the message count of an edge and its last rates in wall time and domain time.
type Traffic struct {
	Edge         Edge
	Total        uint64
	Wall, Domain Rates
}

// trafficNumbers is the stored form of what follows the names of an edge.
type trafficNumbers struct {
	Created      uint64
	Out          bool
	Index        uint32
	Total        uint64
	Wall, Domain Rates
}

// PutTraffic replaces the traffic of a shard. It copies the slice.
func (s *Store) PutTraffic(shard ident.ShardID, all []Traffic) Ticket {
	value, err := encodeTraffic(all)
	if err == nil {
		err = checkName(shard.Domain)
	}
	if err != nil {
		return Ticket{rejected: err}
	}
	return s.accept(func(r *round) error {
		s.raiseFormatLocked(r, formatFor(shard, formatCheckpoints))
		s.mu.traffic[shard] = slices.Clone(all)
		r.put(shardKey(spaceTraffic, shard), value)
		return nil
	})
}

// GetTraffic returns a copy of the newest accepted traffic of a shard.
func (s *Store) GetTraffic(shard ident.ShardID) []Traffic {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.mu.traffic[shard])
}

func (s *Store) deleteTrafficLocked(r *round, shard ident.ShardID) {
	delete(s.mu.traffic, shard)
	r.put(shardKey(spaceTraffic, shard), nil)
}

func encodeTraffic(all []Traffic) (b []byte, err error) {
	for _, t := range all {
		e := t.Edge
		for _, name := range [...]ident.Name{e.Kind, e.Node, e.Relay} {
			if err := checkName(name); err != nil {
				return nil, err
			}
			b = appendName(b, name)
		}
		b = trafficNumbers{e.Created, e.Out, e.Index, t.Total, t.Wall, t.Domain}.appendTo(b)
	}
	return b, nil
}

// appendTo appends the fields as binary.Append would. That uses reflection, and is too slow for the
// thousands of edges that each restore point encodes.
func (n trafficNumbers) appendTo(b []byte) []byte {
	appendFlag := func(b []byte, set bool) []byte {
		if set {
			return append(b, 1)
		}
		return append(b, 0)
	}
	b = binary.LittleEndian.AppendUint64(b, n.Created)
	b = appendFlag(b, n.Out)
	b = binary.LittleEndian.AppendUint32(b, n.Index)
	b = binary.LittleEndian.AppendUint64(b, n.Total)
	for _, r := range [...]Rates{n.Wall, n.Domain} {
		b = appendFlag(b, r.Measured)
		for _, rate := range [...]float64{r.Now, r.Over1m, r.Over15m} {
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(rate))
		}
	}
	return b
}

func decodeTraffic(b []byte) (all []Traffic, ok bool) {
	for len(b) > 0 {
		var e Edge
		var n trafficNumbers
		b, ok = cutNames(b, &e.Kind, &e.Node, &e.Relay)
		used, err := binary.Decode(b, binary.LittleEndian, &n)
		if !ok || err != nil {
			return nil, false
		}
		e.Created, e.Out, e.Index = n.Created, n.Out, n.Index
		all, b = append(all, Traffic{e, n.Total, n.Wall, n.Domain}), b[used:]
	}
	return all, true
}
