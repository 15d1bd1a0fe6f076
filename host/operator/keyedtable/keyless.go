// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"sort"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A table whose source has no key numbers its equal rows. The key of a row is its hash and its number.
//
// The rows of a hash that are not stale have the numbers 1 to n, without a gap. So n needs no state of
// its own, and a repeated snapshot gives unchanged rows their old keys.

// hasRowHash reports whether a change identifies its row by descriptor.RowHash.
func (c *change) hasRowHash() bool {
	return len(c.omitted) > 0 && c.omitted[0] == descriptor.RowHash[0]
}

// numberedKey is the working memory of setNumberedKey.
type numberedKey struct {
	fields *rowcodec.Fields
	// isKey marks the key column, which is the only one in row that is not null.
	isKey          []bool
	text, row, key []byte
}

// setNumberedKey sets m.numbered to the key of one of the rows that equal that of a change.
func (m *machine) setNumberedKey(c *change, number int) {
	k, column := &m.numbered, m.plan.Key[0]
	if k.fields == nil {
		k.fields = rowcodec.NewFields(m.plan.Rows.Values.Arrow())
		k.isKey = make([]bool, len(m.encodings))
		k.isKey[column] = true
	}
	k.text = append(k.text[:0], c.omitted[len(descriptor.RowHash):]...)
	k.text = strconv.AppendInt(append(k.text, '.'), int64(number), 10)

	// A row starts with a bit for each null.
	k.row = k.row[:0]
	for range (len(m.encodings) + 7) / 8 {
		k.row = append(k.row, 0xff)
	}
	k.row[column/8] &^= 1 << (column % 8)
	k.row = appendField(k.row, k.text)
	m.check(k.fields.Split(k.row))
	k.key = k.fields.AppendShortKey(k.key[:0], column)
}

// countEqualRows counts the fresh rows that equal that of a change, in a logarithmic number of lookups.
func (m *machine) countEqualRows(s *stateful.Step, c *change) int {
	isFree := func(number int) bool {
		m.setNumberedKey(c, number)
		return len(m.freshRow(m.entry(s, m.numbered.key))) == 0
	}
	taken, free := 0, 1
	for !isFree(free) {
		taken, free = free, 2*free
	}
	return taken + sort.Search(free-taken-1, func(i int) bool { return isFree(taken + 1 + i) })
}

func (m *machine) addEqualRow(s *stateful.Step, c *change) {
	m.setNumberedKey(c, m.countEqualRows(s, c)+1)
	k := &m.numbered
	var err error
	m.merged, err = rowcodec.AppendMerged(m.merged[:0], m.encodings, c.row, k.row, k.isKey)
	m.check(err)
	m.write(s, m.entry(s, k.key), &change{op: c.op, key: k.key, row: m.merged})
}

func (m *machine) removeEqualRow(s *stateful.Step, c *change) {
	if len(c.omitted) == len(descriptor.RowHash) {
		return
	}
	last := m.countEqualRows(s, c)
	if last == 0 {
		addLoss(s, loss.MissedChange, "the source has changed a row that the table lacks; run VERIFY MIRROR with REPAIR")
		return
	}
	m.setNumberedKey(c, last)
	m.write(s, m.entry(s, m.numbered.key), &change{key: m.numbered.key})
}
