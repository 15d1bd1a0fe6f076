// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// oracle reads paths with encoding/json and math/big. It uses no tree.
type oracle struct {
	testBinding
	values map[int]string
	list   []json.RawMessage
}

// wanted is the steps that are left to each field, or to eachList.
type wanted map[int][]jsonpath.Step

// expect gives the rows of a payload as renderRow does, and the number of its rejects.
func (b testBinding) expect(payload []byte) (rows []string, rejects int) {
	if !utf8.Valid(payload) || !json.Valid(payload) || loneSurrogate(payload) || levels(payload) > maxDepth {
		return nil, 1
	}
	outer, inner := wanted{}, wanted{}
	for i, w := range b.wire {
		if p := w.path(); p.Absolute && b.each != nil {
			outer[i] = p.Steps
		} else {
			inner[i] = p.Steps
		}
	}
	o := oracle{b, map[int]string{}, []json.RawMessage{bytes.TrimSpace(payload)}}
	if b.each != nil {
		outer[eachList] = b.each.Steps
		if !o.read(o.list[0], outer, true) || len(o.list) > 0 && o.lacks(outer) {
			return nil, 1
		}
	}
	for _, element := range o.list {
		if !o.read(element, inner, true) || o.lacks(inner) {
			rejects++
			continue
		}
		var parts []string
		for _, i := range slices.Sorted(maps.Keys(o.values)) {
			parts = append(parts, o.values[i])
		}
		rows = append(rows, strings.Join(parts, " "))
	}
	return rows, rejects
}

func levels(payload []byte) (most int) {
	d, depth := json.NewDecoder(bytes.NewReader(payload)), 0
	d.UseNumber()
	for t, err := d.Token(); err == nil; t, err = d.Token() {
		switch t {
		case json.Delim('{'), json.Delim('['):
			depth++
		case json.Delim('}'), json.Delim(']'):
			depth--
		}
		most = max(most, depth)
	}
	return most
}

func (o *oracle) lacks(fields wanted) bool {
	for i := range fields {
		if i != eachList && !o.wire[i].Optional && o.values[i] == "null" {
			return true
		}
	}
	return false
}

func (o *oracle) read(raw []byte, fields wanted, root bool) bool {
	opener, below := json.Delim('{'), map[jsonpath.Step]wanted{}
	for i, steps := range fields {
		if i == eachList {
			o.list = nil
		} else {
			o.values[i] = "null"
		}
		if len(steps) == 0 {
			return o.leaf(raw, i)
		}
		if steps[0].Indexed {
			opener = '['
		}
		if below[steps[0]] == nil {
			below[steps[0]] = wanted{}
		}
		below[steps[0]][i] = steps[1:]
	}
	d, met := json.NewDecoder(bytes.NewReader(raw)), map[jsonpath.Step]bool{}
	if t, _ := d.Token(); t != opener {
		return string(raw) == "null" && !root
	}
	for index := uint32(0); d.More(); index++ {
		step := jsonpath.Step{Index: index, Indexed: true}
		if opener == '{' {
			key, _ := d.Token()
			if step = (jsonpath.Step{Key: key.(string)}); o.mode == Strict && (below[step] == nil || met[step]) {
				return false
			}
		}
		var value json.RawMessage
		if met[step] = true; d.Decode(&value) != nil || below[step] != nil && !o.read(value, below[step], false) {
			return false
		}
	}
	return true
}

func (o *oracle) leaf(raw []byte, i int) (ok bool) {
	if i == eachList {
		return json.Unmarshal(raw, &o.list) == nil
	}
	var v any
	d := json.NewDecoder(bytes.NewReader(raw))
	if d.UseNumber(); d.Decode(&v) != nil || v == nil {
		return o.wire[i].Optional
	}
	if o.wire[i].Type == JSON {
		v = string(raw)
	}
	if unit := o.units[i]; unit != 0 {
		number, _ := v.(json.Number)
		mantissa, exponent, _ := strings.Cut(strings.ToLower(string(number)), "e")
		e, _ := strconv.ParseInt(exponent, 10, 32)
		ns, ok := wholeNumber(types.I64, fmt.Sprintf("%se%d", mantissa, int(e)+len(fmt.Sprint(unit))-1))
		o.values[i] = fmt.Sprintf("%vns", ns)
		return ok && (o.wire[i].Type == Number || ns.(*big.Int).Int64()%int64(unit) == 0)
	}
	v, ok = convert(o.schema.Field(i).Type.Scalar, v)
	o.values[i] = fmt.Sprint(v)
	if text, is := v.(string); is {
		o.values[i] = fmt.Sprintf("%+q", text)
	}
	return ok
}
