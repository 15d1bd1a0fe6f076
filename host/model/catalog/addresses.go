// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"iter"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Address is what selects an endpoint, in the forms of ast.HostName and CreateEndpoint.DecodedPath.
type Address struct{ Host, Path string }

// Addresses yields each address of each endpoint, ordered by the endpoint's name.
func (c Catalog) Addresses() iter.Seq2[Address, *ast.CreateEndpoint] {
	return func(yield func(Address, *ast.CreateEndpoint) bool) {
		for def := range c.OfKind(ident.KindEndpoint) {
			endpoint := def.(*ast.CreateEndpoint)
			vhost, ok := c.definitions.At(key{ident.KindVhost, endpoint.Vhost.Name}).(*ast.CreateVhost)
			if !ok {
				continue
			}
			for _, host := range vhost.Hosts {
				if !yield(Address{ast.HostName(host.Value), endpoint.DecodedPath()}, endpoint) {
					return
				}
			}
		}
	}
}
