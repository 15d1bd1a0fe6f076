// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Endpoint is a valid HTTP endpoint together with its virtual host.
type Endpoint struct {
	Ref        ident.Ref
	Definition *ast.CreateEndpoint
	Vhost      *ast.CreateVhost
}

// Endpoint finds an endpoint.
func (g *Graph) Endpoint(name ident.Name) *Endpoint {
	return find(g.Endpoints, name, func(e *Endpoint) ident.Name { return e.Ref.Name })
}

// withoutBundleVersion returns def without the version of its TLS bundle, if it is a VHOST that has
// one. Listeners switch certificates on their own, so the version does not concern any operator.
func withoutBundleVersion(def ast.Definition) ast.Definition {
	vhost, ok := def.(*ast.CreateVhost)
	if !ok || vhost.TLS == nil {
		return def
	}
	bare := *vhost
	bare.TLS = &ast.TLSBundle{Resource: vhost.TLS.Resource}
	return &bare
}
