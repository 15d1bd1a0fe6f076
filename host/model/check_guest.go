// SPDX-License-Identifier: Apache-2.0

package model

import (
	"path"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// resource makes the plan of a resource; there is nothing to check.
func (b *builder) resource(_ *report, e *entry) {
	b.g.Resources = append(b.g.Resources, &Resource{Ref: e.ref, Fingerprint: b.prints.of(e)})
}

// wasm checks a WASM processor: inputs, outputs and error relays have exactly its branch, and routes are set-only.
func (n *node) wasm() {
	def := n.e.def.(*ast.CreateWASM)
	if _, ok := n.b.declared(def.Branch); !ok {
		return
	}
	plan := &WASM{
		Definition: def, MaxFuel: def.MaxFuel.Value, MaxMemory: def.MaxMemory.Bytes,
		ResetRejected: def.OnRejected == ast.RejectedReset, GlobalLog: def.OnGlobal.Policy == ast.PolicyLog,
	}
	n.module(def, plan)
	n.distinct(def.Routes)
	if n.processor(&plan.Node) && n.guestSupports(plan) && n.add(plan) {
		plan.inputName = n.b.c.storageName(ident.KindSchema, plan.InputSchema.Name())
		plan.fields = storageInfoOf(def).Guest
	}
}

// guestSupports rejects the fields of the input and the outputs that the guest ABI has no type for.
func (n *node) guestSupports(plan *WASM) bool {
	schemas := []*types.Schema{n.input}
	for _, route := range plan.Routes {
		if route.Relay != nil && !slices.Contains(schemas, route.Relay.Schema) {
			schemas = append(schemas, route.Relay.Schema)
		}
	}
	for _, schema := range schemas {
		for _, f := range schema.WithDatetimes().Fields() {
			checkGuestType(n.r, "field "+string(f.Name)+" of SCHEMA "+string(schema.Name()), f.Type, n.r.name())
		}
	}
	return !n.r.failed
}

func checkGuestType(r *report, what string, t types.Type, span fault.Span) {
	if t.IsComposite() {
		r.at(fault.StageCheck, fault.ModelPlacement, span, what+" is "+t.String()+", which WASM modules do not support",
			"pass its members as separate values, and CAST a LIST to a VEC")
	} else if !slices.Contains(types.Scalars, t.Leaf()) {
		r.at(fault.StageCheck, fault.ModelPlacement, span, what+" is "+t.String()+", which WASM modules do not support",
			"pass it as a STRING, I64 or F64, and convert it with CAST outside the module")
	}
}

// module checks the binding and the limits. VERSION LATEST passes as version 0: whoever stores the definition has resolved it before, and a
// check without a node cannot.
func (n *node) module(def *ast.CreateWASM, plan *WASM) {
	plan.Module = Module{Resource: def.Resource.Name, File: def.File.Value}
	if !def.Version.Latest {
		if plan.Module.Version = def.Version.Number; plan.Module.Version == 0 {
			n.r.check(fault.ModelRange, def.Version.Span, "versions of a resource are numbered from 1")
		}
	}
	if problem := modulePath(def.File.Value); problem != "" {
		n.r.at(fault.StageCheck, fault.ModelPath, def.File.Span, "FILE "+problem, "FILE is the path of the module inside the uploaded directory, for example 'guests/leak.wasm'")
	}
	if def.MaxFuel.Value == 0 {
		n.r.check(fault.ModelRange, def.MaxFuel.Span, "MAX FUEL must be at least 1")
	}
	if def.MaxMemory.Bytes == 0 {
		n.r.check(fault.ModelRange, def.MaxMemory.Span, "MAX MEMORY must be at least 1 byte")
	}
}

// modulePath says what is wrong with the path of a file inside a version; empty when it is clean, relative and slash-separated.
func modulePath(text string) string {
	switch {
	case text == "":
		return "must not be empty"
	case strings.ContainsRune(text, '\\'):
		return "must use slashes, not backslashes"
	case strings.HasPrefix(text, "/"):
		return "must be relative to the uploaded directory"
	case strings.HasSuffix(text, "/") || text == ".":
		return "must name a file"
	}
	if problem := pathProblem(text); problem != "" {
		return problem
	}
	if clean := path.Clean(text); clean != text {
		return "is not in its shortest form, which is '" + clean + "'"
	}
	return ""
}

// distinct requires one route for a relay.
func (n *node) distinct(routes []ast.Route) {
	seen := make(map[ident.Name]bool, len(routes))
	for _, route := range routes {
		if seen[route.To.Name] {
			n.r.at(fault.StageCheck, fault.ModelDuplicate, route.To.Span,
				"RELAY "+string(route.To.Name)+" has two routes, but a guest selects a route by its relay",
				"write one route for each relay, or let a junction split what the guest sends")
		}
		seen[route.To.Name] = true
	}
}
