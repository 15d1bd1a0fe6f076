// SPDX-License-Identifier: Apache-2.0

// Package bounds describes the values that can pass a filter, so that a source can drop other rows, or
// skip data by its minimum and maximum.
package bounds

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// Key is a value whose bytes sort as the values of its type do. It is never empty.
type Key []byte

// KeyOf returns the key of one value, or nil for null, NaN, and types without an order.
func KeyOf(values arrow.Array, row int) Key {
	if values.IsNull(row) {
		return nil
	}
	switch v := values.(type) {
	case *array.String:
		return append(Key{0}, v.Value(row)...)
	case *array.Binary:
		return append(Key{0}, v.Value(row)...)
	case *array.Int8:
		return signedKey(int64(v.Value(row)))
	case *array.Int16:
		return signedKey(int64(v.Value(row)))
	case *array.Int32:
		return signedKey(int64(v.Value(row)))
	case *array.Int64:
		return signedKey(v.Value(row))
	case *array.Timestamp:
		return signedKey(int64(v.Value(row)))
	case *array.Date32:
		return signedKey(int64(v.Value(row)))
	case *array.Uint8:
		return unsignedKey(uint64(v.Value(row)))
	case *array.Uint16:
		return unsignedKey(uint64(v.Value(row)))
	case *array.Uint32:
		return unsignedKey(uint64(v.Value(row)))
	case *array.Uint64:
		return unsignedKey(v.Value(row))
	case *array.Float32:
		return floatKey(float64(v.Value(row)))
	case *array.Float64:
		return floatKey(v.Value(row))
	case *array.Decimal128:
		return binary.BigEndian.AppendUint64(signedKey(v.Value(row).HighBits()), v.Value(row).LowBits())
	}
	return nil
}

func unsignedKey(n uint64) Key { return binary.BigEndian.AppendUint64(nil, n) }

func signedKey(n int64) Key { return unsignedKey(uint64(n) ^ 1<<63) }

func floatKey(f float64) Key {
	if math.IsNaN(f) {
		return nil
	}
	return signedKey(floatOrdinal(f))
}

// floatOrdinal maps a number to an integer with the same order. Both zeros map to 0.
func floatOrdinal(f float64) int64 {
	raw := int64(math.Float64bits(f))
	sign := raw >> 63
	return (raw&math.MaxInt64 ^ sign) - sign
}

// Next returns the least key that is greater than k.
func (k Key) Next() Key { return append(slices.Clip(k), 0) }

// Range is the values of a field with From <= key < To. A nil bound is open. No range has null.
type Range struct {
	Field int `json:"field"`
	From  Key `json:"from,omitempty"`
	To    Key `json:"to,omitempty"`
	// NaN adds that value to the range. In SQL it exceeds all numbers.
	NaN bool `json:"nan,omitempty"`
	// Among, unless empty, restricts the range to its members.
	Among KeySet `json:"among,omitempty"`
}

// Overlaps reports whether r has a key from least to greatest, inclusive.
func (r Range) Overlaps(least, greatest Key) bool {
	return bytes.Compare(greatest, r.From) >= 0 && (r.To == nil || bytes.Compare(least, r.To) < 0)
}

// Condition holds for every row that passes a filter, and possibly for others. At most one field is set.
// The zero value always holds.
type Condition struct {
	Range *Range      `json:"range,omitempty"`
	All   []Condition `json:"all,omitempty"`
	Any   []Condition `json:"any,omitempty"`
}

// IsZero reports whether c is the condition that always holds.
func (c Condition) IsZero() bool { return c.Range == nil && len(c.All)+len(c.Any) == 0 }

// And returns the conjunction of some conditions.
func And(parts ...Condition) Condition {
	parts = slices.DeleteFunc(slices.Clone(parts), Condition.IsZero)
	if len(parts) == 1 {
		return parts[0]
	}
	return Condition{All: parts}
}

// Or returns the disjunction of some conditions. Without any, it always holds.
func Or(parts ...Condition) Condition {
	if slices.ContainsFunc(parts, Condition.IsZero) {
		return Condition{}
	}
	return Condition{Any: parts}
}

// MayHold reports whether c can hold for one of some rows. mayOverlap reports whether they may have a
// value in a range.
func (c Condition) MayHold(mayOverlap func(Range) bool) bool {
	switch {
	case c.Range != nil:
		return mayOverlap(*c.Range)
	case len(c.Any) > 0:
		return slices.ContainsFunc(c.Any, func(part Condition) bool { return part.MayHold(mayOverlap) })
	default:
		return !slices.ContainsFunc(c.All, func(part Condition) bool { return !part.MayHold(mayOverlap) })
	}
}
