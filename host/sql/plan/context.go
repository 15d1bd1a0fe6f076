// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"fmt"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// The limits of one view, including the named queries and updating views that it reads.
const (
	// MaxJoins also counts the subqueries in expressions.
	MaxJoins = 128
	// MaxColumns applies to each SELECT.
	MaxColumns = 4096
	// MaxSteps bounds the scans, joins, groupings and other nodes of a plan, except filters and projections.
	MaxSteps = 1024
	// MaxTerms bounds the operands, operators and columns.
	MaxTerms = 100_000
	// MaxDuration bounds windows and watermark delays, so that sums of two do not overflow.
	MaxDuration = 36500 * 24 * time.Hour
)

// SplitHint is the remedy for a query that exceeds a limit.
const SplitHint = "simplify the query, or move an append-only part into a view of its own"

// WithinHint is the remedy for WITHIN over rows without event time.
const WithinHint = "declare a WATERMARK, and keep the rows append-only; " +
	"bound updating rows with WHERE ts > now() - INTERVAL '1' HOUR"

// A Context is the state that the stages share while they compile one statement. It numbers columns,
// caches derived properties and collects diagnostics. It is not safe for concurrent use.
//
// The first error unwinds the compilation by a panic, which Recover turns into a result.
type Context struct {
	// SignedZeros means that a plan must not substitute the float 0 for -0, although they compare as equal.
	SignedZeros bool
	// TextOfEquals is scalar.Builder.DistinguishingText.
	TextOfEquals func(*Expr) *Expr

	Warnings fault.Diagnostics
	// TableBytes returns the size of a table's files, and StoredRows the number of rows that a table or view
	// stores. Each returns 0 if that is unknown, and may be nil.
	TableBytes, StoredRows func(ident.Name) int64
	// ParameterCount is the number of the statement's parameters. Further arguments are literals.
	ParameterCount int

	// span is the SQL in work. While pinned is set, it stays at the name of a table or view whose
	// definition is being read, because the spans of that definition belong to another text.
	span   fault.Span
	pinned bool

	columns []*Column
	outputs map[Node]ColumnSet
	terms   int
}

// NewContext returns a context whose diagnostics point at span until At is called.
func NewContext(span fault.Span) *Context {
	return &Context{span: span, outputs: map[Node]ColumnSet{}}
}

// Span returns the place of the next diagnostic.
func (c *Context) Span() fault.Span { return c.span }

// At makes span the place of diagnostics until restore is called. It ignores an empty span.
func (c *Context) At(span fault.Span) (restore func()) {
	previous := c.span
	if !c.pinned && span != (fault.Span{}) {
		c.span = span
	}
	return func() { c.span = previous }
}

// Pin keeps diagnostics at the current place until unpin is called.
func (c *Context) Pin() (unpin func()) {
	previous := c.pinned
	c.pinned = true
	return func() { c.pinned = previous }
}

// Spend counts one term. Named queries are bound at each use, so a short text can have very many.
func (c *Context) Spend() {
	c.terms++
	if c.terms > MaxTerms {
		c.Fail(fault.SQLLimit, fmt.Sprintf("the query has more than %d terms", MaxTerms), SplitHint)
	}
}

// Warn records a warning at the current place. An empty hint stands for that of the code.
func (c *Context) Warn(code fault.Code, message, hint string) {
	c.Warnings = append(c.Warnings, c.diagnostic(code, message, hint))
}

// Fail ends the compilation with an error at the current place. An empty hint stands for that of the code.
func (c *Context) Fail(code fault.Code, message, hint string) {
	panic(failure{c.diagnostic(code, message, hint)})
}

// FailAt is Fail at another place.
func (c *Context) FailAt(span fault.Span, code fault.Code, message, hint string) {
	c.At(span)
	c.Fail(code, message, hint)
}

// FailName is Fail with the code fault.SQLName and one of its causes.
func (c *Context) FailName(cause fault.Cause, message, hint string) {
	panic(failure{c.diagnostic(fault.SQLName, message, hint).WithCause(cause)})
}

// FailNameAt is FailName at another place.
func (c *Context) FailNameAt(span fault.Span, cause fault.Cause, message, hint string) {
	c.At(span)
	c.FailName(cause, message, hint)
}

func (c *Context) diagnostic(code fault.Code, message, hint string) fault.Diagnostic {
	return fault.At(fault.StageCheck, code, c.span, message, cmp.Or(hint, fault.Lookup(code).Hint))
}

// failure is the value of the panic by which an error unwinds.
type failure struct{ fault.Diagnostic }

// Recover stores the error of Context.Fail in errs. Each entry point of the compiler must defer it.
func Recover(errs *fault.Diagnostics) {
	switch r := recover().(type) {
	case nil:
	case failure:
		*errs = fault.Diagnostics{r.Diagnostic}
	default:
		panic(r)
	}
}
