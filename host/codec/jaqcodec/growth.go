// SPDX-License-Identifier: Apache-2.0

package jaqcodec

import (
	"errors"
	"reflect"

	"github.com/itchyny/gojq"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// Counting steps does not bound memory, because one step can double a value. The operators and functions
// that concatenate are therefore replaced by versions that fail if their result is too long. That stops
// runaway loops and repetitions. It is no sandbox: other functions can still build large values.

const (
	maxString   = types.MaxPayload
	maxElements = 4 << 20
)

var errGrowth = errors.New("a string or array is too long")

// guards defines the replacements. As with the operators, the right operand is evaluated first.
const guards = `
def _plus(l; $r): l + $r | _bounded;
def _times(l; $r): l | _repeatable($r) | . * $r;
def _plus_update(l; $r): l |= (. + $r | _bounded);
def _times_update(l; $r): l |= (_repeatable($r) | . * $r);
def _unbounded_add: add; def add: _unbounded_add | _bounded;
def _unbounded_join($s): join($s); def join($s): _unbounded_join($s) | _bounded;
def _unbounded_tojson: tojson; def tojson: _unbounded_tojson | _bounded;
.`

// compileGuarded compiles a query with the replacements. It modifies the query.
func compileGuarded(query *gojq.Query) (*gojq.Code, error) {
	prelude, err := gojq.Parse(guards)
	if err != nil {
		return nil, err
	}
	guard(reflect.ValueOf(query))
	query.FuncDefs = append(prelude.FuncDefs, query.FuncDefs...)
	return gojq.Compile(query, gojq.WithFunction("_bounded", 0, 0, bounded), gojq.WithFunction("_repeatable", 1, 1, repeatable))
}

func bounded(v any, _ []any) any {
	text, _ := v.(string)
	if list, _ := v.([]any); len(text) > maxString || len(list) > maxElements {
		return errGrowth
	}
	return v
}

// repeatable returns v unless its product with the argument would repeat a string too often.
func repeatable(v any, args []any) any {
	for _, pair := range [...][2]any{{v, args[0]}, {args[0], v}} {
		text, _ := pair[0].(string)
		if len(text) > 0 && gojq.TypeOf(pair[1]) == "number" && gojq.Compare(pair[1], maxString/len(text)) > 0 {
			return errGrowth
		}
	}
	return v
}

// guard rewrites the syntax tree below v.
func guard(v reflect.Value) {
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			guard(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			guard(v.Field(i))
		}
	case reflect.Pointer:
		if v.IsNil() {
			return
		}
		guard(v.Elem())
		switch node := v.Interface().(type) {
		case *gojq.Query:
			names := map[gojq.Operator]string{
				gojq.OpAdd: "_plus", gojq.OpMul: "_times", gojq.OpUpdateAdd: "_plus_update", gojq.OpUpdateMul: "_times_update",
			}
			if name := names[node.Op]; name != "" {
				*node = gojq.Query{FuncDefs: node.FuncDefs, Term: call(name, node.Left, node.Right)}
			}
		case *gojq.Term:
			if node.Type == gojq.TermTypeString && len(node.Str.Queries) > 0 { // an interpolation
				text := &gojq.Query{Term: &gojq.Term{Type: gojq.TermTypeString, Str: node.Str}}
				node.Type, node.Str = gojq.TermTypeQuery, nil
				node.Query = &gojq.Query{Left: text, Op: gojq.OpPipe, Right: &gojq.Query{Term: call("_bounded")}}
			}
		}
	}
}

func call(name string, args ...*gojq.Query) *gojq.Term {
	return &gojq.Term{Type: gojq.TermTypeFunc, Func: &gojq.Func{Name: name, Args: args}}
}
