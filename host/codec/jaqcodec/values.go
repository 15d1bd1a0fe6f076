// SPDX-License-Identifier: Apache-2.0

package jaqcodec

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/jsontext"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// parser makes the values of jq from valid JSON.
type parser struct {
	text []byte
	// keys holds recent object keys by a hash, because most payloads repeat them.
	keys [256]string
}

func (p *parser) parse(text []byte) any {
	p.text = text
	v := p.value()
	p.text = nil
	return v
}

// next skips whitespace and separators, and returns the byte after them.
func (p *parser) next() byte {
	for p.text[0] <= ' ' || p.text[0] == ',' || p.text[0] == ':' {
		p.text = p.text[1:]
	}
	return p.text[0]
}

func (p *parser) value() (v any) {
	n := 1 // the bytes that are still to be consumed
	switch p.next() {
	case '{':
		object := make(map[string]any)
		for p.text = p.text[1:]; p.next() != '}'; {
			key := p.key()
			object[key] = p.value()
		}
		v = object
	case '[':
		list := []any{}
		for p.text = p.text[1:]; p.next() != ']'; {
			list = append(list, p.value())
		}
		v = list
	case '"':
		var content []byte
		content, n = jsontext.String(p.text)
		v = string(content)
	case 't':
		v, n = true, len("true")
	case 'f':
		v, n = false, len("false")
	case 'n':
		n = len("null")
	default:
		var whole bool
		n, whole = jsontext.Number(p.text)
		if whole && n <= 18 {
			v, _ = strconv.Atoi(string(p.text[:n]))
		} else {
			v = json.Number(p.text[:n]) // keeps all digits unless the program computes with it
		}
	}
	p.text = p.text[n:]
	return v
}

func (p *parser) key() string {
	const longestCached = 64
	content, n := jsontext.String(p.text)
	if p.text = p.text[n:]; len(content) > longestCached {
		return string(content)
	}
	var hash byte
	for _, c := range content {
		hash = hash*31 + c
	}
	if p.keys[hash] != string(content) {
		p.keys[hash] = string(content)
	}
	return p.keys[hash]
}

// writer writes the values of jq as JSON, like jq: NaN is null, and an infinity is the largest number.
// Keys are sorted. Values can share their parts, so the text is bounded while it is written.
type writer struct {
	out     []byte
	limit   int
	failure *codec.Reject
	keys    []string // a stack of the keys of the open objects
}

// append appends v. start is where the text of its payload begins in dst.
func (w *writer) append(dst []byte, start int, v any) ([]byte, *codec.Reject) {
	w.out, w.limit, w.failure = dst, start+types.MaxPayload, nil
	w.value(v, 0)
	dst, w.out = w.out, nil
	return dst, w.failure
}

func (w *writer) value(v any, depth int) {
	if depth > jsontext.MaxDepth {
		w.failure = &codec.Reject{Reason: codec.Depth, Text: fmt.Sprint("it is nested deeper than ", jsontext.MaxDepth)}
	}
	if w.failure != nil {
		return
	}
	switch v := v.(type) {
	case string:
		w.out = jsontext.AppendString(w.out, strings.ToValidUTF8(v, "\uFFFD"))
	case int:
		w.out = strconv.AppendInt(w.out, int64(v), 10)
	case json.Number:
		w.number(v)
	case *big.Int:
		w.out = v.Append(w.out, 10)
	case bool:
		w.out = strconv.AppendBool(w.out, v)
	case float64:
		w.float(v)
	case []any:
		w.out = append(w.out, '[')
		for i, element := range v {
			w.comma(i)
			w.value(element, depth+1)
		}
		w.out = append(w.out, ']')
	case map[string]any:
		w.object(v, depth+1)
	default:
		w.out = append(w.out, "null"...)
	}
	if len(w.out) > w.limit {
		w.failure = &codec.Reject{Reason: codec.Size, Text: "the result is longer than the payload limit of 64 MiB"}
	}
}

// number writes a literal. Those of a program, such as .5, need not be JSON.
func (w *writer) number(n json.Number) {
	start := len(w.out)
	if w.out = append(w.out, n...); !json.Valid(w.out[start:]) {
		x, _ := n.Float64()
		w.out = w.out[:start]
		w.float(x)
	}
}

func (w *writer) float(x float64) {
	if math.IsNaN(x) {
		w.out = append(w.out, "null"...)
	} else {
		w.out = jsontext.AppendFloat(w.out, min(max(x, -math.MaxFloat64), math.MaxFloat64))
	}
}

func (w *writer) comma(i int) {
	if i > 0 {
		w.out = append(w.out, ',')
	}
}

func (w *writer) object(v map[string]any, depth int) {
	from := len(w.keys)
	for key := range v {
		w.keys = append(w.keys, key)
	}
	slices.Sort(w.keys[from:])
	w.out = append(w.out, '{')
	for i := 0; i < len(v) && w.failure == nil; i++ {
		key := w.keys[from+i]
		w.comma(i)
		w.out = append(jsontext.AppendString(w.out, strings.ToValidUTF8(key, "\uFFFD")), ':')
		w.value(v[key], depth)
	}
	clear(w.keys[from:])
	w.out, w.keys = append(w.out, '}'), w.keys[:from]
}
