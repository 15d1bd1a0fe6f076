// SPDX-License-Identifier: Apache-2.0

package binlog

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// The types of values in MySQL's binary JSON.
const (
	jsonSmallObject = iota
	jsonLargeObject
	jsonSmallArray
	jsonLargeArray
	jsonLiteral
	jsonInt16
	jsonUint16
	jsonInt32
	jsonUint32
	jsonInt64
	jsonUint64
	jsonDouble
	jsonString
	jsonOpaque = 15
)

// maxJSONDepth exceeds the server's limit.
const maxJSONDepth = 128

// jsonPrinter prints binary JSON as the server does.
type jsonPrinter struct {
	text []byte
	// limit bounds the length of text, because the offsets of a damaged document can share values.
	limit int
	err   error
}

func (r *reader) appendJSON(dst []byte) []byte {
	if len(r.rest) == 0 { // the implicit default of a column without nulls
		return append(dst, "null"...)
	}
	p := jsonPrinter{text: dst, limit: len(dst) + 16*len(r.rest)}
	p.value(uint64(r.rest[0]), reader{rest: r.rest[1:]}, 0)
	r.err = p.err
	return p.text
}

func (p *jsonPrinter) value(kind uint64, r reader, depth int) {
	switch {
	case depth > maxJSONDepth || len(p.text) > p.limit:
		r.fail()
	case kind <= jsonLargeArray:
		p.container(kind, r.rest, depth)
	case kind == jsonLiteral:
		p.text = append(p.text, [...]string{"null", "true", "false"}[r.little(1)%3]...)
	case kind <= jsonUint64:
		p.text = r.appendInteger(p.text, 2<<((kind-jsonInt16)/2), kind%2 == 0)
	case kind == jsonDouble:
		start := len(p.text)
		p.text = AppendFloat(p.text, math.Float64frombits(r.little(8)), 64)
		if !bytes.ContainsAny(p.text[start:], ".e") {
			p.text = append(p.text, ".0"...)
		}
	case kind == jsonString:
		p.quote(r.jsonBytes())
	case kind == jsonOpaque:
		columnType := r.little(1)
		r.rest = r.jsonBytes()
		p.opaque(columnType, &r)
	default:
		r.fail()
	}
	p.err = cmp.Or(p.err, r.err)
}

// container prints an object or array. After the count and size come the places of any keys, and then a
// type and a word for each value. The word is the value if that fits, and otherwise its offset.
func (p *jsonPrinter) container(kind uint64, data []byte, depth int) {
	at := func(offset uint64) reader {
		r := reader{rest: data}
		r.take(offset)
		return r
	}
	width, brackets := 2+kind%2*2, "[]"
	entries := at(0)
	count := entries.little(width)
	entries.take(width)
	var keys reader
	if kind <= jsonLargeObject {
		keys.rest, brackets = entries.take(count*(width+2)), "{}"
	}
	p.text = append(p.text, brackets[0])
	for i := uint64(0); i < count && p.err == nil && entries.err == nil; i++ {
		if i > 0 {
			p.text = append(p.text, ", "...)
		}
		if kind <= jsonLargeObject {
			key := at(keys.little(width))
			p.quote(key.take(keys.little(2)))
			p.text, p.err = append(p.text, ": "...), key.err
		}
		member := entries.little(1)
		if jsonLiteral <= member && (member <= jsonUint16 || width == 4 && member <= jsonUint32) {
			p.value(member, reader{rest: entries.take(width)}, depth+1)
		} else {
			p.value(member, at(entries.little(width)), depth+1)
		}
	}
	p.text, p.err = append(p.text, brackets[1]), cmp.Or(p.err, entries.err)
}

func (r *reader) jsonBytes() []byte {
	size, width := binary.Uvarint(r.rest)
	r.take(uint64(max(width, 1)))
	return r.take(size)
}

// opaque prints a value that has a SQL type.
func (p *jsonPrinter) opaque(columnType uint64, r *reader) {
	var text []byte
	switch columnType {
	case typeDecimal:
		precision := r.little(1)
		p.text = r.appendDecimal(p.text, precision, r.little(1))
		return
	case typeDate:
		text = appendPackedDatetime(nil, r.little(8)>>24)[:len(time.DateOnly)]
	case typeOldDatetime, typeOldTimestamp:
		v := r.little(8)
		text = appendFraction(appendPackedDatetime(nil, v>>24), v%(1<<24), 6)
	case typeOldTime:
		sign, v := appendSign(nil, int64(r.little(8)))
		text = appendFraction(appendPackedClock(sign, v>>24), v%(1<<24), 6)
	default:
		lines := slices.Collect(slices.Chunk(base64.StdEncoding.AppendEncode(nil, r.rest), 76))
		text = fmt.Appendf(nil, "base64:type%d:%s", columnType, bytes.Join(lines, []byte("\n")))
	}
	p.quote(text)
}

func (p *jsonPrinter) quote(text []byte) {
	p.text = append(p.text, '"')
	for _, b := range text {
		if b >= ' ' && b != '"' && b != '\\' {
			p.text = append(p.text, b)
		} else if i := strings.IndexByte("\"\\\b\f\n\r\t", b); i >= 0 {
			p.text = append(p.text, '\\', `"\bfnrt`[i])
		} else {
			p.text = fmt.Appendf(p.text, `\u%04x`, b)
		}
	}
	p.text = append(p.text, '"')
}
