// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Resets replaces state lifetimes: a branch gives up its saved state and begins with a fresh guest.
type Resets interface {
	// Request asks for a new lifetime of the state at p, because its guest asked, or refused that state at stage verdict.
	// If it gives pending, done is called once, later and from any
	// goroutine; nil means that the new lifetime is durable. The branch keeps its lifetime if there is an error.
	Request(p StateKey, verdict protocol.Stage, done func(error)) (pending bool, err error)
}

// NoResets is the coordinator of a node that has none: every request fails, and the branch keeps its lifetime.
type NoResets struct{}

// Request implements Resets.
func (NoResets) Request(p StateKey, _ protocol.Stage, _ func(error)) (bool, error) {
	return false, fault.New(fault.WasmReset, "wasmproc.Request", ident.Ref{Kind: ident.KindWASM, Domain: p.Domain, Name: p.Processor},
		"nothing coordinates resets of guest state here; the branch keeps its state", nil)
}

// recoverable is the verdict of a guest on its saved state if ON REJECTED STATE RESET answers it, else empty (W-175). Only an input leads there:
// a guest that refuses every state must not be reset in a circle while nothing flows.
func (s *state) recoverable(made outcome) protocol.Stage {
	t := s.p.terms.Load()
	if made != lost || s.m.work != workInput || !t.resetRejected || t.lifetimes.Spent(s.print) {
		return ""
	}
	if at := s.trouble.failure.Stage; at == protocol.StageSnapshotDecoding || at == protocol.StageStateRestoration {
		return at
	}
	return ""
}
