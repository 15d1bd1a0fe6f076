// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// CreateVhost is `CREATE VHOST name host {, host} [WITH TLS resource VERSION ..]`.
type CreateVhost struct {
	Create
	// Hosts keep their spelling.
	Hosts []Text
	// TLS is nil if the hosts are served without TLS.
	TLS *TLSBundle
}

// TLSBundle is the version of a resource that holds a certificate and its key.
type TLSBundle struct {
	Resource Ident
	Version  Version
}

// HostName returns the form in which the hosts of a VHOST and of a request are compared: in lower
// case, without port, brackets and trailing dot.
func HostName(host string) string {
	if address, err := netip.ParseAddr(host); err == nil {
		return address.String()
	}
	if i := strings.LastIndexByte(host, ':'); i >= 0 {
		if _, err := strconv.ParseUint(host[i+1:], 10, 16); err == nil {
			host = host[:i]
		}
	}
	if address, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")); err == nil {
		return address.String()
	}
	return strings.TrimSuffix(strings.ToLower(host), ".")
}

// DefKind is KindVhost.
func (*CreateVhost) DefKind() ident.Kind { return ident.KindVhost }

// References names the resource of WITH TLS.
func (c *CreateVhost) References() []Reference {
	if c.TLS == nil {
		return nil
	}
	return []Reference{refer(ident.KindResource, c.TLS.Resource)}
}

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

// DecodedPath returns the path without percent-encoding, the form in which paths are compared.
func (c *CreateEndpoint) DecodedPath() string {
	if path, err := url.PathUnescape(c.Path.Value); err == nil {
		return path
	}
	return c.Path.Value
}

// WithoutToken returns a copy with a placeholder for the token, if there is one.
func (c *CreateEndpoint) WithoutToken() *CreateEndpoint {
	hidden := *c
	if c.Token != nil {
		hidden.Token = &Text{Value: placeholder(c.DefName())}
	}
	return &hidden
}

// TokenHidden reports whether the token is the placeholder of WithoutToken.
func (c *CreateEndpoint) TokenHidden() bool {
	return c.Token != nil && strings.HasPrefix(c.Token.Value, hiddenPrefix)
}

// traits requires ADMIN for a token that may refer to a secret. Otherwise a user with WRITE could
// test guesses of any secret against an endpoint of their own.
func (c *CreateEndpoint) traits(t *Traits) {
	if c.Token != nil && strings.Contains(c.Token.Value, "{{") {
		t.Right = admin
	}
}
