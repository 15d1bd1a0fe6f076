// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/decimal"
)

// totals is the state of an aggregate that needs no entries. Each function uses some of the fields.
type totals struct {
	counters []int64
	sums     []decimal.Sum
	reals    []realSum
	// product is valid if hasProduct is set. It is rounded, so rows cannot be removed from it.
	product    float64
	hasProduct bool

	scratch scratch
}

func (t *totals) reset() {
	clear(t.counters)
	clear(t.sums)
	for i := range t.reals {
		t.reals[i].reset()
	}
	t.hasProduct = false
}

func (t *totals) isZero() bool {
	for i := range t.reals {
		if t.reals[i].finite.mantissa.Sign() != 0 || t.reals[i].nonFinite != [3]int64{} {
			return false
		}
	}
	return !slices.ContainsFunc(t.counters, func(n int64) bool { return n != 0 }) &&
		!slices.ContainsFunc(t.sums, func(sum decimal.Sum) bool { return sum != decimal.Sum{} })
}

func (t *totals) multiply(factor float64) {
	if t.hasProduct {
		factor *= t.product
	}
	t.product = factor
	t.hasProduct = true
}

func (t *totals) merge(other *totals) {
	for i, n := range other.counters {
		t.counters[i] += n
	}
	for i, sum := range other.sums {
		t.sums[i].Merge(sum)
	}
	for i := range other.reals {
		t.reals[i].merge(&other.reals[i], &t.scratch)
	}
	if other.hasProduct {
		t.multiply(other.product)
	}
}

// appendState appends the counters and the words of the sums as varints, then the reals, and then 0, or 1
// and the bits of the product.
func (t *totals) appendState(dst []byte) []byte {
	for _, n := range t.counters {
		dst = binary.AppendVarint(dst, n)
	}
	for _, sum := range t.sums {
		for _, word := range sum {
			dst = binary.AppendVarint(dst, int64(word))
		}
	}
	for i := range t.reals {
		dst = t.reals[i].appendState(dst)
	}
	if !t.hasProduct {
		return append(dst, 0)
	}
	return binary.AppendUvarint(append(dst, 1), math.Float64bits(t.product))
}

func (t *totals) load(r *reader) {
	for i := range t.counters {
		t.counters[i] = r.varint()
	}
	for i := range t.sums {
		t.sums[i] = decimal.Sum{uint64(r.varint()), uint64(r.varint()), uint64(r.varint())}
	}
	for i := range t.reals {
		t.reals[i].load(r)
	}
	t.hasProduct = r.uvarint() != 0
	if t.hasProduct {
		t.product = math.Float64frombits(r.uvarint())
	}
}
