// SPDX-License-Identifier: Apache-2.0

package session

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/pgtypes"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/host/wire"
)

const (
	// maxParameters is also the limit of PostgreSQL's protocol.
	maxParameters = 65_535
	// maxListDepth is the nesting up to which a JSON array without a context is a list.
	maxListDepth = 8
)

// statedTypes lists the types that a client can state for a parameter.
var statedTypes = []types.Scalar{
	types.String, types.Bytes, types.F64, types.Decimal, types.Datetime, types.Date, types.Time, types.Interval,
}

// numberTypes lists the types of JSON numbers. A list with several has the last of them.
var numberTypes = []types.Scalar{types.I64, types.Decimal, types.F64}

// A jsonArgument is the value of a parameter, as the native protocol and the HTTP API send it.
type jsonArgument struct {
	value json.RawMessage
	// stated is what the strings and fractions in value stand for. It is Invalid if the client does not say.
	stated types.Scalar
}

// planWithJSON compiles a statement and converts its arguments, which are the text of wire.Parameters.
// Every argument keeps its value, unless the statement itself casts it.
func (s *session) planWithJSON(
	ctx context.Context, stmt ast.Statement, text, parameters string,
) (*planned, query.Arguments, error) {
	values, err := parseArguments(parameters)
	if err != nil {
		return nil, nil, err
	}
	if count := parameterCount(stmt); count != len(values) {
		return nil, nil, errArgumentCount(count, len(values))
	}
	declared := make([]query.Column, len(values))
	for i, value := range values {
		declared[i] = value.declare()
	}
	p, err := s.newPlanned(ctx, stmt, text, declared)
	if err != nil {
		return nil, nil, err
	}

	// The context has chosen the types without the values. If some are too narrow, compile again. All
	// types are declared this time, so that none of the others can change.
	declared = slices.Clone(p.parameters)
	widened := false
	for i, parameter := range p.parameters {
		declared[i].Type, err = values[i].widen(parameter)
		if err != nil {
			return nil, nil, query.ParameterError(i+1, err)
		}
		widened = widened || !declared[i].Type.Equal(parameter.Type)
	}
	if widened {
		p, err = s.newPlanned(ctx, stmt, text, declared)
		if err != nil {
			return nil, nil, err
		}
	}

	arguments := make(query.Arguments, len(p.parameters))
	for i, parameter := range p.parameters {
		arguments[i], err = values[i].decode(parameter.Type)
		if err != nil {
			return nil, nil, query.ParameterError(i+1, err)
		}
	}
	return p, arguments, nil
}

func parseArguments(text string) ([]jsonArgument, error) {
	parameters, err := wire.ParseParameters(text)
	if err != nil || len(parameters.Values) > maxParameters {
		return nil, query.NewError(fault.QueryParameter, "the parameters must be a JSON array of at most 65,535 values",
			`to state types, send {"values": ["AP8="], "types": ["BYTES"]}`)
	}
	arguments := make([]jsonArgument, len(parameters.Values))
	for i, value := range parameters.Values {
		if !isUnicode(value) {
			return nil, query.ParameterError(i+1, query.NewError(fault.ValueEncoding,
				"the text has invalid UTF-8, or half of a surrogate pair", "send other data as bytes"))
		}
		arguments[i].value = value
	}
	for i, name := range parameters.Types {
		at := slices.IndexFunc(statedTypes, func(t types.Scalar) bool { return t.String() == name })
		if at >= 0 {
			arguments[i].stated = statedTypes[at]
		} else if name != "" {
			return nil, query.ParameterError(i+1, query.NewError(fault.QueryParameter,
				"its type is unknown", fmt.Sprintf("state one of %v, or an empty string", statedTypes)))
		}
	}
	return arguments, nil
}

// jsonEscape matches an escape of JSON. Its group is half of a surrogate pair that lacks the other.
var jsonEscape = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f])|\\.`)

// isUnicode reports whether json.Unmarshal would read a value without substituting U+FFFD.
func isUnicode(value []byte) bool {
	if bytes.Contains(value, []byte(`\ud`)) || bytes.Contains(value, []byte(`\uD`)) {
		for _, match := range jsonEscape.FindAllSubmatch(value, -1) {
			if match[1] != nil {
				return false
			}
		}
	}
	return utf8.Valid(value)
}

func parameterCount(stmt ast.Statement) int {
	switch stmt := stmt.(type) {
	case *ast.QueryStatement:
		return stmt.Parameters
	case *ast.Explain:
		return parameterCount(stmt.Statement)
	case *ast.Subscribe:
		return stmt.Parameters
	case *ast.Insert:
		return stmt.Parameters
	case *ast.Update:
		return stmt.Parameters
	case *ast.Delete:
		return stmt.Parameters
	}
	return 0
}

// declare describes an argument to the compiler. Most take the type of their context.
func (a jsonArgument) declare() query.Column {
	if a.value[0] == 'n' || a.value[0] == '{' {
		return query.Column{}
	}
	var value any
	decoder := json.NewDecoder(bytes.NewReader(a.value))
	decoder.UseNumber()
	_ = decoder.Decode(&value) // it is part of valid JSON

	own := a.ownType(value)
	switch leaf := own.Leaf(); {
	case own.Scalar == types.Bool, own.Scalar == types.I64, leaf == types.Bytes, leaf == types.F64:
		return query.Column{Type: own}
	case own.Scalar == types.Decimal:
		return query.Column{OID: pgtypes.NumericOID}
	default:
		return query.Column{Fallback: own, MayBeBytes: leaf == types.String && a.stated == types.Invalid}
	}
}

// ownType returns the type that a decoded value has without a context. Its leaf is Invalid for an array
// with objects, or with elements of different types.
func (a jsonArgument) ownType(value any) types.Type {
	// Strip one level of arrays at a time, until only scalars are left.
	level, depth := []any{value}, 0
	for ; depth < maxListDepth; depth++ {
		elements, ok := flatten(level)
		if !ok {
			break
		}
		level = elements
	}

	t := types.Of(types.String)
	for i, value := range level {
		scalar := a.scalarOf(value)
		mine, other := slices.Index(numberTypes, scalar), slices.Index(numberTypes, t.Scalar)
		switch {
		case i == 0, other >= 0 && mine > other:
			t = types.Of(scalar)
		case scalar != t.Scalar && (mine < 0 || other < 0):
			t = types.Type{}
		}
	}
	if t.Scalar == types.Decimal {
		t = sqlapi.AnyDecimal
	}
	for range depth {
		t = types.ListOf(t)
	}
	return t
}

// flatten returns the elements of some arrays, without nulls. It reports false unless values has only
// arrays, and at least one.
func flatten(values []any) (elements []any, ok bool) {
	for _, value := range values {
		list, isList := value.([]any)
		if !isList {
			return nil, false
		}
		elements = append(elements, list...)
	}
	return slices.DeleteFunc(elements, func(element any) bool { return element == nil }), len(values) > 0
}

// scalarOf returns the type of a decoded value, or Invalid for an array or object.
func (a jsonArgument) scalarOf(value any) types.Scalar {
	switch value := value.(type) {
	case bool:
		return types.Bool
	case string:
		return cmp.Or(a.stated, types.String)
	case json.Number:
		if _, err := value.Int64(); err == nil && value != "-0" { // only a float keeps that sign
			return types.I64
		}
		return types.Decimal
	}
	return types.Invalid
}

// widen returns the type of a parameter, or a wider one if that would change the argument.
func (a jsonArgument) widen(parameter query.Column) (types.Type, error) {
	// Like a string literal, text is a date even if a time of day follows.
	isTextForTime := a.stated == types.String && parameter.Type.Has(types.Date, types.Time)
	switch {
	case parameter.Converted, isTextForTime:
		return parameter.Type, nil
	case parameter.MayBeText && a.value[0] == '"' && pgtypes.LosesSpelling(parameter.Type, a.value[1:len(a.value)-1]):
		return types.Of(types.String), nil
	}
	return pgtypes.Widen(a.preferStated(parameter.Type), pgtypes.JSONOID, pgtypes.Text, a.value)
}

// decode returns an array with one value, which has the form that JSON replies use for its type.
func (a jsonArgument) decode(t types.Type) (arrow.Array, error) {
	builder := array.NewBuilder(memory.DefaultAllocator, t.Arrow())
	text, isString := string(a.value), a.value[0] == '"'
	if isString {
		_ = json.Unmarshal(a.value, &text) // it is part of valid JSON
	}
	switch {
	case a.value[0] == 'n':
		builder.AppendNull()
	case t.Leaf() == types.Bytes && a.stated != types.Invalid && a.stated != types.Bytes:
		return nil, query.NewError(fault.SQLType, "expected BYTES, found "+a.stated.String(),
			"pass bytes, or convert the text, as in encode($1)")
	case t.Scalar == types.Bytes:
		data, err := base64.StdEncoding.DecodeString(text)
		if err != nil || !isString {
			return nil, query.NewError(fault.ValueSyntax, "the text is not base64", "")
		}
		builder.(*array.BinaryBuilder).Append(data)
	default:
		if err := pgtypes.NewDecoder(t, pgtypes.JSONOID, pgtypes.Text)(builder, []byte(text)); err != nil {
			return nil, err
		}
	}
	return builder.NewArray(), nil
}
