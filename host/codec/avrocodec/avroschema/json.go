// SPDX-License-Identifier: Apache-2.0

package avroschema

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"math"
	"strconv"

	"github.com/nervix-go/nervix/host/codec/jsontext"
)

// The JSON of a datum is limited in proportion to its size, because a few bytes can stand for any
// number of nulls or field names.
const (
	jsonBaseBytes = 2 * MaxBytes
	jsonPerByte   = 64
	jsonMaxBytes  = 256 << 20

	tooLarge = -4 // in place of an offset
)

// AppendJSON appends a datum as the JSON converter of Kafka Connect would write it. A union is its
// value, bytes are in base64, and a logical type is its underlying value. Errors quote no data.
func (t *Type) AppendJSON(dst, datum []byte) ([]byte, error) {
	limit := min(jsonBaseBytes+jsonPerByte*len(datum), jsonMaxBytes)
	w := jsonWriter{data: datum, out: dst, limit: len(dst) + limit}
	switch end := w.value(t, 0, 0); {
	case end == tooLarge:
		return dst, errors.New("the Avro datum expands to more than " + strconv.Itoa(limit>>20) + " MiB")
	case end < 0:
		return dst, errors.New("invalid Avro: " + Problem(end))
	case end < len(datum):
		return dst, errors.New("invalid Avro: " + strconv.Itoa(len(datum)-end) + " bytes follow the datum")
	}
	return w.out, nil
}

// jsonWriter converts one datum. Its methods return the offset after a value, or a negative code.
type jsonWriter struct {
	data, out []byte
	limit     int
}

func (w *jsonWriter) value(t *Type, i, depth int) int {
	switch {
	case i < 0:
		return i
	case depth > MaxDepth:
		return TooDeep
	case len(w.out) > w.limit:
		return tooLarge
	}
	switch t.Kind {
	case Union:
		branch, next := ReadLong(w.data, i)
		if uint64(branch) >= uint64(len(t.Branches)) {
			return Malformed
		}
		return w.value(t.Branches[branch], next, depth+1)
	case Record:
		w.out = append(w.out, '{')
		for n := 0; n < len(t.Fields) && i >= 0; n++ {
			w.separate()
			w.out = append(jsontext.AppendString(w.out, t.Fields[n].Name), ':')
			i = w.value(t.Fields[n].Type, i, depth+1)
		}
		w.out = append(w.out, '}')
	case Array:
		w.out = append(w.out, '[')
		i = w.items(t, i, depth+1)
		w.out = append(w.out, ']')
	case Map:
		w.out = append(w.out, '{')
		i = w.items(t, i, depth+1)
		w.out = append(w.out, '}')
	default:
		return w.scalar(t, i)
	}
	return i
}

// separate writes a comma, except at the start of an object or array.
func (w *jsonWriter) separate() {
	if last := w.out[len(w.out)-1]; last != '{' && last != '[' {
		w.out = append(w.out, ',')
	}
}

func (w *jsonWriter) items(t *Type, i, depth int) int {
	for i >= 0 {
		var count int64
		count, _, i = ReadBlock(w.data, i)
		if count == 0 {
			break
		}
		for ; count > 0 && i >= 0; count-- {
			w.separate()
			if t.Kind == Map {
				var key []byte
				key, i = ReadBytes(w.data, i)
				w.out = append(jsontext.AppendString(w.out, key), ':')
			}
			i = w.value(t.Items, i, depth)
		}
	}
	return i
}

func (w *jsonWriter) scalar(t *Type, i int) int {
	end := t.Skip(w.data, i)
	if end < 0 {
		return end
	}
	content := w.data[i:end]
	if t.Kind == String || t.Kind == Bytes {
		content, _ = ReadBytes(w.data, i)
	}
	switch t.Kind {
	case Boolean:
		if content[0] > 1 {
			return Malformed
		}
		w.out = strconv.AppendBool(w.out, content[0] == 1)
	case Int, Long:
		n, _ := ReadLong(w.data, i)
		w.out = strconv.AppendInt(w.out, n, 10)
	case Enum:
		n, _ := ReadLong(w.data, i)
		if uint64(n) >= uint64(len(t.Symbols)) {
			return Malformed
		}
		w.out = jsontext.AppendString(w.out, t.Symbols[n])
	case Float:
		// Widening through the shortest text keeps 0.1 from becoming 0.10000000149.
		x := float64(math.Float32frombits(binary.LittleEndian.Uint32(content)))
		x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'g', -1, 32), 64)
		w.out = jsontext.AppendFloat(w.out, x)
	case Double:
		w.out = jsontext.AppendFloat(w.out, math.Float64frombits(binary.LittleEndian.Uint64(content)))
	case String:
		w.out = jsontext.AppendString(w.out, content)
	case Bytes, Fixed:
		w.out = append(base64.StdEncoding.AppendEncode(append(w.out, '"'), content), '"')
	default:
		w.out = append(w.out, "null"...)
	}
	return end
}
