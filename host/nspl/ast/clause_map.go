// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"strconv"
	"time"
)

// Map is a string-keyed map such as CONFIG {..}, in written order.
type Map struct {
	Node
	Entries []MapEntry
	Omitted bool
}

// MapEntry is one `'key' = value`. The value is a string, an unsigned integer, a float or a boolean.
type MapEntry struct {
	Key   Text
	Value *Literal
}

// Find returns the first value of a key, nil if there is none.
func (m Map) Find(key string) *Literal {
	for _, e := range m.Entries {
		if e.Key.Value == key {
			return e.Value
		}
	}
	return nil
}

// Texts returns the values as connectors get them: strings as they are, numbers as they were written,
// TRUE and FALSE in lower case, sizes in bytes, and durations in the syntax of time.ParseDuration.
func (m Map) Texts() map[string]string {
	texts := make(map[string]string, len(m.Entries))
	for _, e := range m.Entries {
		texts[e.Key.Value] = e.Text()
	}
	return texts
}

// Text is the value as in Map.Texts.
func (e MapEntry) Text() string {
	switch e.Value.Kind {
	case LiteralBool:
		return strconv.FormatBool(e.Value.Bool)
	case LiteralDuration:
		return time.Duration(e.Value.Int).String()
	case LiteralSize:
		return strconv.FormatUint(e.Value.Int, 10)
	}
	return e.Value.Text
}
