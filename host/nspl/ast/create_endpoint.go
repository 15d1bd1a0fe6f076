// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/host/kernel/ident"

// CreateVhost is `CREATE VHOST name host {, host}`.
type CreateVhost struct {
	Create
	// Hosts keep their spelling.
	Hosts []Text
}

// DefKind is KindVhost.
func (*CreateVhost) DefKind() ident.Kind { return ident.KindVhost }

// References is empty: a virtual host depends on no other object.
func (*CreateVhost) References() []Reference { return nil }

// CreateEndpoint is `CREATE ENDPOINT name ON Vhost PATH 'Path' TYPE HTTP [WITH TOKEN 'Token']`.
type CreateEndpoint struct {
	Create
	Vhost Ident
	Path  Text
	// Token is nil if requests need none.
	Token *Text
}

// DefKind is KindEndpoint.
func (*CreateEndpoint) DefKind() ident.Kind { return ident.KindEndpoint }

// References names the virtual host.
func (c *CreateEndpoint) References() []Reference {
	return []Reference{refer(ident.KindVhost, c.Vhost)}
}
