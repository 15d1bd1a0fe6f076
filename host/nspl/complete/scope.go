// SPDX-License-Identifier: Apache-2.0

package complete

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// scope is a Catalog together with the effect of the statements before the cursor.
type scope struct {
	catalog Catalog // may be nil
	domain  ident.Domain
	// local has what the text creates, and nil for what it drops.
	local map[ident.Ref]ast.Definition
	// status is Ready unless a list of names was unavailable.
	status string
}

func newScope(catalog Catalog, domain string) *scope {
	return &scope{catalog, ident.Domain(strings.ToLower(domain)), map[ident.Ref]ast.Definition{}, Ready}
}

func isGlobal(kind ident.Kind) bool {
	return kind == ident.KindDomain || kind == ident.KindUser || kind == ident.KindNode
}

func (s *scope) ref(kind ident.Kind, name ident.Name) ident.Ref {
	if isGlobal(kind) {
		return ident.Ref{Kind: kind, Name: name}
	}
	return ident.Ref{Domain: s.domain, Kind: kind, Name: name}
}

// apply records the statements of a text that parse.
func (s *scope) apply(text string) {
	statements, _ := parse.Text(text)
	for _, p := range statements {
		switch stmt := p.Stmt.(type) {
		case *ast.Use:
			s.domain = stmt.Name.Name
		case ast.Definition:
			s.local[s.ref(stmt.DefKind(), stmt.DefName())] = stmt
			if ast.IsSQL(stmt.DefKind()) {
				s.local[s.ref(ident.KindRelay, stmt.DefName())] = stmt
			}
		case *ast.Drop:
			s.local[s.ref(stmt.Kind, stmt.Name.Name)] = nil
			if ast.IsSQL(stmt.Kind) {
				s.local[s.ref(ident.KindRelay, stmt.Name.Name)] = nil
			}
		}
	}
}

// kindOfClass returns the kind that a class of parse.Expected names, or KindNone.
func kindOfClass(class string) ident.Kind {
	if words, ok := strings.CutSuffix(class, " name"); ok {
		for kind := ident.Kind(1); kind != 0; kind++ {
			if strings.EqualFold(kind.String(), words) {
				return kind
			}
		}
	}
	return ident.KindNone
}

func (s *scope) revision() string {
	if s.catalog == nil {
		return ""
	}
	return s.catalog.Revision(s.domain)
}

// functions returns the built-in functions, and then the domain's own with their prefix.
func (s *scope) functions(builtIn func(Catalog) []string) (list []string) {
	if s.catalog != nil {
		list = slices.Clone(builtIn(s.catalog))
	}
	status := s.status // an expression has other candidates, so these are optional
	for _, name := range slices.Sorted(slices.Values(s.names(ident.KindUDF))) {
		list = append(list, string(ast.UDFPrefix)+quoteField(name))
	}
	s.status = status
	return list
}

// names returns the objects of a kind in no particular order.
func (s *scope) names(kind ident.Kind) (list []ident.Name) {
	status := MissingContext
	if s.catalog != nil {
		stored, storedStatus := s.catalog.Names(s.ref(kind, "").Domain, kind)
		if status = storedStatus; status == Ready {
			for name := range stored {
				if _, replaced := s.local[s.ref(kind, name)]; !replaced {
					list = append(list, name)
				}
			}
		}
	}
	for ref, def := range s.local {
		if def != nil && ref == s.ref(kind, ref.Name) {
			list = append(list, ref.Name)
		}
	}
	createdHere := !isGlobal(kind) && s.local[s.ref(ident.KindDomain, s.domain)] != nil
	if status != Ready && !createdHere {
		s.status = status
	}
	return list
}

func (s *scope) find(kind ident.Kind, name ident.Name) ast.Definition {
	def, local := s.local[s.ref(kind, name)]
	if local || s.catalog == nil {
		return def
	}
	return s.catalog.Find(s.ref(kind, name))
}

// fieldsOf returns the names of declaredFields.
func (s *scope) fieldsOf(kind ident.Kind, name ident.Name, key bool) (names []ident.Name) {
	for _, f := range s.declaredFields(kind, name, key) {
		names = append(names, f.Name.Name)
	}
	return names
}

// declaredFields returns the fields of a schema, or of the schema of a relay, branch, codec or hash map.
// With key set, it returns those of the object's branch instead.
func (s *scope) declaredFields(kind ident.Kind, name ident.Name, key bool) (fields []ast.FieldDecl) {
	def := s.find(kind, name)
	if def == nil {
		return nil
	}
	if schema, ok := def.(*ast.CreateSchema); ok && !key {
		fields = slices.Clone(schema.Fields)
	}
	// References lead from relays to branches, from hash maps to codecs and from all to schemas, so
	// the recursion ends.
	key = key && kind != ident.KindBranch
	for _, r := range def.References() {
		if key && r.Kind == ident.KindBranch || !key && (r.Kind == ident.KindSchema || r.Kind == ident.KindCodec) {
			fields = append(fields, s.declaredFields(r.Kind, r.Name, key)...)
		}
	}
	return fields
}

// fields returns the fields that may follow the beginning of a statement: those of the objects
// that it names, narrowed by a qualifier such as "input." before the cursor.
func (s *scope) fields(before string) (fields []ident.Name) {
	names := parse.Names(before)
	spelling := func(n parse.Name) ident.Name {
		return ident.Name(strings.ToLower(strings.Trim(before[n.Span.Offset:n.Span.End()], "`")))
	}
	var qualifier ast.Scope
	if n := len(names); n > 0 && strings.TrimSpace(before[names[n-1].Span.End():]) == "." {
		if qualifier = ast.Scope(spelling(names[n-1])); !slices.Contains(ast.Scopes(), qualifier) {
			return s.fieldsOf(ident.KindRelay, spelling(names[n-1]), false) // relay_state.RELAY.
		}
	}
	var inputs, output, keys []ident.Name
	seen := map[ident.Ref]bool{}
	for _, n := range names {
		kind := kindOfClass(n.Class)
		if kind == ident.KindNone {
			continue
		}
		head := strings.TrimSpace(before[:n.Span.Offset])
		if kind == ident.KindRelay && strings.EqualFold(head[max(0, len(head)-2):], "TO") {
			output = s.fieldsOf(kind, spelling(n), false) // an expression belongs to the last route
		} else if ref := s.ref(kind, spelling(n)); !seen[ref] && kind != ident.KindBranch {
			seen[ref], inputs = true, append(inputs, s.fieldsOf(kind, ref.Name, false)...)
		}
		if len(keys) == 0 || kind == ident.KindBranch {
			keys = s.fieldsOf(kind, spelling(n), true)
		}
	}
	switch qualifier {
	case ast.ScopeBare:
		return slices.Concat(inputs, output, keys)
	case ast.ScopeBranch:
		return keys
	case ast.ScopeOutput, ast.ScopePartialOutput:
		return output
	case ast.ScopeInput, ast.ScopeMessage, ast.ScopeLeft, ast.ScopeRight:
		if len(inputs) == 0 { // an inline format has the schema of its target
			return output
		}
		return inputs
	}
	return nil
}

// ChoiceRequest asks for the values of a form control.
type ChoiceRequest struct {
	// Target is the kind of an object in lower case, or "field".
	Target string `json:"target"`
	Domain string `json:"domain"`
	// Search is a part of the name.
	Search string `json:"search"`
	// Schema or Relay has the fields that the target "field" lists.
	Schema       string `json:"schema"`
	Relay        string `json:"relay"`
	Limit        int    `json:"limit"`
	Continuation string `json:"continuation"`
}

// Choice is one value of a form control. Value is NSPL.
type Choice struct {
	Value  string `json:"value"`
	Label  string `json:"label"`
	Staged bool   `json:"staged"`
}

// ChoiceResult is one page of choices.
type ChoiceResult struct {
	Status       string   `json:"status"`
	Choices      []Choice `json:"choices"`
	Continuation string   `json:"continuation"`
}

// Choices returns objects by name, or fields in the order of their schema. staged reports whether the
// open transaction creates or changes an object. The error has the code fault.ArgumentInvalid.
func Choices(r ChoiceRequest, catalog Catalog, staged func(ident.Ref) bool) (ChoiceResult, error) {
	s, kind := newScope(catalog, r.Domain), kindOfClass(r.Target+" name")
	var names []ident.Name
	quote := quoteName
	switch {
	case r.Target == KindField:
		owner := ident.KindSchema
		if r.Schema == "" {
			owner = ident.KindRelay
		}
		names, quote = s.fieldsOf(owner, ident.Name(strings.ToLower(cmp.Or(r.Schema, r.Relay))), false), quoteField
		if len(names) == 0 {
			s.status = MissingContext
		}
	case kind == ident.KindNone:
		return ChoiceResult{}, invalid("the target must be field, or the kind of an object such as schema or relay")
	default:
		names = s.names(kind)
		slices.Sort(names)
	}
	search := strings.ToLower(r.Search)
	names = slices.DeleteFunc(names, func(n ident.Name) bool { return !strings.Contains(string(n), search) })
	state := strings.Join([]string{r.Target, r.Domain, r.Search, r.Schema, r.Relay, s.revision()}, "\x00")
	names, next, err := page(names, func(n ident.Name) string { return string(n) }, state, r.Limit, r.Continuation)
	result := ChoiceResult{s.status, []Choice{}, next}
	if names == nil {
		result.Status = StaleContext
	}
	for _, name := range names {
		result.Choices = append(result.Choices, Choice{quote(name), string(name), staged(s.ref(kind, name))})
	}
	return result, err
}
