// SPDX-License-Identifier: Apache-2.0

package finite

import "github.com/apache/arrow-go/v18/arrow"

// joinBytesPerRow covers a stored row's elements in joinTable.starts, joinTable.byKey and join.matched.
const joinBytesPerRow = 4 + 4 + 1

// A joinTable is the stored side of a join. It gets calls of add, then one of finish, and then one of indexRows
// if its rows are to be found by key. A key with a null is stored like any other.
type joinTable struct {
	// onlyKeys is set if no rows are stored.
	onlyKeys bool
	keys     KeyTable
	// len counts the rows, and numbers has the number of each one's key.
	len     int
	numbers []int32

	// store has the rows before finish, and rows after it. rowBytes is the size of the latter.
	store    rowStore
	rows     arrow.RecordBatch
	rowBytes int64

	// Unless the keys are unique, key k has the rows byKey[starts[k]:starts[k+1]], in ascending order.
	starts, byKey []int32
}

// bytesWith returns the memory that the table takes at most until it is indexed. It includes the keys of so many
// further rows, but not their values.
func (t *joinTable) bytesWith(rows int) int64 {
	bytes := t.keys.BytesWith(rows) + extendedBytes(t.numbers, t.len+rows) + joinBytesPerRow*int64(t.len)
	return bytes + t.store.bytes + t.store.largestColumn() + t.rowBytes
}

// add stores rows under their keys. It fails with ErrTooLarge.
func (t *joinTable) add(rows arrow.RecordBatch, keys []arrow.Array) error {
	n := int(rows.NumRows())
	if t.keys.Len()+n > MaxKeys {
		return ErrTooLarge
	}
	t.numbers = extended(t.numbers, t.len+n)
	t.keys.Insert(keys, t.numbers[t.len:][:n])
	if t.onlyKeys {
		return nil
	}
	t.len += n
	return t.store.add(rows.Columns(), n)
}

// finish sets t.rows. If withNullRow is set, a row of nulls follows the others.
func (t *joinTable) finish(withNullRow bool) {
	nullRows := int(bit(withNullRow))
	columns := t.store.drain(nullRows)
	t.rows, t.rowBytes = recordOf(columns, t.len+nullRows), bytesOf(columns, 0, t.len)
}

func (t *joinTable) nullRow() int32      { return int32(t.len) }
func (t *joinTable) hasUniqueKeys() bool { return t.keys.Len() == t.len }

// indexRows prepares rowsOf, and frees t.numbers.
func (t *joinTable) indexRows() {
	numbers := t.numbers[:t.len]
	t.numbers = nil
	if t.hasUniqueKeys() {
		return
	}

	// starts[k+1] is first the number of rows of key k, then their start, and at last their end.
	t.starts, t.byKey = make([]int32, t.keys.Len()+1), make([]int32, t.len)
	for _, key := range numbers {
		t.starts[key+1]++
	}
	var start int32
	for i, count := range t.starts {
		t.starts[i] = start
		start += count
	}
	for row, key := range numbers {
		t.byKey[t.starts[key+1]] = int32(row)
		t.starts[key+1]++
	}
}

// rowsOf returns the rows of a key in a table whose keys are not unique.
func (t *joinTable) rowsOf(key int32) []int32 { return t.byKey[t.starts[key]:t.starts[key+1]] }
