// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/host/kernel/fault"

// AlterWASM is `ALTER WASM PROCESSOR name op {, op}`; the operations run in written order.
type AlterWASM struct {
	Node
	Name Ident
	Ops  []WASMOp
}

// WASMOp is one operation of an ALTER WASM PROCESSOR.
type WASMOp interface {
	Where() fault.Span
	wasmOp()
}

// SetMaxFuel is `SET MAX FUEL n`.
type SetMaxFuel struct {
	Node
	Fuel Uint
}

// SetMaxMemory is `SET MAX MEMORY size`.
type SetMaxMemory struct {
	Node
	Memory Size
}

// SetRejectedState is `SET REJECTED STATE (PRESERVE | RESET)`.
type SetRejectedState struct {
	Node
	Policy RejectedPolicy
}

// SetGlobalError is `SET GLOBAL ERROR (IGNORE | LOG)`.
type SetGlobalError struct {
	Node
	Policy Policy
}

// SetResource is `SET RESOURCE name VERSION (n | LATEST) FILE 'f'`.
type SetResource struct {
	Node
	Resource Ident
	Version  Version
	File     Text
}

func (*AlterWASM) statement()     {}
func (*SetMaxFuel) wasmOp()       {}
func (*SetMaxMemory) wasmOp()     {}
func (*SetRejectedState) wasmOp() {}
func (*SetGlobalError) wasmOp()   {}
func (*SetResource) wasmOp()      {}
