// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// maxListed is the greatest n of functions such as min(x, n).
const maxListed = 999_999

// end selects one end of an order.
type end bool

const (
	least    end = false
	greatest end = true
)

// nullRule selects the rows that a function drops.
type nullRule uint8

const (
	skipNulls nullRule = iota
	// skipNullKeys drops a row only if its second argument is null.
	skipNullKeys
	keepNulls
)

// pick makes a return the first argument of its first entry, or a list of several if it has a constant.
func (a *Aggregate) pick(nulls nullRule) (err error) {
	if nulls == skipNullKeys {
		a.required = a.Args[1:]
	} else if nulls == keepNulls {
		a.required = nil
	}
	a.stored = 1
	if len(a.Parameters) > 0 {
		a.Type = types.ListOf(a.argTypes[0])
		a.result = (*Accumulator).appendList
		a.limit, err = a.listLength()
		return err
	}
	a.Type = a.argTypes[0]
	a.limit = 1
	a.result = func(acc *Accumulator, dst []byte) ([]byte, error) {
		for e := range acc.entries {
			return append(dst, e.value()...), nil
		}
		return dst, nil
	}
	return nil
}

// listLength returns the first constant, which is a number of values.
func (a *Aggregate) listLength() (int64, error) {
	n, err := strconv.ParseInt(a.Parameters[0], 10, 64)
	if err != nil || n < 1 || n > maxListed {
		return 0, a.errorf("needs a number of values from 1 to %d", maxListed)
	}
	return n, nil
}

// extreme orders the rows by their last argument.
func extreme(which end, nulls nullRule) func(*Aggregate) error {
	return func(a *Aggregate) error {
		a.primary = []SortKey{{Column: a.Args[len(a.Args)-1], Descending: which == greatest}}
		if len(a.Args) > 1 {
			a.breakTies(a.mode != Weighted && !a.Distinct)
		}
		err := a.pick(nulls)
		isText := a.argTypes[0].IsScalar() && a.argTypes[0].Has(types.String, types.Bytes)
		if isText && len(a.Args) == 1 && len(a.Parameters) == 0 {
			a.picksText = true
			a.result = (*Accumulator).appendExtremeText
		}
		return err
	}
}

// appendExtremeText appends the min or max of text or bytes. It compares the values of the leading entries
// whose keys do not order them.
func (acc *Accumulator) appendExtremeText(dst []byte) ([]byte, error) {
	start, first := len(dst), true
	for e := range acc.entries {
		if !first && !sameSortPrefix(e.key, acc.key) {
			break
		}
		if first || acc.aggregate.textPrecedes(e.value(), dst[start:]) {
			dst = append(dst[:start], e.value()...)
		}
		if len(e.key) <= sortKeyBytes {
			break
		}
		acc.key, first = append(acc.key[:0], e.key...), false
	}
	return dst, nil
}

// precedes reports whether an item comes before the only entry of a Bounded accumulator.
func (acc *Accumulator) precedes(e entry, best *pair) bool {
	if !acc.aggregate.picksText || !sameSortPrefix(e.key, best.key) {
		return bytes.Compare(e.key, best.key) < 0
	}
	stored, ok := acc.readEntry(best.key, best.value)
	return ok && acc.aggregate.textPrecedes(e.value(), stored.value())
}

// sameSortPrefix reports whether the keys of two values are truncated, and differ at most in their digests.
func sameSortPrefix(x, y []byte) bool {
	return min(len(x), len(y)) > sortKeyBytes && bytes.Equal(x[:sortKeyBytes], y[:sortKeyBytes])
}

// textPrecedes reports whether min or max prefers the stored value x to y.
func (a *Aggregate) textPrecedes(x, y []byte) bool {
	left, right := reader{rest: x}, reader{rest: y}
	if a.primary[0].Descending {
		left, right = right, left
	}
	return bytes.Compare(left.sized(), right.sized()) < 0
}

// endpoint selects the first or last row. Among rows that ORDER BY does not tell apart, the earliest wins
// at both ends. Rows without any order have no first or last, so a value is then preferred to a null.
func endpoint(which end, nulls nullRule) func(*Aggregate) error {
	return func(a *Aggregate) error {
		if which == greatest {
			a.reversed = len(a.Order) == 0
			a.Order = slices.Clone(a.Order)
			for i, key := range a.Order {
				a.Order[i] = SortKey{key.Column, !key.Descending, !key.NullsFirst}
			}
		}
		a.breakTies(a.mode != Weighted)
		if len(a.Order) == 0 && !a.mode.ordered() {
			return a.pick(skipNulls)
		}
		return a.pick(nulls)
	}
}
