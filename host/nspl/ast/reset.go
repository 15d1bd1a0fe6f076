// SPDX-License-Identifier: Apache-2.0

package ast

// ResetWASM is `RESET WASM PROCESSOR name STATE IN DOMAIN name FOR (UNBRANCHED | ALL BRANCHES | BRANCH VALUES { bindings })` (nspl 15.7).
type ResetWASM struct {
	Node
	Name, Domain Ident
	Scope        ResetScope
	// Bindings are the key fields, with ResetBranch.
	Bindings []Binding
}

// ResetScope says which branches a RESET selects.
type ResetScope uint8

// The scopes.
const (
	ResetUnbranched ResetScope = iota
	ResetAll
	ResetBranch
)

// String is the scope as NSPL writes it.
func (s ResetScope) String() string {
	return [...]string{"UNBRANCHED", "ALL BRANCHES", "BRANCH VALUES", "?"}[s&3]
}

func (*ResetWASM) statement() {}
