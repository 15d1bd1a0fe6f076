// SPDX-License-Identifier: Apache-2.0

package rowsum

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/expr/sqltime"
)

// scalarKind groups the SQL types whose texts are normalized alike.
type scalarKind uint8

const (
	kindText scalarKind = iota
	kindExact
	kindReal
	kindDouble
	kindBool
	kindDate
	kindTimestamp
	kindTimeOfDay
	kindInterval
)

var scalarKinds = map[string]scalarKind{
	"BIGINT": kindExact, "DECIMAL": kindExact, "REAL": kindReal, "DOUBLE": kindDouble, "BOOLEAN": kindBool,
	"DATE": kindDate, "TIMESTAMP": kindTimestamp, "SMALLINT": kindExact, "INTEGER": kindExact,
	"TIME": kindTimeOfDay, "INTERVAL": kindInterval,
}

type valueType struct {
	kind scalarKind
	list bool
}

// parseType reads a descriptor.SourceColumn.Type.
func parseType(sql string) valueType {
	element, list := strings.CutSuffix(sql, "[]")
	name, _, _ := strings.Cut(element, "(")
	return valueType{scalarKinds[name], list}
}

// appendCanonical appends the canonical text of a value. That of a list is a JSON array of strings
// and nulls. A text that is invalid for the type stays as it is, and so equals no valid one.
func (t valueType) appendCanonical(dst, text []byte) []byte {
	if !t.list {
		return t.kind.appendCanonical(dst, text)
	}
	var elements []any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&elements) != nil {
		return append(dst, text...)
	}
	for i, element := range elements {
		if element != nil {
			elements[i] = string(t.kind.appendCanonical(nil, fmt.Append(nil, element)))
		}
	}
	encoded, _ := json.Marshal(elements) // strings cannot fail
	return append(dst, encoded...)
}

func (k scalarKind) appendCanonical(dst, text []byte) []byte {
	switch k {
	case kindExact:
		text = trimFraction(text)
	case kindReal:
		return appendFloat(dst, text, 32)
	case kindDouble:
		return appendFloat(dst, text, 64)
	case kindBool:
		if value, err := strconv.ParseBool(string(text)); err == nil {
			return strconv.AppendBool(dst, value)
		}
	case kindDate, kindTimestamp:
		return k.appendTime(dst, text)
	case kindTimeOfDay:
		if value, err := sqltime.ParseTime(text); err == nil {
			return value.Append(dst)
		}
	case kindInterval:
		if value, err := sqltime.ParseInterval(text, true); err == nil {
			return value.Append(dst)
		}
	case kindText:
	}
	return append(dst, text...)
}

// trimFraction removes the zeros at the end of a fraction, and its point if nothing else is left.
func trimFraction(text []byte) []byte {
	end := len(text)
	for end > 0 && text[end-1] == '0' {
		end--
	}
	switch {
	case end > 0 && text[end-1] == '.':
		return text[:end-1]
	case end == len(text), bytes.IndexByte(text, '.') < 0:
		return text
	}
	return text[:end]
}

func appendFloat(dst, text []byte, bits int) []byte {
	value, err := strconv.ParseFloat(string(text), bits)
	switch {
	case err != nil:
		return append(dst, text...)
	case value == 0: // MySQL drops the sign
		return append(dst, '0')
	}
	return strconv.AppendFloat(dst, value, 'g', -1, bits)
}

// appendTime appends a date in UTC, and the time of day unless that is midnight.
func (k scalarKind) appendTime(dst, text []byte) []byte {
	t, err := k.parseTime(text)
	if err == nil && t.Year() >= 1 && t.Year() <= 9999 {
		text = appendTimestamp(make([]byte, 0, len(time.RFC3339Nano)), t)
	}

	// The rest also applies to what only a server can read, such as MySQL's 0000-00-00 00:00:00.000.
	const dateBytes = len(time.DateOnly)
	if len(text) < len(time.DateTime) || text[dateBytes] != ' ' && text[dateBytes] != 'T' {
		return append(dst, text...)
	}
	dst = append(dst, text[:dateBytes]...)
	clock := bytes.TrimSuffix(text[dateBytes+1:], []byte("Z"))
	clock = trimFraction(bytes.TrimSuffix(clock, []byte("+00")))
	if string(clock) == "00:00:00" {
		return dst
	}
	return append(append(dst, ' '), clock...)
}

// parseTime reads a date or timestamp as a table does.
func (k scalarKind) parseTime(text []byte) (time.Time, error) {
	if k == kindDate {
		return sqltime.ParseFieldDate(text)
	}
	return sqltime.ParseFieldInstant(text)
}
