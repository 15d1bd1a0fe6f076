// SPDX-License-Identifier: Apache-2.0

package state

import (
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Edge names one input or route of a runtime node.
type Edge struct {
	// Kind is the word for the kind of the node, Relay the relay at the other end.
	Kind, Node, Relay ident.Name
	// Created is the committed index at which the node was created.
	Created uint64
	// Out tells a route from an input; Index counts either from 0.
	Out   bool
	Index uint32
}

// Rates are messages a second: in the last interval, and averaged over one and fifteen minutes.
type Rates struct {
	Measured             bool
	Now, Over1m, Over15m float64
}

// Traffic is what has passed an edge, with its last rates in physical and in domain time.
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

const trafficVersion = 1

func trafficKey(d ident.Domain) []byte {
	return appendName([]byte{byte(spaceTraffic), trafficVersion}, d)
}

// PutTraffic replaces what is kept of the edges of a domain. The slice is copied. It does not wait for the disk.
func (s *Store) PutTraffic(shard ident.ShardID, all []Traffic) Ticket {
	value, err := encodeTraffic(all)
	if err == nil {
		err = checkName(shard.Domain)
	}
	if err != nil {
		return Ticket{refused: err}
	}
	key := trafficKey(shard.Domain)
	return s.accept(func(r *round) error {
		s.raiseLocked(r, formatGuests)
		s.mu.traffic[string(key)] = slices.Clone(all)
		r.put(key, value)
		return nil
	})
}

// GetTraffic gives a copy of the newest accepted traffic of a domain.
func (s *Store) GetTraffic(shard ident.ShardID) []Traffic {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.mu.traffic[string(trafficKey(shard.Domain))])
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
		if b, err = binary.Append(b, binary.LittleEndian, trafficNumbers{e.Created, e.Out, e.Index, t.Total, t.Wall, t.Domain}); err != nil {
			return nil, err
		}
	}
	return b, nil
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
