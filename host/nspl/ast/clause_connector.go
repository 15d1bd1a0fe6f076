// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Connection is `PLUGIN client OPTIONS map MODE mode`, with which sources and sinks begin (nspl 14.6).
type Connection struct {
	Node
	// Form is the short form in which it was written, and so the type that its client needs; empty for PLUGIN.
	Form    ClientType
	Client  Ident
	Options Map
	Mode    descriptor.Mode
}

// Source is the body of the FROM clause of an ingestor. It ends with ON QUIESCE SUSPEND.
type Source struct {
	Connection
	// MaxParallel bounds the deliveries read beyond the durable position. Only ACK PARALLEL has it, and may have a BatchTimeout.
	MaxParallel  Uint
	BatchTimeout *Duration
	// Ack is zero under NO_ACK.
	Ack AckTail
}

// Sink is the body of the TO clause of an emitter.
type Sink struct {
	Connection
	Retry  Retry
	Encode Ident
}

// ConnectionOf gives that of an ingestor or emitter, else nil, and says whether it is a sink's.
func ConnectionOf(s Statement) (c *Connection, sink bool) {
	switch one := s.(type) {
	case *CreateIngestor:
		return &one.Source.Connection, false
	case *CreateEmitter:
		return &one.Sink.Connection, true
	}
	return nil, false
}

// FileOf is the file, below the root of its client, that a statement reads or writes with a connector; nil if it names none.
func FileOf(s Statement, d *descriptor.Descriptor) *Literal {
	c, sink := ConnectionOf(s)
	if side, _ := d.Side(sink); c == nil || !side.File {
		return nil
	}
	return c.Options.Find(descriptor.Path)
}

const hiddenPrefix = "<secret of "

// WithoutSecrets is a copy with a placeholder for the value of each secret option. That names the owner, so that the targets of two owners
// do not look the same.
func (m Map) WithoutSecrets(owner ident.Name, known []descriptor.Option) Map {
	m.Entries = slices.Clone(m.Entries)
	for i, e := range m.Entries {
		if o := descriptor.Find(known, e.Key.Value); o != nil && o.Secret {
			m.Entries[i].Value = &Literal{Kind: LiteralString, Text: hiddenPrefix + string(owner) + ">"}
		}
	}
	return m
}

// Hidden says that the value is a placeholder of WithoutSecrets.
func (e MapEntry) Hidden() bool { return strings.HasPrefix(e.Value.Text, hiddenPrefix) }
