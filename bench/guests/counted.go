// SPDX-License-Identifier: Apache-2.0

package guests

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Counted counts what passes between a node and its guests. It belongs to one lane.
type Counted struct {
	protocol.Modules
	Counts
}

// Counts are what passed.
type Counts struct {
	// Messages is the number of messages sent to guests. Each asked the guest for a buffer.
	Messages int
	// Largest is the size of the largest message; Grew counts the growths of linear memory, of which SizeGrew could be foreseen: the message was the largest
	// so far.
	Largest, Grew, SizeGrew int
	// Memory is the linear memory of the instance that answered last.
	Memory uint64
}

// Acquire implements protocol.Modules.
func (c *Counted) Acquire(ctx context.Context, pin protocol.Pin) (protocol.Module, error) {
	m, err := c.Modules.Acquire(ctx, pin)
	if err != nil {
		return nil, err
	}
	return countedModule{m, c}, nil
}

type countedModule struct {
	protocol.Module
	c *Counted
}

// Instantiate implements protocol.Module.
func (m countedModule) Instantiate(l protocol.Limits, now vtime.Logical) (protocol.Guest, error) {
	g, err := m.Module.Instantiate(l, now)
	if err != nil {
		return nil, err
	}
	return &countedGuest{Guest: g, c: m.c}, nil
}

type countedGuest struct {
	protocol.Guest
	c       *Counted
	memory  uint64
	largest int
}

func (g *countedGuest) note(a protocol.Answer) {
	g.c.Memory = a.Memory
	if g.memory != 0 && a.Memory > g.memory {
		g.c.Grew++
	}
	g.memory = a.Memory
}

// Send implements protocol.Guest.
func (g *countedGuest) Send(m protocol.Message) (protocol.Answer, error) {
	size := m.Size()
	g.c.Messages++
	g.c.Largest = max(g.c.Largest, size)
	if size > g.largest {
		g.largest = size
		g.c.SizeGrew++
	}
	a, err := g.Guest.Send(m)
	g.note(a)
	return a, err
}

// ReadEmit implements protocol.Guest.
func (g *countedGuest) ReadEmit() (protocol.Answer, error) {
	a, err := g.Guest.ReadEmit()
	g.note(a)
	return a, err
}

// Dump implements protocol.Guest.
func (g *countedGuest) Dump() (protocol.Answer, error) {
	a, err := g.Guest.Dump()
	g.note(a)
	return a, err
}
