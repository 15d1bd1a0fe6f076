// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/planner"
)

// checkAddresses rejects an endpoint whose host and path belong to an endpoint of another domain,
// running or not. The error is reported at the endpoint or, if only that changed, at its VHOST.
func (v *Validator) checkAddresses(s planner.Step) planner.Findings {
	own := s.After.Catalog
	operations := map[ident.Ref]int{}
	for operation, def := range s.Definitions {
		if kind := def.DefKind(); kind == ident.KindVhost || kind == ident.KindEndpoint {
			operations[own.Ref(def)] = operation
		}
	}
	if len(operations) == 0 {
		return nil
	}
	taken := map[catalog.Address]ident.Ref{}
	for _, other := range v.others(s) {
		for address, def := range other.Addresses() {
			taken[address] = other.Ref(def)
		}
	}
	for address, def := range own.Addresses() {
		other, clash := taken[address]
		if !clash {
			continue
		}
		d := addressTaken(def, address, other)
		operation, changed := operations[own.Ref(def)]
		if !changed {
			if operation, changed = operations[ident.Ref{Domain: own.Domain, Kind: ident.KindVhost, Name: def.Vhost.Name}]; !changed {
				continue
			}
			d.Span = s.Statements[operation-s.First].(ast.Definition).Head().Name.Span
		}
		return planner.Findings{{Operation: operation, Diagnostic: d}}
	}
	return nil
}

// firstAddressConflict returns an error for the first endpoint whose address is taken in an earlier
// domain.
func firstAddressConflict(domains []catalog.Catalog) fault.Diagnostics {
	taken := map[catalog.Address]ident.Ref{}
	for _, c := range domains {
		for address, def := range c.Addresses() {
			if other, clash := taken[address]; clash {
				return fault.Diagnostics{addressTaken(def, address, other)}
			}
			taken[address] = c.Ref(def)
		}
	}
	return nil
}

func addressTaken(def *ast.CreateEndpoint, address catalog.Address, other ident.Ref) fault.Diagnostic {
	return model.AddressTaken(def, address, other, "ENDPOINT "+string(other.Name)+" of domain "+string(other.Domain))
}
