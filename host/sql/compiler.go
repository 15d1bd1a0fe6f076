// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// The limits of one view, including the named queries and updating views that it reads.
const (
	MaxJoins   = 32
	MaxColumns = 4096
	// MaxSteps bounds the scans, joins, groupings, ranks and other operations of a plan.
	MaxSteps = 256
	// MaxTerms bounds the operands, operators and columns.
	MaxTerms = 100_000
	// MaxExpressionBytes and MaxPlanBytes bound the generated NSPL.
	MaxExpressionBytes = 256 << 10
	MaxPlanBytes       = 2 << 20
	// MaxFrameRows is how far an OVER frame or LAG can reach back.
	MaxFrameRows = 1000
	// MaxHopOverlap is the number of windows to which HOP can copy a row.
	MaxHopOverlap = 1440
	// MaxDuration bounds windows and watermark delays, so that sums of two do not overflow.
	MaxDuration = 36500 * day

	// maxInlinedBytes is the size above which a column of a subquery is not repeated at each use.
	maxInlinedBytes = 1 << 10
)

const splitHint = "simplify the query, or move an append-only part into a view of its own"

// A compiler compiles one statement.
type compiler struct {
	env Environment
	// name and parallelism are those of the table or view.
	name        ident.Name
	parallelism ast.Parallelism

	plan     Plan
	warnings fault.Diagnostics
	// span is the SQL in work. It stays at the name of a table or view while the compiler is inside that
	// definition, whose spans belong to another text.
	span            fault.Span
	insideReference bool

	valueIDs    map[string]int
	fieldCounts map[string]int
	// views caches the views that are read. An entry is nil while its view is being analyzed.
	views map[ident.Name]*viewShape
	// replays maps tables to their private relays.
	replays map[ident.Name]ident.Name
	// endless means that some source may never finish.
	endless bool

	columns, volatileColumns, objects, relations, joins, terms, planBytes int
}

func newCompiler(name ast.Ident, env Environment) *compiler {
	return &compiler{
		env: env, name: name.Name, span: name.Span,
		plan:        Plan{Expressions: map[ident.Name]map[ident.Name]string{}},
		valueIDs:    map[string]int{},
		fieldCounts: map[string]int{},
		views:       map[ident.Name]*viewShape{name.Name: nil},
		replays:     map[ident.Name]ident.Name{},
	}
}

// find returns a definition of the domain, or nil.
func (c *compiler) find(kind ident.Kind, name string) ast.Definition {
	if c.env.Catalog == nil {
		return nil
	}
	return c.env.Catalog.Find(ident.Ref{Kind: kind, Name: ident.Name(strings.ToLower(name))})
}

func (c *compiler) dependOn(refs ...ident.Ref) {
	for _, ref := range refs {
		if !slices.Contains(c.plan.Reads, ref) {
			c.plan.Reads = append(c.plan.Reads, ref)
		}
	}
}

// spend counts one term. Named queries are bound at each use, so a short text can have very many.
func (c *compiler) spend() {
	c.terms++
	if c.terms > MaxTerms {
		c.fail(fault.SQLLimit, fmt.Sprintf("the query has more than %d terms", MaxTerms), splitHint)
	}
}

// at makes span the place of errors until restore is called.
func (c *compiler) at(span fault.Span) (restore func()) {
	previous := c.span
	if !c.insideReference {
		c.span = span
	}
	return func() { c.span = previous }
}

// enterReference keeps errors at the current place until leave is called.
func (c *compiler) enterReference() (leave func()) {
	previous := c.insideReference
	c.insideReference = true
	return func() { c.insideReference = previous }
}

// located returns e with a span in the text of the statement.
func (c *compiler) located(e *ast.SQLExpr) *ast.SQLExpr {
	if !c.insideReference {
		return e
	}
	clone := *e
	clone.Span = c.span
	return &clone
}

func (c *compiler) spanOf(v *value) fault.Span {
	if e := cmp.Or(v.reference, v.source); e != nil {
		return e.Span
	}
	return c.span
}

// failure is the value of the panic by which an error unwinds.
type failure struct{ fault.Diagnostic }

// recoverFailure must be deferred by each exported function.
func recoverFailure(errs *fault.Diagnostics) {
	switch r := recover().(type) {
	case nil:
	case failure:
		*errs = fault.Diagnostics{r.Diagnostic}
	default:
		panic(r)
	}
}

// diagnostic describes the current place. An empty hint stands for that of the code.
func (c *compiler) diagnostic(code fault.Code, message, hint string) fault.Diagnostic {
	return fault.At(fault.StageCheck, code, c.span, message, cmp.Or(hint, fault.Lookup(code).Hint))
}

func (c *compiler) warn(code fault.Code, message, hint string) {
	c.warnings = append(c.warnings, c.diagnostic(code, message, hint))
}

// fail ends the compilation with an error at the current place.
func (c *compiler) fail(code fault.Code, message, hint string) {
	panic(failure{c.diagnostic(code, message, hint)})
}

func (c *compiler) failAt(span fault.Span, code fault.Code, message, hint string) {
	c.at(span)
	c.fail(code, message, hint)
}

func (c *compiler) failIn(v *value, code fault.Code, message, hint string) {
	c.failAt(c.spanOf(v), code, message, hint)
}
