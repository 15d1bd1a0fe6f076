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

// CreateClient is `CREATE CLIENT name TYPE (FILE | PLUGIN 'kind') CONFIG map`.
type CreateClient struct {
	Create
	Type   ClientType
	Config Map
	// Descriptor is no part of the text: it is what the connector said of itself when the client was created. Nil while that is unknown.
	Descriptor *descriptor.Descriptor
}

// Terms is the descriptor that the client and its users are validated by; nil if none is known, or c is nil.
func (c *CreateClient) Terms() *descriptor.Descriptor {
	if c == nil {
		return nil
	}
	return cmp.Or(c.Descriptor, c.Type.Short().Descriptor)
}

// DefKind is KindClient.
func (*CreateClient) DefKind() ident.Kind { return ident.KindClient }

// References is empty: a client depends on no other object.
func (*CreateClient) References() []Reference { return nil }
