// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

func parseCreateVhost(p *parser, _ ast.Ident) created {
	s := &ast.CreateVhost{}
	p.advising("name the hosts that requests are sent to, such as 'localhost' or 'in.example.com'", func() {
		p.list(func() { s.Hosts = append(s.Hosts, p.external("host")) })
	})
	if p.accept("WITH TLS") {
		s.TLS = &ast.TLSBundle{Resource: p.named(ident.KindResource), Version: p.version()}
	}
	return s
}

func parseCreateEndpoint(p *parser, _ ast.Ident) created {
	s := &ast.CreateEndpoint{}
	p.advising("an endpoint belongs to a VHOST: CREATE ENDPOINT name ON vhost PATH '/in' TYPE HTTP", func() {
		p.expect("ON")
		s.Vhost = p.named(ident.KindVhost)
		p.expect("PATH")
		s.Path = p.text()
		p.expect("TYPE")
		p.rejectUnsupported("an endpoint")
		p.expect("HTTP")
	})
	if p.accept("WITH TOKEN") {
		p.secret = true
		s.Token = new(p.text())
	}
	return s
}
