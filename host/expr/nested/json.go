// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"bytes"
	"iter"
	"math"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

// The JSON functions build no tree. They validate a document once, and then work on slices of its text.
type json = builtin.JSON

// parse validates an argument. It returns nil for null, and also after failing the row.
func (c *Call) parse(arg Value) json {
	if arg.IsNull() {
		return nil
	}
	c.Spend(arg.Len())
	doc, defect := builtin.ParseJSON(arg.bytes())
	if defect != nil {
		c.Defect = defect
	}
	return doc
}

// parts returns v.Parts, and accounts for the time of the scan.
func (c *Call) parts(v json) iter.Seq2[json, json] {
	c.Spend(len(v))
	return v.Parts
}

func (c *Call) count(v json) (n int) {
	for range c.parts(v) {
		n++
	}
	return n
}

// content returns the text of a JSON string. It is valid until the next call.
func (c *Call) content(quoted json) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	c.Meter.Charge(max(len(quoted)-cap(c.key), 0))
	c.key = builtin.AppendJSONString(c.key[:0], quoted)
	return c.key
}

// jsonType returns the name that json_type has for a value.
func jsonType(v json) string {
	switch {
	case v.IsNull():
		return "NULL"
	case v.IsObject():
		return "OBJECT"
	case v.IsArray():
		return "ARRAY"
	case v.IsString():
		return "VARCHAR"
	case v[0] == 't' || v[0] == 'f':
		return "BOOLEAN"
	case !isInteger(v):
	case v[0] == '-':
		if _, err := strconv.ParseInt(string(v), 10, 64); err == nil {
			return "BIGINT"
		}
	default:
		if _, err := strconv.ParseUint(string(v), 10, 64); err == nil {
			return "UBIGINT"
		}
	}
	return "DOUBLE"
}

func isInteger(text []byte) bool { return len(bytes.TrimLeft(text, "-0123456789")) == 0 }

// finiteFloat returns the value of a number that has a fraction or an exponent, and fits in a DOUBLE.
func finiteFloat(v json) (x float64, ok bool) {
	if isInteger(v) || jsonType(v) != "DOUBLE" {
		return 0, false
	}
	x, err := strconv.ParseFloat(string(v), 64)
	return x, err == nil && math.Abs(x) <= math.MaxFloat64
}

// writeJSON writes v without spaces, and with canonical strings and numbers. A missing value is null.
func (c *Call) writeJSON(v json) {
	switch x, isFloat := finiteFloat(v); {
	case v == nil:
		c.writeString("null")
	case isFloat:
		c.writeFloat(x)
	case v.IsString():
		c.writeJSONString(c.content(v))
	case v.IsObject() || v.IsArray():
		c.rewrite(v, c.writeMember)
	case string(v) == "-0":
		c.write('0')
	default:
		c.write(v...)
	}
}

// rewrite writes the brackets of an object or array, and calls part for what is between them. It
// writes other values unchanged.
func (c *Call) rewrite(v json, part func(key, value json)) {
	if !v.IsObject() && !v.IsArray() {
		c.writeJSON(v)
		return
	}
	c.write(v[0])
	for key, value := range c.parts(v) {
		part(key, value)
	}
	c.write(v[len(v)-1])
}

// separate writes a comma, unless the next part is the first of its object or array.
func (c *Call) separate() {
	if n := len(c.Text); n > 0 && c.Text[n-1] != '{' && c.Text[n-1] != '[' {
		c.write(',')
	}
}

// beginPart writes what precedes a value in an object or, if key is nil, in an array.
func (c *Call) beginPart(key json) {
	if key == nil {
		c.separate()
	} else {
		c.beginMember(c.content(key))
	}
}

func (c *Call) beginMember(name []byte) {
	c.separate()
	c.writeJSONString(name)
	c.write(':')
}

func (c *Call) writeMember(key, value json) {
	c.beginPart(key)
	c.writeJSON(value)
}

func (c *Call) writeJSONString(text []byte) {
	const digits = "0123456789ABCDEF"
	c.write('"')
	start := 0
	for i, char := range text {
		if char >= ' ' && char != '"' && char != '\\' {
			continue
		}
		c.write(text[start:i]...)
		start = i + 1
		if short := strings.IndexByte("\"\\\b\f\n\r\t", char); short >= 0 {
			c.write('\\', `"\bfnrt`[short])
		} else {
			c.write('\\', 'u', '0', '0', digits[char>>4], digits[char&15])
		}
	}
	c.write(text[start:]...)
	c.write('"')
}

var exponentPadding = strings.NewReplacer("e+", "e", "e-0", "e-")

// writeFloat writes the shortest number that reads back as x, always with a point or an exponent.
func (c *Call) writeFloat(x float64) {
	switch size := math.Abs(x); {
	case math.IsInf(x, 1):
		c.writeString("Infinity")
	case math.IsInf(x, -1):
		c.writeString("-Infinity")
	case size != 0 && size < 1e-6 || size >= 1e21:
		c.writeString(exponentPadding.Replace(strconv.FormatFloat(x, 'e', -1, 64)))
	default:
		c.write(strconv.AppendFloat(make([]byte, 0, 32), x, 'f', -1, 64)...)
		if x == math.Trunc(x) {
			c.writeString(".0")
		}
	}
}
