// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// A jsonb is stored as the text that PostgreSQL prints for it. Its keys are unique, and sorted by
// length and then by bytes. Each part of such a text is canonical too.

var errScalar = invalid("a JSON scalar has no parts to change")

// canonical returns the text of v as a jsonb. It sorts the members of v in place.
func (v *jsonValue) canonical() (string, error) {
	text, err := v.appendCanonical(nil)
	return string(text), err
}

func (v *jsonValue) appendCanonical(dst []byte) (_ []byte, err error) {
	brackets := "[]"
	switch v.kind {
	case jsonNull, jsonBoolean:
		return append(dst, v.source...), nil
	case jsonString:
		return appendJSONString(dst, v.text()), nil
	case jsonNumber:
		if len(dst) > types.MaxPayload { // exponents can multiply the size of a document
			return nil, errTooLong
		}
		number, err := PlainNumber(v.source)
		return append(dst, number...), err
	case jsonObject:
		brackets = "{}"
		slices.Reverse(v.parts) // so that the last of equal keys remains
		slices.SortStableFunc(v.parts, func(a, b *jsonValue) int {
			return cmp.Or(len(a.key)-len(b.key), strings.Compare(a.key, b.key))
		})
		v.parts = slices.CompactFunc(v.parts, func(a, b *jsonValue) bool { return a.key == b.key })
	case jsonArray:
	}
	dst = append(dst, brackets[0])
	for i, part := range v.parts {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		if v.kind == jsonObject {
			dst = append(appendJSONString(dst, part.key), ": "...)
		}
		dst, err = part.appendCanonical(dst)
		if err != nil {
			return nil, err
		}
	}
	return append(dst, brackets[1]), nil
}

// jsonbSortKey returns a text whose bytes compare as the document does.
func jsonbSortKey(_ *Call, doc *jsonValue) (string, error) {
	if doc.kind == jsonArray && len(doc.parts) == 0 { // as a whole document, it precedes even null
		return "", nil
	}
	return string(doc.appendSortKey(nil)), nil
}

// appendSortKey appends a key that is no prefix of another. Containers compare by their size first.
func (v *jsonValue) appendSortKey(dst []byte) []byte {
	dst = append(dst, '0'+byte(v.kind))
	switch {
	case v.kind == jsonNumber:
		return appendNumberKey(dst, v.source)
	case v.kind < jsonArray:
		return append(append(dst, v.text()...), 0)
	}
	dst = fmt.Appendf(dst, "%08x", len(v.parts))
	for _, part := range v.parts {
		dst = append(append(dst, part.key...), 0)
		dst = part.appendSortKey(dst)
	}
	return dst
}

// appendNumberKey encodes a plain number as its sign, the length of its whole part, and its digits.
// Those of a negative number are complemented.
func appendNumberKey(dst []byte, number string) []byte {
	magnitude, negative := strings.CutPrefix(number, "-")
	whole, fraction, _ := strings.Cut(magnitude, ".")
	digits := fmt.Sprintf("%03d%s%s", len(whole), whole, strings.TrimRight(fraction, "0"))
	if !negative {
		return append(dst, "p"+digits+"!"...)
	}
	complement := func(digit rune) rune { return '0' + '9' - digit }
	return append(dst, "n"+strings.Map(complement, digits)+"~"...)
}

// asArray returns v if it is an array, and otherwise an array with only v.
func (v *jsonValue) asArray() *jsonValue {
	if v.kind == jsonArray {
		return v
	}
	return &jsonValue{kind: jsonArray, parts: []*jsonValue{v}}
}

// jsonbNames returns what the operator ? finds: the keys of an object, or else the strings at the top.
func jsonbNames(c *Call, doc *jsonValue) (names []*string, _ error) {
	if doc.kind == jsonObject {
		return jsonKeys(c, doc)
	}
	for _, element := range doc.asArray().parts {
		if element.kind == jsonString {
			names = append(names, new(element.text()))
		}
	}
	return names, nil
}

func jsonbContains(c *Call, doc *jsonValue) (string, error) {
	part, err := parseJSON(c.Args[1])
	if err != nil {
		return "", err
	}
	if doc.kind == jsonArray && part.kind < jsonArray { // only at the top does an array contain a scalar
		part = part.asArray()
	}
	return strconv.FormatBool(doc.contains(c, part)), nil
}

func (v *jsonValue) contains(c *Call, other *jsonValue) bool {
	c.Spend(len(v.source) + len(other.source))
	if v.kind != other.kind || v.key != other.key {
		return false
	}
	if v.kind < jsonArray {
		return bytes.Equal(v.appendSortKey(nil), other.appendSortKey(nil))
	}
	for _, wanted := range other.parts {
		if !slices.ContainsFunc(v.parts, func(part *jsonValue) bool { return part.contains(c, wanted) }) {
			return false
		}
	}
	return true
}

func jsonbConcat(c *Call, doc *jsonValue) (string, error) {
	other, err := parseJSON(c.Args[1])
	if err != nil {
		return "", err
	}
	if doc.kind != jsonObject || other.kind != jsonObject {
		doc, other = doc.asArray(), other.asArray()
	}
	doc.parts = append(doc.parts, other.parts...)
	return doc.canonical()
}

// jsonbDelete removes members of an object, or strings from an array.
func jsonbDelete(c *Call, doc *jsonValue) (string, error) {
	keys, err := ParseArray(c.Args[1])
	if err != nil || doc.kind < jsonArray {
		return "", cmp.Or(err, errScalar)
	}
	deleted := map[string]bool{}
	for _, key := range keys {
		if key != nil {
			deleted[*key] = true
		}
	}
	doc.parts = slices.DeleteFunc(doc.parts, func(part *jsonValue) bool {
		if doc.kind == jsonObject {
			return deleted[part.key]
		}
		return part.kind == jsonString && deleted[part.text()]
	})
	return doc.canonical()
}

func jsonbStripNulls(_ *Call, doc *jsonValue) (string, error) {
	doc.stripNulls()
	return doc.canonical()
}

func (v *jsonValue) stripNulls() {
	if v.kind == jsonObject {
		v.parts = slices.DeleteFunc(v.parts, func(member *jsonValue) bool { return member.kind == jsonNull })
	}
	for _, part := range v.parts {
		part.stripNulls()
	}
}

// jsonbEdit changes the value at a path. The mode is "delete", inserts "before" or "after" it, or tells
// by "true" and "false" whether a missing value is created.
func jsonbEdit(c *Call, doc *jsonValue) (string, error) {
	path, pathErr := ParseArray(c.Args[1])
	value, valueErr := parseJSON(c.Args[2])
	if err := cmp.Or(pathErr, valueErr); err != nil || doc.kind < jsonArray {
		return "", cmp.Or(err, errScalar)
	}
	if slices.Contains(path, nil) {
		return "", invalid("a path cannot contain null")
	}

	// Only the last step can create a value. If an earlier one is missing, nothing changes.
	parent, mode := doc, c.Args[3]
	inserts := mode == "before" || mode == "after"
	for n, step := range path {
		i, valid := parent.find(*step)
		exists, last := i >= 0 && i < len(parent.parts), n == len(path)-1
		value.key = *step
		switch {
		case !valid && parent.kind == jsonArray:
			return "", invalid("a step into a JSON array must be an integer")
		case !valid, !exists && (!last || mode != "true" && !inserts):
			return doc.source, nil
		case !last:
			parent = parent.parts[i]
		case !exists:
			parent.parts = slices.Insert(parent.parts, min(max(i, 0), len(parent.parts)), value)
		case inserts && parent.kind == jsonObject:
			return "", invalid("the key exists already; use jsonb_set to replace its value")
		case mode == "before":
			parent.parts = slices.Insert(parent.parts, i, value)
		case mode == "after":
			parent.parts = slices.Insert(parent.parts, i+1, value)
		case mode == "delete":
			parent.parts = slices.Delete(parent.parts, i, i+1)
		default:
			parent.parts[i] = value
		}
	}
	return doc.canonical()
}
