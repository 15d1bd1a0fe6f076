// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"strings"

	"github.com/nervix-go/nervix/host/expr/nested"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

func init() {
	for _, f := range nested.Functions() {
		registerSQLCheck(f.Name, func(c *checker, e *ast.Call) operand { return c.nestedCall(e, &f, c.exprs(e.Args)) })
	}
	registerSQLCheck("sql_list_aggregate", (*checker).listAggregate)
}

// listAggregate checks sql_list_aggregate(list, 'name', 'parameter', ...).
func (c *checker) listAggregate(e *ast.Call) operand {
	if len(e.Args) < 2 {
		return c.wrongArguments(e)
	}
	var texts []string
	for _, arg := range e.Args[1:] {
		literal, ok := arg.(*ast.Literal)
		if !ok {
			return c.wrongArguments(e)
		}
		texts = append(texts, literal.Text)
	}
	list := c.expr(e.Args[0])
	if !list.typ.IsList() {
		return c.wrongArguments(e)
	}
	f, err := nested.Aggregate(texts[0], texts[1:], list.typ.Item())
	if err != nil {
		return c.report(e.Where(), fault.ExprType, err.Error(), "")
	}
	return c.nestedCall(e, f, []operand{list})
}

// nestedCall checks a call of a function of package nested.
func (c *checker) nestedCall(e *ast.Call, f *nested.Function, args []operand) operand {
	if !c.all(args...) {
		return bad(e.Where())
	}
	at := newSite(strings.TrimPrefix(f.Name, SQLPrefix), types.Type{}, args)
	binding, ok := f.Bind(at.types)
	if !ok {
		return c.wrongArguments(e)
	}
	if !c.listFits(e.Where(), binding.Result) {
		return bad(e.Where())
	}
	at.result = binding.Result
	v := c.derived(at.result, &nestedCall{call{site: at}, f.Run, binding.Strict}, args...)
	v.optional = binding.Optional
	for i, arg := range args {
		v.optional = v.optional || arg.optional && binding.Strict[i]
	}
	c.growth.Result += float64(len(args)) / 2 // numbers can become part of the value
	if f.Expands {
		c.expectGrowth(unknownFactor)
	}
	return v
}

// expectGrowth notes that the operation in work typically multiplies the size of its operands by a
// factor, and in the worst case as much as a replacement that is read from a column.
func (c *checker) expectGrowth(factor float64) {
	c.growth.Result = min(max(c.growth.Result, 1)*factor, maxWork)
	c.underestimate = max(c.underestimate, columnFactor/factor)
}

func (c *checker) wrongArguments(e *ast.Call) operand {
	name := strings.TrimPrefix(string(e.Name.Name), SQLPrefix)
	return c.report(e.Where(), fault.ExprType, name+" does not take these arguments", "")
}

// A valueReader reads the rows of a column as values of package nested.
type valueReader struct {
	column
	view *nested.Column
}

// readValues evaluates nodes of the given types, and reports whether all results are constant.
func (r *run) readValues(nodes []node, of []types.Type, sel []byte) (readers []valueReader, konst bool) {
	konst = true
	for i, n := range nodes {
		reader := valueReader{column: n.eval(r, sel)}
		if !reader.null() {
			reader.view = nested.View(reader.data(), of[i])
		}
		readers = append(readers, reader)
		konst = konst && reader.konst
	}
	return readers, konst
}

func (v *valueReader) value(row int) nested.Value {
	if !validAt(v.valid, v.at(row)) {
		return nested.Value{}
	}
	return v.view.At(v.at(row))
}

// rowsOf returns the length of a result.
func (r *run) rowsOf(konst bool) int {
	if konst {
		return 1
	}
	return r.n
}

// built moves the values of a builder to a column of this evaluation.
func (r *run) built(b *nested.Builder, t types.Type, konst bool) column {
	r.produce(b.Size())
	return r.own(b.Finish(r.env.alloc()), t, konst)
}

// nestedCall runs a function of package nested for each selected row.
type nestedCall struct {
	call   call
	run    func(*nested.Call)
	strict []bool
}

func (x *nestedCall) eval(r *run, sel []byte) column {
	args, konst := r.readValues(x.call.args, x.call.types, sel)
	// The frame only reports failures. The values are collected in the builder.
	f := frame{run: r, call: &x.call, sel: sel, out: column{n: r.rowsOf(konst), konst: konst}, limit: r.textLimit()}
	state := nested.Call{Row: f.row(), Args: make([]nested.Value, len(args)), Types: x.call.types}
	state.Out = nested.NewBuilder(x.call.result, state.Row)
	for row := range f.out.n {
		wanted := f.wanted(row)
		for i := range args {
			state.Args[i] = args[i].value(row)
			wanted = wanted && !(x.strict[i] && state.Args[i].IsNull())
		}
		if !wanted {
			state.Out.AppendNull()
		} else if defect := state.Compute(x.run); defect != nil {
			f.reject(row, defect)
		}
	}
	return r.built(state.Out, x.call.result, konst)
}
