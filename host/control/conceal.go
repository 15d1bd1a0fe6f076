// SPDX-License-Identifier: Apache-2.0

package control

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/nervix-go/nervix/host/control/preflight"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// concealDomains removes from the diagnostics of an outcome the domains that the user may not read.
func concealDomains(s *registry.State, user ident.Name, out Outcome) Outcome {
	visible := func(domain ident.Domain) bool { return s.May(user, ident.RightRead, domain) }
	conceal := func(list fault.Diagnostics) fault.Diagnostics {
		list = slices.Clone(list) // the leader may keep the original for a retry
		for i, d := range list {
			list[i] = preflight.Conceal(d, visible)
		}
		return list
	}
	out.Diagnostics = conceal(out.Diagnostics)
	out.Statements = slices.Clone(out.Statements)
	for i := range out.Statements {
		out.Statements[i].Diagnostics = conceal(out.Statements[i].Diagnostics)
	}
	return out
}

// inUserTerms replaces generated names in the errors of running operators. It modifies the lists of out.
func (fe *Frontend) inUserTerms(req Request, out Outcome) Outcome {
	d := fe.State().Domains[cmp.Or(out.Domain, req.Domain)]
	if d == nil || len(out.Diagnostics) == 0 {
		return out
	}
	at, _ := fe.preflight.Read(d) // an unreadable domain has no names to replace
	restateRuntimeErrors(at.Catalog, out.Diagnostics)
	for _, s := range out.Statements {
		restateRuntimeErrors(at.Catalog, s.Diagnostics)
	}
	return out
}

func restateRuntimeErrors(definitions catalog.Catalog, list fault.Diagnostics) {
	for i, d := range list {
		if d.Stage == fault.StageApply || d.Stage == fault.StageActivate || d.Stage == fault.StagePlan {
			list[i].Message = model.InUserTerms(definitions, d.Message)
		}
		if d.Code == fault.LockTimeout || d.Code == fault.DomainBusy {
			list[i].Message = ast.WithoutStagingNamespaces(list[i].Message)
		}
	}
}

// revealsSensitiveKey reports whether the response to a read would let its user test guesses of a
// sensitive key. A user with WRITE could read the key with leak_sensitive anyway.
func (fe *Frontend) revealsSensitiveKey(h call, d *registry.Domain) bool {
	if fe.State().May(h.user, ident.RightWrite, d.Name) {
		return false
	}
	at, _ := fe.preflight.Read(d) // the inspection reports an unreadable domain
	find := func(kind ident.Kind, name ident.Name) ast.Definition {
		return at.Catalog.Find(ident.Ref{Domain: d.Name, Kind: kind, Name: name})
	}
	// referenced returns the first definition of a kind that def names, or nil.
	referenced := func(def ast.Definition, kind ident.Kind) ast.Definition {
		if def != nil {
			for _, r := range def.References() {
				if r.Kind == kind {
					return find(kind, r.Name)
				}
			}
		}
		return nil
	}
	var keyed ast.Definition // a branch or a codec, whose schema has the key
	var field ident.Name     // empty if every field is part of the key
	switch s := h.stmt.(type) {
	case *ast.Describe:
		if s.Bindings != nil || s.Kind == ident.KindWASM {
			keyed = referenced(find(s.Kind, s.Name.Name), ident.KindBranch)
		}
	case *ast.Lookup:
		if def, ok := find(ident.KindHashMap, s.Name.Name).(*ast.CreateHashMap); ok {
			keyed = referenced(def, ident.KindCodec)
			field = def.Key.Name
		}
	}
	schema, ok := referenced(keyed, ident.KindSchema).(*ast.CreateSchema)
	return ok && slices.ContainsFunc(schema.Fields, func(f ast.FieldDecl) bool {
		return f.Sensitive && (field == "" || f.Name.Name == field)
	})
}

// keyFingerprint matches the hash by which a WASM processor names a branch. It has no salt, so a
// reader could find a short key by trying all values.
var keyFingerprint = regexp.MustCompile(`\b[0-9a-f]{64}\b`)

// inspectWithoutKeys responds to a read for which revealsSensitiveKey holds.
func inspectWithoutKeys(h call, inspect func() response) response {
	if s, ok := h.stmt.(*ast.Describe); !ok || s.Kind != ident.KindWASM {
		return reject(fault.StageAdmit, fault.UserDenied, h.span,
			"the key is SENSITIVE; asking for one of its values needs the privilege "+ident.RightWrite.On(h.domain))
	}
	a := inspect()
	a.text = keyFingerprint.ReplaceAllLiteralString(a.text, "<masked>")
	a.json = keyFingerprint.ReplaceAllLiteral(a.json, []byte("<masked>"))
	return a
}
