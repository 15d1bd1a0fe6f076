// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A Domain is a domain while a change is applied to it. This package only reads it.
type Domain struct {
	// Committed has the definitions without the change. Before is Committed with the renames of the
	// change, and After has the statements so far.
	Committed, Before, After catalog.Catalog
	// Starts counts the starts of the domain, successful or not. Without one, nothing has state.
	Starts  uint64
	Running bool

	Compiler sqlparts.Compiler
	// Outcomes has the latest result for each table and view that the change has compiled.
	Outcomes map[ident.Ref]*Outcome
	// Restarted maps the views and operators downstream of a new generation to its table or view.
	Restarted map[ident.Ref]ident.Ref
	// Restoration is that of the Request. The serials that its state knows are not used again.
	Restoration *Restoration
}

// An Outcome is the result of compiling a table or view.
type Outcome struct {
	// Compiled is nil after a failure. Errors is then empty if only an input is invalid.
	Compiled         *ast.Compiled
	Parts            []ast.Definition
	Errors, Warnings fault.Diagnostics
	// Reset is the reason why an existing table or view starts again without rows, or empty.
	Reset string
	// NewSource, with Reset, means that a table no longer reads all that it has read.
	NewSource bool
	// Explain is sqlapi.Plan.Explain if the parts are those of a view that was just compiled.
	Explain func() string
	// Change is set for a new generation of a view that may have rows.
	Change ViewChange

	// kept is sqlapi.Plan.Kept.
	kept sqlapi.Kept
	// serial and statistics are what the compiler was given for a new generation. A pending generation
	// stores them, so that the switch compiles the same parts.
	serial     int
	statistics map[string]int64
}

// StartsAgain reports whether an existing table or view starts again without rows. o may be nil.
func (o *Outcome) StartsAgain() bool { return o != nil && o.Reset != "" }

func (d Domain) ref(kind ident.Kind, name ident.Name) ident.Ref {
	return ident.Ref{Domain: d.After.Domain, Kind: kind, Name: name}
}

// object returns an object as messages name it, such as `VIEW totals`.
func object(ref ident.Ref) string { return astutil.ObjectOf(ref).String() }

// HasBeenRead reports whether rows may have passed through a table or relay before the change.
func (d Domain) HasBeenRead(ref ident.Ref) bool {
	if ref.Kind == ident.KindRelay {
		for range d.Before.Upstream(ref) { // it has a writer
			return d.Starts > 0 && !ast.IsGenerated(d.After.Find(ref))
		}
		return false
	}
	first := astutil.CompiledOf(d.After.Find(ref)).FirstRead
	return first > 0 && first <= d.Starts
}

// NextSerial returns the ast.Compiled.Serial of the generations that the change begins.
func (d Domain) NextSerial() int {
	return max(d.Restoration.lastSerial(), d.Before.LastTableSerial(), d.Committed.LastFeedSerial()) + 1
}

// ViewEnvironment returns the compiler's environment for a generation of a view that reads some
// definitions.
func (d Domain) ViewEnvironment(
	definitions catalog.Catalog, view *ast.CreateView, generation int,
) (sqlapi.Environment, *sqlparts.Lookups) {
	env, lookups := d.Compiler.Environment(definitions)
	env.Generation = generation
	env.ResultTable = definitions.ResultTable
	env.HasRun = func(name ident.Name) bool {
		return d.Starts > 0 && d.Before.Find(d.ref(ident.KindView, name)) != nil
	}
	env.Sorted = view.DefName() == sqlparts.SortedView
	env.Bare = env.Sorted || view.DefName() == sqlparts.QueryView
	return env, lookups
}
