// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/defaults"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// alter applies change i to a copy of its target, which exists. The copy is validated later, with the rest of the
// candidate, exactly as if it had been written as a CREATE.
func (c *candidate) alter(i int, s *ast.Alter) {
	ref := c.ref(s.Kind, s.Name.Name)
	old := c.entry(ref)
	a := alteration{ref: ref, def: astutil.CloneWithoutSpans(cmp.Or(old.written, old.def))}
	for n := 0; n < len(s.Ops) && a.err == nil; n++ {
		a.op = s.Ops[n]
		if !c.alterColumns(&a) {
			a.apply()
		}
	}
	if e, ok := a.def.(*ast.CreateEmitter); ok && e.Sink.Encode == (ast.Coding{}) && !e.Sink.WithoutBody {
		if rule := e.Sink.Form.Short().Sink.Payload; rule == ast.Encoded || rule == ast.EncodedOrNone {
			a.fail(fault.ModelCodec, "needs an encoding, because its sink writes bytes", "use SET ENCODE to choose another one")
		}
	}
	if a.err != nil {
		c.atChange(i, *a.err)
		return
	}
	if schema, ok := old.def.(*ast.CreateSchema); ok {
		a.def = withFieldOrigins(schema, a.def.(*ast.CreateSchema), originsAfterAlter(schema, s.Ops))
	}
	c.put(i, a.def, stored)
	c.entries[ref].altered = true
}

// alteration is an ALTER in progress. def is a deep copy, so operations modify it in place.
type alteration struct {
	ref ident.Ref
	def ast.Definition
	op  ast.AlterOp       // the current operation
	err *fault.Diagnostic // the first error
}

// fail rejects the current operation. The message continues a sentence about the altered object.
func (a *alteration) fail(code fault.Code, message, hint string) {
	if a.err == nil {
		a.err = new(fault.At(fault.StageCheck, code, a.op.Span, object(a.ref)+" "+message, hint))
	}
}

// missing rejects an operation on a part that the definition does not have.
func (a *alteration) missing(part, hint string) {
	a.fail(fault.ObjectUnknown, "has no "+part, cmp.Or(hint, "SHOW CREATE "+object(a.ref)+" prints its definition"))
}

func (a *alteration) apply() {
	if a.op.Verb == ast.SetLabels {
		head := a.def.Head()
		head.Labels = head.Labels.With(a.op.Value.(ast.Labels))
		return
	}
	if a.op.Verb == ast.SetRetention {
		a.def.Head().Retention = a.op.Value.(ast.Retention).OrNil()
		return
	}
	switch def := a.def.(type) {
	case *ast.CreateSchema:
		a.schema(def)
	case *ast.CreateWire:
		a.wire(def)
	case *ast.CreateType:
		a.addValue(def, a.op.Value.(ast.AddedValue))
	case *ast.CreateRelay:
		a.relay(def)
	case *ast.CreateBranch:
		a.clause(&def.Parallelism)
	case *ast.CreateTable:
		a.clause(&def.Parallelism)
	case *ast.CreateView:
		a.clause(&def.Parallelism)
	case *ast.CreatePlacement:
		a.placement(def)
	default:
		for _, c := range ast.KindOf(a.ref.Kind).Clauses {
			if slices.Contains(c.Verbs, a.op.Verb) {
				a.clause(c.In(def))
			}
		}
	}
}

// namedList edits a list whose items are addressed by name, ignoring case: fields, inputs or routes.
type namedList[T any] struct {
	*alteration
	noun   string // precedes a name in messages
	items  *[]T
	nameOf func(T) string
}

// matches returns the indexes of the items with the given name.
func (l namedList[T]) matches(name string) (found []int) {
	for i, item := range *l.items {
		if strings.EqualFold(l.nameOf(item), name) {
			found = append(found, i)
		}
	}
	return found
}

// find returns the only item with the given name. Otherwise it fails the alteration and returns a
// dummy, so that callers need no check.
func (l namedList[T]) find(name string) *T {
	switch found := l.matches(name); len(found) {
	case 1:
		return &(*l.items)[found[0]]
	case 0:
		names := make([]string, len(*l.items))
		for i, item := range *l.items {
			names[i] = l.nameOf(item)
		}
		l.missing(l.noun+" "+name, suggestion(name, names))
	default:
		l.fail(fault.ModelDuplicate, "has more than one "+l.noun+" "+name+", so the operation is ambiguous",
			"DROP and CREATE it in one transaction, or use nervix apply")
	}
	return new(T)
}

func (l namedList[T]) target() *T { return l.find(l.op.Target.Value) }

// requireUnique fails the alteration if a name occurs twice.
func (l namedList[T]) requireUnique(name string) {
	if len(l.matches(name)) > 1 {
		l.fail(fault.ModelDuplicate, "already has the "+l.noun+" "+name, "alter the existing one, or choose another name")
	}
}

func (l namedList[T]) addUnique() {
	item := l.op.Value.(T)
	*l.items = append(*l.items, item)
	l.requireUnique(l.nameOf(item))
}

func (l namedList[T]) remove() {
	name := l.op.Target.Value
	l.find(name)
	*l.items = slices.DeleteFunc(*l.items, func(item T) bool { return strings.EqualFold(l.nameOf(item), name) })
}

// drop is remove for a list that must not become empty.
func (l namedList[T]) drop() {
	if l.remove(); len(*l.items) == 0 {
		l.fail(fault.ModelEmpty, "cannot drop the "+l.noun+" "+l.op.Target.Value+", which is its only one",
			"add the replacement first, in the same statement")
	}
}

func (a *alteration) schema(s *ast.CreateSchema) {
	fields := namedList[ast.FieldDecl]{a, "field", &s.Fields, func(f ast.FieldDecl) string { return string(f.Name.Name) }}
	switch op := a.op; op.Verb {
	case ast.AddField:
		fields.addUnique()
	case ast.DropField:
		fields.drop()
	case ast.RenameField:
		to := op.Value.(ast.Text)
		fields.target().Name = ast.Ident{Name: ident.Name(to.Value), Span: to.Span}
		fields.requireUnique(to.Value)
	case ast.SetType:
		fields.target().Type = op.Value.(types.Type)
	case ast.SetOptional, ast.DropOptional:
		fields.target().Optional = op.Verb == ast.SetOptional
	case ast.SetSensitive, ast.DropSensitive:
		fields.target().Sensitive = op.Verb == ast.SetSensitive
	}
}

func (a *alteration) wire(w *ast.CreateWire) {
	fields := namedList[ast.WireField]{a, "field", &w.Fields, func(f ast.WireField) string { return f.Name }}
	switch op := a.op; op.Verb {
	case ast.SetWireMode:
		w.Mode = op.Value.(ast.WireMode)
	case ast.AddField:
		fields.addUnique()
	case ast.DropField:
		fields.drop()
	case ast.RenameField:
		f, to := fields.target(), op.Value.(ast.Text)
		f.Name, f.NameSpan = to.Value, to.Span
		fields.requireUnique(to.Value)
	case ast.SetType:
		fields.target().Type = op.Value.(ast.WireType)
	case ast.SetOptional, ast.DropOptional:
		fields.target().Optional = op.Verb == ast.SetOptional
	}
}

func (a *alteration) relay(r *ast.CreateRelay) {
	switch a.op.Verb {
	case ast.SetCapacity:
		r.Capacity = a.op.Value.(ast.Uint)
	case ast.SetParallelism:
		a.clause(&r.Parallelism)
	case ast.SetSchema:
		r.Schema = a.op.Value.(ast.Ident)
	case ast.SetMaterialized:
		r.Materialized = true
	case ast.DropMaterialized:
		if !r.Materialized {
			a.missing("materialized state", "")
		}
		r.Materialized = false
	default:
		a.clause(&r.Branch)
	}
}

// clause applies the operation to the clause that the pointer refers to.
func (a *alteration) clause(pointer any) {
	op := a.op
	switch c := pointer.(type) {
	case *ast.Inputs:
		a.inputs(c)
	case *[]ast.Route:
		a.routes(c)
	case *ast.Sink:
		a.sink(c)
	case *ast.Expr:
		a.predicate(c, "FILTER WHERE clause")
	case *ast.BranchDecl:
		if *c = (ast.BranchDecl{Node: op.Node}); op.Verb == ast.SetBranched {
			c.Branch = new(op.Value.(ast.Ident))
		}
	case *ast.Source:
		a.source(c)
	case **ast.Batch:
		setOrDrop(a, c, "BATCH")
	case **ast.Timestamp:
		setOrDrop(a, c, "TIMESTAMP")
	case **ast.Size:
		setOrDrop(a, c, "MAX STATE SIZE")
	case *ast.WindowTiming:
		a.timing(c)
	case *ast.Dependencies:
		a.dependencies(c)
	case *ast.GeneralPolicy:
		*c = ast.GeneralPolicy{Node: op.Node, Policy: op.Value.(ast.Policy)}
	case *ast.GuestPolicies:
		if op.Verb == ast.SetRejectedState {
			c.OnRejected = op.Value.(ast.RejectedPolicy)
		} else {
			c.OnGlobal.Policy = op.Value.(ast.Policy)
		}
	default:
		if m, ok := op.Value.(ast.ModuleRef); ok {
			w := a.def.(*ast.CreateWASM)
			w.Resource, w.Version, w.File = m.Resource, m.Version, m.File
		} else { // the value replaces the whole clause
			reflect.ValueOf(pointer).Elem().Set(reflect.ValueOf(op.Value))
		}
	}
}

// setOrDrop sets an optional clause to the operation's value, or removes it if there is none.
func setOrDrop[T any](a *alteration, clause **T, words string) {
	if value, ok := a.op.Value.(T); ok {
		*clause = &value
		return
	}
	if *clause == nil {
		a.missing(words+" clause", "")
	}
	*clause = nil
}

func (a *alteration) timing(t *ast.WindowTiming) {
	switch {
	case t.Lateness.Text == "":
		a.fail(fault.ModelOption, "does not use event time",
			"only ALIGNED and SESSION windows have a lateness and an idle timeout")
	case a.op.Verb == ast.SetLateness:
		t.Lateness = a.op.Value.(ast.Duration)
	default:
		setOrDrop(a, &t.Idle, "IDLE TIMEOUT")
	}
}

func (a *alteration) dependencies(list *ast.Dependencies) {
	relayOf := func(d ast.Dependency) string { return string(d.Relay.Name) }
	dependencies := namedList[ast.Dependency]{a, "dependency on", (*[]ast.Dependency)(list), relayOf}
	switch a.op.Verb {
	case ast.AddDependency:
		dependencies.addUnique()
	case ast.DropDependency:
		dependencies.remove()
	case ast.SetAbsence:
		dependencies.target().OnAbsent = a.op.Value.(ast.AbsencePolicy)
	}
}

// predicate sets *where to the operation's expression, or removes it if there is none.
func (a *alteration) predicate(where *ast.Expr, name string) {
	if a.op.Value == nil && *where == nil {
		a.missing(name, "")
	}
	*where, _ = a.op.Value.(ast.Expr)
}

func (a *alteration) inputs(in *ast.Inputs) {
	inputs := namedList[ast.Input]{a, "input", &in.From, func(i ast.Input) string { return string(i.Relay.Name) }}
	switch a.op.Verb {
	case ast.AddInput:
		inputs.addUnique()
	case ast.DropInput:
		inputs.drop()
	case ast.SetInputWhere, ast.DropInputWhere:
		a.predicate(&inputs.target().Where, "WHERE clause on input "+a.op.Target.Value)
	case ast.SetCollect, ast.DropCollect:
		setOrDrop(a, &in.Collect, "COLLECT")
	case ast.SetAttached:
		*ast.AttachmentOf(a.def) = ast.Attached
	case ast.SetDetached:
		*ast.AttachmentOf(a.def) = ast.Detached
	}
}

func (a *alteration) routes(list *[]ast.Route) {
	routes := namedList[ast.Route]{a, "route to", list, func(r ast.Route) string { return string(r.To.Name) }}
	switch route, _ := a.op.Value.(ast.Route); a.op.Verb {
	case ast.AddRoute:
		*list = append(*list, route) // several routes may lead to one relay
	case ast.DropRoute:
		routes.drop()
	case ast.ReplaceRoute:
		*routes.find(string(route.To.Name)) = route
	}
}

func (a *alteration) source(s *ast.Source) {
	if a.op.Verb == ast.SetSource {
		if *s = a.op.Value.(ast.Source); s.Form == ast.ClientRows {
			a.def.(*ast.CreateIngestor).Decode = ast.Coding{}
		}
		return
	}
	s.Quiesce = a.op.Value.(ast.Quiesce)
	modes := s.Form.Short().Source.Quiesce
	if len(modes) == 0 {
		modes = []descriptor.Quiesce{descriptor.Suspend}
	}
	if !slices.Contains(modes, s.Quiesce.Mode) {
		a.fail(fault.ModelOption, "reads from "+string(s.Form)+", which has no ON QUIESCE "+string(s.Quiesce.Mode),
			fmt.Sprintf("its modes are %q", modes))
	}
}

func (a *alteration) sink(s *ast.Sink) {
	const hint = "use SET TO to replace the whole sink"
	switch form := s.Form.Short(); a.op.Verb {
	case ast.SetSink:
		*s = a.op.Value.(ast.Sink)
	case ast.SetMode:
		m := a.op.Value.(ast.SinkMode)
		if m.Mode == descriptor.ExactlyOnce { // checked with the whole graph
			s.SetMode(m)
			return
		}
		if m.Mode != "" && !slices.Contains(form.Sink.Modes, m.Mode) {
			a.fail(fault.ModelClient, "writes to "+string(s.Form)+", which has no MODE "+string(m.Mode), hint)
		}
		if !prefixFits(form.Sink.ModePrefixes, m) {
			a.fail(fault.ModelClient, "writes to "+cmp.Or(string(s.Form), "PLUGIN")+", which has no MODE "+
				cmp.Or(string(m.Prefix), string(m.Mode)), "write the MODE as in CREATE EMITTER, or "+hint)
		}
		s.SetMode(m)
	case ast.SetCommit:
		if !slices.ContainsFunc(form.Sink.Phrases, func(p ast.Phrase) bool { return p.Key == descriptor.CommitEach }) {
			a.fail(fault.ModelClient, "writes to "+cmp.Or(string(s.Form), "PLUGIN")+", which has no COMMIT clause", hint)
		}
		set := a.op.Value.(ast.Map)
		kept := slices.DeleteFunc(s.Options.Entries, func(e ast.MapEntry) bool { return set.Find(e.Key.Value) != nil })
		s.Options.Entries = append(kept, set.Entries...)
	case ast.SetClient:
		if s.Form != "" && form.Descriptor == nil {
			a.fail(fault.ModelClient, "writes to "+string(s.Form)+", which takes no client", hint)
		}
		if s.Storage.Name != "" {
			s.Storage = a.op.Value.(ast.Ident)
		} else {
			s.Client = a.op.Value.(ast.Ident)
		}
	case ast.SetEncode:
		if form.Sink.Payload == ast.NoPayload {
			a.fail(fault.ModelCodec, "writes to "+string(s.Form)+", which takes VALUES and no encoding", hint)
		}
		s.Encode, s.WithoutBody = a.op.Value.(ast.Coding), false
	case ast.DropEncode:
		if s.Encode == (ast.Coding{}) {
			a.missing("ENCODE clause", "")
		}
		s.Encode = ast.Coding{}
	}
}

// prefixFits reports whether a sink with the given prefixes can have the mode m.
func prefixFits(prefixes []ast.ModePrefix, m ast.SinkMode) bool {
	if m.Prefix != "" {
		return slices.Contains(prefixes, m.Prefix)
	}
	return len(prefixes) == 0 || m.Mode == descriptor.NoAck && !slices.Contains(prefixes, ast.QOS0)
}

// keepNullOutputs runs after an ALTER of old; see defaults.KeepNullOutputs.
func (c *candidate) keepNullOutputs(old *entry) {
	e := c.entries[old.ref]
	if e == old {
		return
	}
	before := old.def
	if old.written != nil {
		before = defaults.Expand(c.now, old.written)
	}
	e.written = defaults.KeepNullOutputs(c.now, before, e.written) // fillDefaults derives e.def from it
}
