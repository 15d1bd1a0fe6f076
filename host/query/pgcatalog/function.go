// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A function is one overload of a function of the catalog.
type function struct {
	sqlapi.CatalogFunction
	// acceptsNull is false if a null argument makes the result null.
	acceptsNull bool
	// apply returns a list of rows if the function has Columns.
	apply func(*call) value
}

// A call has the arguments of a function. Each is an int64, a string or nil.
type call struct {
	*Reader
	args []value
}

// arg returns NULL for an argument that is left out.
func (c *call) arg(i int) value {
	if i >= len(c.args) {
		return nil
	}
	return c.args[i]
}

// text, int and bool return a zero value for an argument that is null or left out.
func (c *call) text(i int) string {
	text, _ := c.arg(i).(string)
	return text
}

func (c *call) int(i int) int64 {
	n, _ := c.arg(i).(int64)
	return n
}

func (c *call) bool(i int) bool { return c.text(i) == "true" }

// A functionTable has all functions. The first overload of a name that fits a call is used.
type functionTable struct {
	byID   []*function
	byName map[string][]*sqlapi.CatalogFunction
}

var functions = sync.OnceValue(func() *functionTable {
	t := &functionTable{byName: map[string][]*sqlapi.CatalogFunction{}}
	addSessionFunctions(t)
	addObjectFunctions(t)
	addAliasFunctions(t)
	addPrivilegeFunctions(t)
	addLockFunctions(t)
	addAbsentFeatures(t)
	return t
})

// add defines a function by a signature such as "name|alias(text, int4?) text", in which "?" marks an
// optional parameter. A result such as "(x text, n int4)" has the columns of any number of rows.
func (t *functionTable) add(signature string, apply func(*call) value) *function {
	names, rest, _ := strings.Cut(signature, "(")
	parameters, result, _ := strings.Cut(rest, ") ")
	f := &function{apply: apply}
	f.ID, f.Result = len(t.byID), result
	if columns, returnsRows := strings.CutPrefix(result, "("); returnsRows {
		for column := range strings.SplitSeq(strings.TrimSuffix(columns, ")"), ", ") {
			name, typeName, _ := strings.Cut(column, " ")
			f.Columns = append(f.Columns, sqlapi.CatalogColumn{Name: name, Type: typeName})
		}
	}
	for parameter := range strings.FieldsSeq(parameters) {
		f.Parameters = append(f.Parameters, strings.TrimRight(parameter, ",?"))
		if !strings.Contains(parameter, "?") {
			f.Required++
		}
	}
	t.byID = append(t.byID, f)
	for name := range strings.SplitSeq(names, "|") {
		t.byName[name] = append(t.byName[name], &f.CatalogFunction)
	}
	return f
}

// addEffect is add for a function that changes the session or waits.
func (t *functionTable) addEffect(signature string, apply func(*call) value) {
	t.add(signature, apply).HasEffect = true
}

func always(v value) func(*call) value { return func(*call) value { return v } }

// FindFunction returns the overloads of a function, or nil if the catalog has none of that name. They must
// not be changed.
func FindFunction(name string) []*sqlapi.CatalogFunction { return functions().byName[name] }

// HasEffect reports whether a function changes the session or waits.
func HasEffect(name string) bool {
	return slices.ContainsFunc(FindFunction(name), func(f *sqlapi.CatalogFunction) bool { return f.HasEffect })
}

// Call computes the function with an ID, appends its result, and returns the size of that in bytes. It fails
// with a *query.Error, an error of the session or the account, or the cause of ctx.
func (x *Reader) Call(ctx context.Context, id int, arguments []any, result array.Builder) (bytes int, err error) {
	defer recoverAbort(&err)
	x.ctx = ctx
	all := functions().byID
	if id < 0 || id >= len(all) || len(arguments) < all[id].Required || all[id].HasEffect && !x.session.AllowsEffects {
		fail(fault.SQLUnsupported, "this call of the catalog is not valid") // a user's function can call the kernel
	}
	var v value
	if f := all[id]; f.acceptsNull || !slices.Contains(arguments, nil) {
		v = f.apply(&call{x, arguments})
	}
	appendValue(result, v)
	return valueSize(v), context.Cause(ctx)
}
