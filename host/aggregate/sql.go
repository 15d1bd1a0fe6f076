// SPDX-License-Identifier: Apache-2.0

package aggregate

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A call of sql_aggregate has SQL's meaning. Where that differs from a function of this package only for NaN
// and the infinities, it uses that function's structure, which is faster and for sketches smaller. Any other
// call keeps accumulators of package sqlagg.

// nonFiniteResults has the functions whose structures accept any float. A result that is not nil replaces
// the function's own.
var nonFiniteResults = map[string]resultFunc{
	"sum": floatTotal(false), "avg": floatTotal(true), "corr": correlationOrNaN,
	"var_pop": zeroForOneValue(spread(squaresX, 0, false)), "stddev_pop": zeroForOneValue(spread(squaresX, 0, true)),
	"var_samp": nil, "stddev_samp": nil, "covar_pop": covarianceOrNaN(0), "covar_samp": covarianceOrNaN(1),
	"approx_count_distinct": nil, "approx_top_k": nil,
}

// HasStructure reports whether a Set computes a valid call over the given columns without package sqlagg.
// That decides what is stored, so the answer for a call must never change.
func HasStructure(c sqlagg.Call, columns []types.Type) bool {
	if _, listed := nonFiniteResults[c.Function]; !listed || c.Distinct || len(c.Filter) > 0 {
		return false
	}
	isSketch := strings.HasPrefix(c.Function, "approx_")
	return len(c.Args)+len(c.Parameters) == lookUp(c.Function).arity() && !slices.ContainsFunc(c.Args, func(at int) bool {
		return !columns[at].Scalar.Float() || columns[at].Scalar == types.F32 && !isSketch
	})
}

// bindSQL is bind for a call of sql_aggregate.
func (b *Builder) bindSQL(e *ast.Call, route int) (expr.Ref, fault.Diagnostics) {
	var operands []ast.Expr
	call, err := sqlagg.Parse(e, func(x ast.Expr) int {
		operands = append(operands, x)
		return len(operands) - 1
	})
	c := b.newBinding(&function{name: strings.ToUpper(call.Function)}, e)
	var columns []types.Type
	for _, x := range operands {
		checked := c.check(x)
		if checked == nil {
			return expr.Ref{}, c.faults
		}
		c.addArgument(x, checked)
		columns = append(columns, checked.Type)
	}
	var bound *sqlagg.Aggregate
	if err == nil {
		bound, err = sqlagg.Bind(call, columns, sqlagg.Arriving)
	}
	if err == nil && len(operands) == 0 {
		err = errors.New("sql_aggregate needs a field")
	}
	if err != nil {
		return expr.Ref{}, problem(fault.ExprArguments, e.Where(), err.Error(), "write the query as CREATE VIEW")
	}

	var p *part
	var result resultFunc
	if HasStructure(bound.Call, columns) && len(call.Order) == 0 {
		p, result = c.acceptNonFinite(bound.Call, operands)
	} else {
		stored := bound.Expr(func(at int) ast.Expr { return b.StoredForm(operands[at]) })
		chunks := accumulators{bound}
		p = &part{Structure: Structure{Kind: "sql"}, name: " " + canonical(stored), grows: chunks, sql: bound}
		result = chunks.result
	}
	c.ref.Type, c.ref.Optional = bound.Type, bound.Optional
	return c.finish(e, route, p, result)
}

// acceptNonFinite builds a call for which HasStructure holds. args are its arguments without the constants.
func (c *binding) acceptNonFinite(call sqlagg.Call, args []ast.Expr) (*part, resultFunc) {
	for _, text := range call.Parameters {
		size, _ := strconv.ParseUint(text, 10, 32) // build rejects the result of an error
		args = append(args, &ast.Literal{Node: c.call.Node, Kind: ast.LiteralInt, Int: size, Text: text})
	}
	c.f = lookUp(call.Function)
	c.call = &ast.Call{Args: args}
	p, result := c.f.build(c)
	p.name += " of any float"
	p.finite = false
	if replacement := nonFiniteResults[call.Function]; replacement != nil {
		result = replacement
	}
	return p, func(dst, contents []byte) ([]byte, outcome) {
		dst, made := result(dst, contents)
		if made == overflow {
			made = present
		}
		return dst, made
	}
}

// floatTotal reads a floatSum, whose rounding error has no meaning once the sum is not finite.
func floatTotal(mean bool) resultFunc {
	return func(dst, slot []byte) ([]byte, outcome) {
		switch sum := float(slot, 1); {
		case math.IsInf(sum, 0):
			return finite(dst, sum)
		case mean:
			return floatSum{types.F64}.mean(dst, slot)
		}
		return floatSum{types.F64}.sum(dst, slot)
	}
}

func zeroForOneValue(variance resultFunc) resultFunc {
	return func(dst, slot []byte) ([]byte, outcome) {
		if word(slot, 0) == 1 {
			return finite(dst, 0)
		}
		return variance(dst, slot)
	}
}

// covarianceOrNaN is NaN if any value was infinite, wherever it came among the rows.
func covarianceOrNaN(freedom uint64) resultFunc {
	covariance := spread(products, freedom, false)
	return func(dst, slot []byte) ([]byte, outcome) {
		if word(slot, 0) > freedom && math.IsNaN(float(slot, squaresX)+float(slot, squaresY)) {
			return finite(dst, math.NaN())
		}
		return covariance(dst, slot)
	}
}

func correlationOrNaN(dst, slot []byte) ([]byte, outcome) {
	dst, made := correlation(dst, slot)
	if made == null && word(slot, 0) > 0 {
		return finite(dst, math.NaN())
	}
	return dst, made
}

// accumulators is a structure with states of package sqlagg, each with its length, for consecutive rows. Adding
// and merging append states. They are merged into one when the later ones outgrow the first, so a value is
// decoded only a few times however small the batches are.
//
// A structure that has exceeded types.MaxPayload consists of one empty state, and has no result.
type accumulators struct{ aggregate *sqlagg.Aggregate }

const oversized = "\x00"

// sqlOperands is the working memory with which an Input adds rows to accumulators.
type sqlOperands struct {
	*sqlagg.Input
	added       *sqlagg.Accumulator
	item, state []byte
}

func (a accumulators) add(dst, old []byte, in *operands, rows []uint32) []byte {
	o := in.sql
	defer o.added.Reset()
	if a.aggregate.Bounded() && len(old) > len(oversized) {
		var state []byte
		state, old = cutSized(old)
		must(o.added.Load(state))
	}
	for _, row := range rows {
		o.item = o.AppendItem(o.item[:0], int(row))
		o.added.Add(o.item)
	}
	o.item = o.added.AppendState(o.item[:0])
	if len(o.item) == 0 {
		return append(dst, old...)
	}
	o.state = appendSized(o.state[:0], o.item)
	return a.merge(dst, old, o.state)
}

func (a accumulators) merge(dst, earlier, later []byte) []byte {
	if string(earlier) == oversized || string(later) == oversized {
		return append(dst, oversized...)
	}
	start := len(dst)
	dst = append(append(dst, earlier...), later...)
	first, others := cutSized(dst[start:])
	full := len(dst)-start > types.MaxPayload
	if len(others) > len(first) || len(others) > 0 && (full || a.aggregate.Bounded()) {
		dst = appendSized(dst[:start], a.load(dst[start:]).AppendState(nil))
	}
	if len(dst)-start > types.MaxPayload {
		return append(dst[:start], oversized...)
	}
	return dst
}

func (a accumulators) load(contents []byte) *sqlagg.Accumulator {
	all, next := a.aggregate.NewAccumulator(nil), a.aggregate.NewAccumulator(nil)
	for len(contents) > 0 {
		var state []byte
		state, contents = cutSized(contents)
		must(next.Load(state))
		all.Merge(next)
	}
	return all
}

func (a accumulators) result(dst, contents []byte) ([]byte, outcome) {
	result, err := a.load(contents).AppendResult(dst)
	switch {
	case string(contents) == oversized || errors.Is(err, sqlagg.ErrTooLarge):
		return result, tooLarge
	case err != nil:
		return dst, overflow
	case len(result) == len(dst):
		return dst, null
	}
	return result, present
}
