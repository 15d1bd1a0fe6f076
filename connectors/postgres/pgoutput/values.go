// SPDX-License-Identifier: Apache-2.0

package pgoutput

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"

	"github.com/nervix-go/nervix/host/codec/jsontext"
)

// Settings returns the session settings that fix the text form of values, whatever the defaults of the
// server, database and role are.
func Settings() map[string]string {
	return map[string]string{
		"DateStyle": "ISO", "TimeZone": "UTC", "IntervalStyle": "postgres", "extra_float_digits": "3", "bytea_output": "hex",
	}
}

// form is how the text of a value becomes JSON.
type form uint8

const (
	asString form = iota
	asNumber
	asBool
	asJSON
	asBytes
	asTimestamp
	asDate    // a string
	asInstant // like asTimestamp, but always in UTC, and also for a date
)

type columnType struct {
	form  form
	array bool
}

// builtins lists the types that are not plain strings, and those whose arrays are converted.
var builtins = [...]struct {
	name          string
	oid, arrayOID uint32
	form          form
}{
	{"bool", 16, 1000, asBool}, {"bytea", 17, 1001, asBytes}, {"int8", 20, 1016, asNumber}, {"int2", 21, 1005, asNumber},
	{"int4", 23, 1007, asNumber}, {"float4", 700, 1021, asNumber}, {"float8", 701, 1022, asNumber},
	{"numeric", 1700, 1231, asNumber}, {"json", 114, 199, asJSON}, {"jsonb", 3802, 3807, asJSON},
	{"timestamp", 1114, 1115, asTimestamp}, {"timestamptz", 1184, 1185, asTimestamp}, {"text", 25, 1009, asString},
	{"bpchar", 1042, 1014, asString}, {"varchar", 1043, 1015, asString}, {"date", 1082, 1182, asDate},
	{"uuid", 2950, 2951, asString},
}

func typeOf(oid uint32) columnType {
	for _, b := range builtins {
		if oid == b.oid || oid == b.arrayOID {
			return columnType{b.form, oid == b.arrayOID}
		}
	}
	return columnType{}
}

func typeNamed(name string) columnType {
	for _, b := range builtins {
		if name == b.name || name == "_"+b.name {
			return columnType{b.form, name != b.name}
		}
	}
	return columnType{}
}

func (t columnType) append(dst, text []byte) []byte {
	if t.array {
		return t.form.appendArray(dst, text)
	}
	return t.form.append(dst, text)
}

// append converts one value. What has no counterpart in JSON, such as NaN or a year BC, stays a string.
func (f form) append(dst, text []byte) []byte {
	if len(text) == 0 {
		return append(dst, `""`...)
	}
	switch last := text[len(text)-1]; {
	case f == asNumber && '0' <= last && last <= '9':
		return append(dst, text...)
	case f == asBool && last == 't':
		return append(dst, "true"...)
	case f == asBool:
		return append(dst, "false"...)
	case f == asJSON:
		// The type json keeps its whitespace. Line breaks cannot be inside strings.
		start := len(dst)
		dst = append(dst, text...)
		for i, c := range text {
			if c == '\n' || c == '\r' {
				dst[start+i] = ' '
			}
		}
		return dst
	case f == asBytes:
		if raw, err := hex.AppendDecode(nil, bytes.TrimPrefix(text, []byte(`\x`))); err == nil {
			return append(base64.StdEncoding.AppendEncode(append(dst, '"'), raw), '"')
		}
	case f == asInstant && len(text) == len("2006-01-02"):
		dst = jsontext.AppendString(dst, text)
		return append(dst[:len(dst)-1], `T00:00:00Z"`...)
	case (f == asTimestamp || f == asInstant) && len(text) >= len("2006-01-02 15:04:05") && text[10] == ' ' && last != 'C':
		clock, zoned := bytes.CutSuffix(text[11:], []byte("+00"))
		dst = append(append(append(append(dst, '"'), text[:10]...), 'T'), clock...)
		if zoned || f == asInstant {
			dst = append(dst, 'Z')
		}
		return append(dst, '"')
	}
	return jsontext.AppendString(dst, text)
}

// appendArray converts an array such as [0:1]={"a b",NULL}. Its bounds are dropped.
func (f form) appendArray(dst, text []byte) []byte {
	var unquoted []byte
	for i := max(bytes.IndexByte(text, '{'), 0); i < len(text); i++ {
		switch text[i] {
		case '{':
			dst = append(dst, '[')
		case '}':
			dst = append(dst, ']')
		case ',':
			dst = append(dst, ',')
		case '"':
			for unquoted, i = unquoted[:0], i+1; i < len(text)-1 && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
				unquoted = append(unquoted, text[i])
			}
			dst = f.append(dst, unquoted)
		default:
			element := text[i:]
			if n := bytes.IndexAny(element, ",}"); n >= 0 {
				element = element[:n]
			}
			if i += len(element) - 1; string(element) == "NULL" {
				dst = append(dst, "null"...)
			} else {
				dst = f.append(dst, element)
			}
		}
	}
	return dst
}
