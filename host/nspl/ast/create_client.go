// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"cmp"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// ClientType is the kind of the connector of a client, upper-case.
type ClientType string

// Kind is the type as connectors spell it.
func (t ClientType) Kind() string { return strings.ToLower(string(t)) }

// CreateClient is `CREATE CLIENT name TYPE (type | PLUGIN 'kind') [POOL SIZE ..] CONFIG map`.
type CreateClient struct {
	Create
	Type ClientType
	// Plugin marks TYPE PLUGIN 'kind' for the kind of a bundled network connector. Such a client may
	// predate that connector and mean another, so nothing is assumed about it.
	Plugin bool
	// Pool is nil if POOL SIZE was omitted.
	Pool   *Pool
	Config Map
	// Descriptor is not part of the text. It is the connector's descriptor at the time the client was
	// created, or nil while that is unknown.
	Descriptor *descriptor.Descriptor
}

// Pool is `POOL SIZE MIN Min MAX Max`, in connections.
type Pool struct {
	Node
	Min, Max Uint
}

// Terms returns the descriptor that validates the client and its users. It returns nil if none is
// known or c is nil.
func (c *CreateClient) Terms() *descriptor.Descriptor {
	switch {
	case c == nil:
		return nil
	case c.Plugin:
		return c.Descriptor
	}
	return cmp.Or(c.Descriptor, c.Type.Short().Descriptor)
}

// IsBundled reports whether the client is written in the short form of a bundled connector.
func (c *CreateClient) IsBundled() bool { return !c.Plugin && c.Type.Short().Descriptor != nil }

// Rules returns the rules for the client and its users. A client of a bundled kind has those of this
// version, unless its connector brought its own. c may be nil.
func (c *CreateClient) Rules() descriptor.Rules {
	d := c.Terms()
	if d == nil {
		return descriptor.Rules{}
	}
	if d.Rules != nil && !d.Builtin {
		return *d.Rules
	}
	if builtin := c.Type.Short().Descriptor; builtin != nil && builtin.Rules != nil && !c.Plugin {
		return *builtin.Rules
	}
	return descriptor.Rules{}
}

// Traits returns the traits of the client's connector, or else of the bundled one of its kind. c may be nil.
func (c *CreateClient) Traits() descriptor.Traits {
	if c == nil {
		return descriptor.Traits{}
	}
	var traits descriptor.Traits
	builtin := c.Type.Traits()
	if d := c.Terms(); d != nil {
		traits = *cmp.Or(d.Traits, &builtin)
	}
	// A replacement of a bundled connector keeps the types of values that it has always got.
	if c.Plugin && (c.Descriptor == nil || c.Descriptor.Traits == nil || c.Descriptor.Builtin) {
		traits.Dates, traits.NestedValues = false, false
	} else if !c.Plugin {
		traits.NestedValues = traits.NestedValues || builtin.NestedValues
	}
	// A replacement of a bundled connector must not turn deletes into inserts by omitting this trait.
	if traits.Changes == "" {
		traits.Changes = builtin.Changes
		traits.SystemName = builtin.SystemName
	}
	return traits
}

// DeclaredTraits returns the traits that an outside connector has declared itself. Unlike Traits, it has none
// of a bundled connector. c may be nil.
func (c *CreateClient) DeclaredTraits() descriptor.Traits {
	if c == nil || c.Descriptor == nil || c.Descriptor.Builtin || c.Descriptor.Traits == nil {
		return descriptor.Traits{}
	}
	return *c.Descriptor.Traits
}

// ParquetTerms returns the descriptor of the connector that serves the client for PARQUET, or nil if there is
// none. The columns of its sink are those of the codec, so it takes no VALUES.
func (c *CreateClient) ParquetTerms() *descriptor.Descriptor {
	var d *descriptor.Descriptor
	if c.DeclaredTraits().Parquet {
		d = new(*c.Descriptor)
	} else if !c.Plugin {
		d = c.Type.Parquet()
	}
	if d != nil && d.Sink != nil {
		d.Sink = new(*d.Sink)
		d.Sink.AnyValues = false
	}
	return d
}

// DefKind is KindClient.
func (*CreateClient) DefKind() ident.Kind { return ident.KindClient }

// References is empty: a client depends on no other object.
func (*CreateClient) References() []Reference { return nil }
