// SPDX-License-Identifier: Apache-2.0

package retired

import (
	"cmp"
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/rename"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Change is a change of definitions that a retired emitter has to survive.
type Change struct {
	// Before and After use the same names for the same objects.
	Before, After catalog.Catalog
	// Input is the relay of the result table that the emitter is attached to afterwards. If it is
	// empty, the emitter is detached.
	Input ident.Name
}

// Isolate returns a copy of a retired emitter that computes the same after the change as before. parts
// has the private definitions that are new or differ. It adds the new ones to record, which the
// caller must store.
func (c Change) Isolate(emitter *ast.CreateEmitter, record *Record) (_ *ast.CreateEmitter, parts []ast.Definition) {
	x := &copier{
		Change: c, record: record, names: map[ast.Object]ident.Name{},
		owner: ast.Object{Kind: ident.KindEmitter, Name: emitter.DefName()},
		input: ast.Object{Kind: ident.KindRelay, Name: emitter.Inputs.From[0].Relay.Name},
	}
	if c.Input != "" {
		x.names[x.input] = c.Input
	}
	emitter = x.rewrite(emitter).(*ast.CreateEmitter)

	// An attached emitter with subtasks must follow a rescale of its view.
	relay, attached := c.After.Find(ident.Ref{Kind: ident.KindRelay, Name: c.Input}).(*ast.CreateRelay)
	if attached && emitter.Parallelism.Count() > 1 && relay.Branch.Branch != nil {
		branch := c.After.Find(ident.Ref{Kind: ident.KindBranch, Name: relay.Branch.Branch.Name})
		emitter.Parallelism.Above = ast.ParallelismOf(branch).Above
	}
	return emitter, x.parts
}

// copier is one call of Change.Isolate.
type copier struct {
	Change
	record       *Record
	owner, input ast.Object
	// names has the name by which the emitter refers to each dependency that was visited.
	names map[ast.Object]ident.Name
	parts []ast.Definition
}

// rewrite returns a copy of def that refers to the private copies of its dependencies.
func (x *copier) rewrite(def ast.Definition) ast.Definition {
	for _, dependency := range x.Before.Dependencies(def) {
		x.visit(dependency)
	}
	mapping := rename.Mapping(func(kind ident.Kind, name ident.Name) ident.Name {
		return cmp.Or(x.names[ast.Object{Kind: kind, Name: name}], name)
	})
	return astutil.CloneWithoutSpans(mapping.Apply(x.Before, def))
}

// visit decides whether the emitter can still share a dependency, and copies it otherwise.
func (x *copier) visit(ref ident.Ref) {
	object := astutil.ObjectOf(ref)
	if x.names[object] != "" {
		return
	}
	x.names[object] = ref.Name
	old, next := x.Before.Find(ref), x.After.Find(ref)
	private := ast.OwnerOf(next) == x.owner
	if private {
		old = next
	}
	// A client stays shared while it exists, because changing it is how a sink gets repaired.
	if old == nil || next != nil && (ref.Kind == ident.KindClient || ref.Kind == ident.KindResource) {
		return
	}

	rewritten := x.rewrite(old)
	unchanged := next != nil && astutil.Equivalent(rewritten, next)
	switch {
	case private && unchanged:
	case private:
		x.parts = append(x.parts, rewritten)
	case !unchanged || object == x.input || ast.IsGenerated(old):
		x.names[object] = x.addCopy(rewritten, OriginalOf(x.Before, old))
	}
}

// addCopy takes ownership of def, makes it a part of the emitter and returns its new name.
func (x *copier) addCopy(def ast.Definition, original Original) (name ident.Name) {
	for n, taken := 1, true; taken; n++ {
		name = ident.Name(fmt.Sprintf("%s__%d", x.owner.Name, n))
		_, taken = x.record.Originals[name]
		for _, c := range []catalog.Catalog{x.Before, x.After} {
			_, named := c.Named(name)
			taken = taken || named || c.FindStored(def.DefKind(), name) != nil
		}
	}
	def.Head().SetNames(name, name)
	def.Head().Generated = &ast.Generated{Owner: x.owner}
	if x.record.Originals == nil {
		x.record.Originals = map[ident.Name]Original{}
	}
	x.record.Originals[name] = original
	x.parts = append(x.parts, def)
	return name
}
