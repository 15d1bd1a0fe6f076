// SPDX-License-Identifier: Apache-2.0

package ast

import "slices"

// Rebind is `REBIND RESOURCE name TO VERSION (n | LATEST) [FOR WASM PROCESSOR name {, WASM PROCESSOR name}]`.
type Rebind struct {
	Node
	Resource Ident
	Version  Version
	// For are the WASM processors, each once; nil selects all that use the resource.
	For []Ident
}

// Selects reports whether a processor is one of the usages that the statement binds.
func (r *Rebind) Selects(p *CreateWASM) bool {
	named := func(i Ident) bool { return i.Name == p.Name.Name }
	return p.Resource.Name == r.Resource.Name && (r.For == nil || slices.ContainsFunc(r.For, named))
}

func (*Rebind) statement() {}
