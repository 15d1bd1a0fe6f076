// SPDX-License-Identifier: Apache-2.0

package aggregate

import "github.com/nervix-go/nervix/host/kernel/decimal"

// decimalSum is an exact sum. Its words are the number of values and a decimal.Sum.
type decimalSum struct{ scale int }

func (decimalSum) size() int { return 32 }

func (decimalSum) total(slot []byte) decimal.Sum {
	return decimal.Sum{word(slot, 1), word(slot, 2), word(slot, 3)}
}

func (s decimalSum) addTotal(slot []byte, count uint64, total decimal.Sum) {
	total.Merge(s.total(slot))
	addWord(slot, 0, count)
	for i, w := range total {
		putWord(slot, 1+i, w)
	}
}

func (s decimalSum) add(slot []byte, in *operands, rows []uint32) {
	var total decimal.Sum
	values := in.a.decimals
	for _, row := range rows {
		total.Add(values[row])
	}
	s.addTotal(slot, uint64(len(rows)), total)
}

func (s decimalSum) merge(slot, later []byte) { s.addTotal(slot, word(later, 0), s.total(later)) }

func (s decimalSum) sum(dst, slot []byte) ([]byte, outcome) {
	if word(slot, 0) == 0 {
		return dst, null
	}
	total, fits := s.total(slot).Value()
	if !fits {
		return decimal.Value{}.AppendLittleEndian(dst), overflow
	}
	return total.AppendLittleEndian(dst), present
}

func (s decimalSum) mean(dst, slot []byte) ([]byte, outcome) {
	if word(slot, 0) == 0 {
		return dst, null
	}
	return finite(dst, s.total(slot).Mean(int64(word(slot, 0)), s.scale))
}

// decimalExtreme is MIN or MAX. Its slot has the value, and a byte that is 1 if there is one.
type decimalExtreme struct{ greatest bool }

func (decimalExtreme) size() int { return decimal.Size + 1 }

func (e decimalExtreme) offer(slot []byte, v decimal.Value) {
	if slot[decimal.Size] == 0 || decimal.Load(slot).Less(v) == e.greatest {
		putWord(slot, 0, v.Lo)
		putWord(slot, 1, uint64(v.Hi))
		slot[decimal.Size] = 1
	}
}

func (e decimalExtreme) add(slot []byte, in *operands, rows []uint32) {
	for _, row := range rows {
		e.offer(slot, in.a.decimals[row])
	}
}

func (e decimalExtreme) merge(slot, later []byte) {
	if later[decimal.Size] != 0 {
		e.offer(slot, decimal.Load(later))
	}
}

func (decimalExtreme) value(dst, slot []byte) ([]byte, outcome) {
	if slot[decimal.Size] == 0 {
		return dst, null
	}
	return append(dst, slot[:decimal.Size]...), present
}
