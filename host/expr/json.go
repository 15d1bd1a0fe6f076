// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"

	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

const (
	notAPath = "this is not a JSON path"
	pathHint = `write $ and up to 64 steps .name, ["any name"] or [0], as in '$.items[0].price'; there are no wildcards`
)

// singlePath parses an absolute path that names at most one value.
func singlePath(text string) (path jsonpath.Path, ok bool) {
	path, err := jsonpath.Parse(text)
	hasWildcard := slices.ContainsFunc(path.Steps, func(s jsonpath.Step) bool { return s.Wildcard })
	return path, err == nil && path.Absolute && !hasWildcard
}

// jsonQuery is the kernel of json_query.
func jsonQuery(s site) node {
	x := &jsonValue{path: s.literals.path}
	return write1(func(r *builtin.Row, doc []byte) {
		if value := x.find(r, doc); value != nil {
			r.Grow(len(value))
			text := bytes.NewBuffer(r.Text)
			_ = json.Compact(text, value) // find has validated it
			r.Text = text.Bytes()
		}
	})(s)
}

// json checks JSON_VALUE, TRY_JSON_VALUE and JSON_EXISTS.
func (c *checker) json(e *ast.Call) operand {
	name := strings.ToUpper(string(e.Name.Name))
	doc, text := c.expr(e.Args[0]), e.Args[1].(*ast.Literal)
	path, isPath := singlePath(text.Text)
	switch {
	case !c.typed(doc):
		return bad(e.Where())
	case doc.typ.Scalar != types.String:
		return c.report(doc.span, fault.ExprType, name+" needs a STRING that holds JSON, not "+doc.typ.String(),
			ConversionHint(doc.typ, stringType))
	case !isPath:
		return c.report(text.Span, fault.ExprConstant, notAPath, pathHint)
	case e.As.IsComposite():
		return c.report(e.Where(), fault.ExprType, name+" cannot return "+e.As.String(),
			"read each scalar with its own path, or declare the field with this type where it is decoded")
	case e.As.Leaf() == types.Datetime || e.As.Leaf().Temporal() || e.As.Leaf() == types.Bytes:
		return c.report(e.Where(), fault.ExprType, "JSON has no "+e.As.Leaf().String()+" values",
			"read the value AS STRING, and convert it with AS DATETIME, parse_datetime or base64_decode")
	case !c.listFits(e.Where(), e.As):
		return bad(e.Where())
	}
	x := &jsonValue{path: path.Steps, lenient: name == "TRY_JSON_VALUE"}
	if name == "JSON_EXISTS" {
		at := newSite(name, types.Of(types.Bool), []operand{doc})
		return c.derived(at.result, try1(x.exists)(at), doc)
	}
	x.mismatch = &builtin.Defect{Unparsable: true, Text: "the value at " + path.String() + " is not of type " + e.As.String()}
	v := c.derived(e.As, x.kernel(e.As)(newSite(name, e.As, []operand{doc})), doc)
	v.optional = true
	return v
}

// jsonValue extracts the value at a path.
type jsonValue struct {
	path     []jsonpath.Step
	lenient  bool // failures become nulls
	mismatch *builtin.Defect
}

func (x *jsonValue) exists(r *builtin.Row, doc []byte) bool {
	value, defect := builtin.FindJSON(doc, x.path)
	r.Defect = defect
	return value != nil
}

// find returns the text of the value. If it is missing, null or in an invalid document, find sets the
// row's defect and returns nil.
func (x *jsonValue) find(r *builtin.Row, doc []byte) []byte {
	value, defect := builtin.FindJSON(doc, x.path)
	switch {
	case defect != nil:
		x.fail(r, defect)
	case value == nil || value[0] == 'n':
		r.Defect = builtin.Null
	default:
		return value
	}
	return nil
}

func (x *jsonValue) fail(r *builtin.Row, defect *builtin.Defect) {
	if r.Defect = defect; x.lenient {
		r.Defect = builtin.Null
	}
}

func (x *jsonValue) kernel(t types.Type) kernel {
	switch {
	case t.IsList():
		return strict(x.lists)
	case t.Scalar == types.String:
		return write1(func(r *builtin.Row, doc []byte) {
			if value := x.find(r, doc); value != nil && value[0] == '"' {
				r.Grow(len(value))
				r.Text = builtin.AppendJSONString(r.Text, value)
			} else if value != nil {
				x.fail(r, x.mismatch)
			}
		})
	case t.Scalar == types.Decimal:
		return strict(x.decimals)
	case t.Scalar == types.Bool:
		return jsonScalar(x, t.Scalar, jsonBool)
	case t.Scalar.Float():
		return jsonScalar(x, t.Scalar, jsonFloat)
	default:
		return jsonScalar(x, t.Scalar, jsonInteger)
	}
}

func jsonScalar[R outcome](x *jsonValue, kind types.Scalar, convert func([]byte, types.Scalar) (R, bool)) kernel {
	return try1(func(r *builtin.Row, doc []byte) (zero R) {
		if value := x.find(r, doc); value != nil {
			if v, ok := convert(value, kind); ok {
				return v
			}
			x.fail(r, x.mismatch)
		}
		return zero
	})
}

func (x *jsonValue) decimals(f *frame) {
	row, docs, out := f.row(), f.args[0].texts(), decimal.View(f.out.fixed)
	clear(out)
	for i := range out {
		if !f.wanted(i) {
			continue
		}
		if value := x.find(row, docs.At(i)); value != nil {
			var ok bool
			if out[i], ok = jsonDecimal(value, f.call.result); !ok {
				x.fail(row, x.mismatch)
			}
		}
		if row.Defect != nil {
			f.failed(i, row)
		}
	}
}

// jsonDecimal reads a number, which may be in quotes.
func jsonDecimal(value []byte, t types.Type) (decimal.Value, bool) {
	v, err := decimal.Parse(bytes.Trim(value, `"`), int(t.Precision), int(t.Scale))
	return v, err == nil
}

func jsonBool(value []byte, _ types.Scalar) (_, ok bool) {
	return value[0] == 't', value[0] == 't' || value[0] == 'f'
}

func jsonFloat(value []byte, kind types.Scalar) (float64, bool) {
	if value[0] != '-' && value[0]-'0' > 9 {
		return 0, false
	}
	f, err := strconv.ParseFloat(string(value), 64)
	return f, err == nil && (kind == types.F64 || !math.IsInf(float64(float32(f)), 0))
}

// jsonInteger returns the bits of an integer. Plain digits are exact; other numbers are first rounded
// to the nearest F64.
func jsonInteger(value []byte, kind types.Scalar) (uint64, bool) {
	f := 0.0
	switch {
	case value[0] != '-' && value[0]-'0' > 9:
		return 0, false
	case bytes.ContainsAny(value, ".eE"):
		var ok bool
		if f, ok = jsonFloat(value, types.F64); !ok || f != math.Trunc(f) {
			return 0, false
		}
	case kind.Signed():
		n, err := strconv.ParseInt(string(value), 10, kind.Bits())
		return uint64(n), err == nil
	case string(value) != "-0":
		n, err := strconv.ParseUint(string(value), 10, kind.Bits())
		return n, err == nil
	}
	limit := math.Ldexp(1, kind.Bits())
	if kind.Signed() {
		return uint64(int64(f)), -limit/2 <= f && f < limit/2
	}
	return uint64(f), 0 <= f && f < limit
}

func (x *jsonValue) lists(f *frame) {
	t, row, docs := f.call.result, f.row(), f.args[0].texts()
	b := array.NewBuilder(cleared{f.run.env.alloc()}, t.Arrow())
	defer b.Release()
	for i := range f.out.n {
		var value []byte
		if f.wanted(i) {
			// A builder cannot take elements back, so the value is validated first. The narrowest
			// element has two bytes of text and takes eight.
			if value = x.find(row, docs.At(i)); value != nil && !jsonFits(value, t) {
				x.fail(row, x.mismatch)
			} else if 4*len(value) > f.limit-f.size {
				row.Defect = builtin.NoRoom
			}
		}
		if row.Defect != nil {
			f.reject(i, row.Defect)
			value, row.Defect = nil, nil
		}
		if value == nil {
			b.AppendNull()
			continue
		}
		f.size += 4 * len(value)
		f.run.produce(4 * len(value))
		appendJSON(b, value, t, row)
	}
	f.out = f.run.own(b.NewArray(), t, f.out.konst)
}

// jsonFits reports whether a value has type t.
func jsonFits(value []byte, t types.Type) (ok bool) {
	switch {
	case t.IsList():
		count, item := uint32(0), t.Item()
		ok = value[0] == '[' && builtin.JSONElements(value, func(element []byte) bool {
			count++
			return jsonFits(element, item)
		})
		return ok && (t.Scalar == types.Vec || count == t.Dims[0])
	case t.Scalar == types.String:
		return value[0] == '"'
	case t.Scalar == types.Bool:
		_, ok = jsonBool(value, t.Scalar)
	case t.Scalar == types.Decimal:
		_, ok = jsonDecimal(value, t)
	case t.Scalar.Float():
		_, ok = jsonFloat(value, t.Scalar)
	default:
		_, ok = jsonInteger(value, t.Scalar)
	}
	return ok
}

// appendJSON appends a value for which jsonFits is true. It uses row.Text as a buffer.
func appendJSON(b array.Builder, value []byte, t types.Type, row *builtin.Row) {
	var n uint64
	var f float64
	if t.Scalar.Integer() {
		n, _ = jsonInteger(value, t.Scalar)
	} else if t.Scalar.Float() {
		f, _ = jsonFloat(value, t.Scalar)
	}
	switch b := b.(type) {
	case array.ListLikeBuilder:
		b.Append(true)
		item := t.Item()
		builtin.JSONElements(value, func(element []byte) bool {
			appendJSON(b.ValueBuilder(), element, item, row)
			return true
		})
	case *array.StringBuilder:
		row.Text = builtin.AppendJSONString(row.Text[:0], value)
		b.BinaryBuilder.Append(row.Text)
	case *array.BooleanBuilder:
		b.Append(value[0] == 't')
	case *array.Decimal128Builder:
		v, _ := jsonDecimal(value, t)
		b.Append(decimal128.New(v.Hi, v.Lo))
	case *array.Float64Builder:
		b.Append(f)
	case *array.Float32Builder:
		b.Append(float32(f))
	case *array.Int64Builder:
		b.Append(int64(n))
	case *array.Int32Builder:
		b.Append(int32(n))
	case *array.Int16Builder:
		b.Append(int16(n))
	case *array.Int8Builder:
		b.Append(int8(n))
	case *array.Uint64Builder:
		b.Append(n)
	case *array.Uint32Builder:
		b.Append(uint32(n))
	case *array.Uint16Builder:
		b.Append(uint16(n))
	case *array.Uint8Builder:
		b.Append(uint8(n))
	}
}
