// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

const failsEveryRow = "every row that evaluates this expression will fail"

// warn reports a constant that cannot be what the author meant. It is not an error, because stored
// definitions must stay valid. An expression around one that was reported is not reported again.
func (c *checker) warn(span fault.Span, message, hint string) {
	if c.opts.Warn == nil || c.warned.Length > 0 && span.Cover(c.warned) == span {
		return
	}
	c.warned = span
	c.opts.Warn(fault.At(fault.StageCheck, fault.ExprConstant, span, message, hint))
}

// warnOfFailure reports a constant expression whose evaluation fails.
func (c *checker) warnOfFailure(v operand, f Failure) {
	// Folding has a low limit for text, so its overflow says nothing about the run time.
	makesText := textual(v.typ.Scalar) || c.growth.Work > 0
	if !c.inList && (f.Kind != Overflow || !makesText) {
		c.warn(v.span, f.Text, failsEveryRow)
	}
}

// warnOfQuotedField reports a constant such as "level" = 'error' or lower("level"). SQL reads the
// first string as a field, but here the filter would silently keep every row or none.
func (c *checker) warnOfQuotedField(e ast.Expr, v operand) {
	if !v.constant || c.opts.Constant || c.opts.Warn == nil {
		return
	}
	var first ast.Expr
	switch e := e.(type) {
	case *ast.Binary:
		first = e.X
	case *ast.In:
		first = e.X
	case *ast.Between:
		first = e.X
	case *ast.Distinct:
		first = e.X
	case *ast.Call:
		// Other functions may take an option first, as date_trunc('day', ..) does.
		if len(e.Args) == 1 || len(e.Args) > 1 && v.typ.Scalar == types.Bool {
			first = e.Args[0]
		}
	}
	text, ok := first.(*ast.Literal)
	if !ok || text.Kind != ast.LiteralString || len(text.Text) > ident.MaxNameBytes {
		return
	}
	name := strings.ToLower(text.Text)
	field := &ast.Path{Scope: ast.ScopeInput, Field: ast.Ident{Name: ident.Name(name)}}
	if _, unknown := c.scope.Resolve(field); unknown == nil {
		c.warn(text.Span, "this is a string, not the field `"+name+"`, so the result is the same for every row",
			"write field names without quotes, or in backquotes")
	}
}

func (c *checker) warnOfDivisor(divisor operand) {
	if isDecimal(divisor) && divisor.constant {
		divisor = c.convertDecimal(divisor, floatType)
	}
	if n, ok := constantNumber(divisor.node); ok && n == 0 {
		c.warn(divisor.span, "division by zero", failsEveryRow)
	}
}

// warnOfPattern checks a call with a constant pattern, and the groups that the call refers to.
func (c *checker) warnOfPattern(n node, args []operand) {
	x, ok := n.(*call)
	if !ok || len(args) < 2 {
		return
	}
	text, known := constantText(args[1].node)
	switch {
	case !known:
	case (x.name == "like" || x.name == "ilike") && len(text) > builtin.MaxLikeBytes:
		c.warn(args[1].span, x.name+": "+builtin.LikeTooLong.Text, failsEveryRow)
	case x.pattern == nil:
	case x.pattern.Defect() != nil:
		c.warn(args[1].span, x.name+": "+x.pattern.Defect().Text, failsEveryRow)
	case x.name == "regexp_replace":
		template, _ := constantText(args[2].node)
		if problem, hint := x.pattern.CheckTemplate(string(template)); problem != "" {
			c.warn(args[2].span, x.name+": "+problem, hint)
		}
	case x.name == "regexp_extract":
		if group, ok := constantNumber(args[2].node); ok && (group < 0 || group > float64(x.pattern.Groups())) {
			c.warn(args[2].span, fmt.Sprintf("%s: the pattern has no group %.0f, so the result is always null", x.name, group),
				"groups are in parentheses and count from 1; group 0 is the whole match")
		}
	}
}

// constantText returns the value of a node that is a constant string and not null.
func constantText(n node) ([]byte, bool) {
	k, ok := n.(*constant)
	if !ok || !textual(k.col.kind) || k.col.null() {
		return nil, false
	}
	return k.col.span(0), true
}

// constantNumber returns the value of a node that is a constant number and not null.
func constantNumber(n node) (float64, bool) {
	k, ok := n.(*constant)
	if !ok || !k.col.kind.Numeric() || k.col.null() {
		return 0, false
	}
	wide := fixedConstant(types.F64, 0.0)
	numbers[k.col.kind].toF64(&wide, &k.col)
	return loop.View[float64](wide.fixed)[0], true
}
