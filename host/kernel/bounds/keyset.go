// SPDX-License-Identifier: Apache-2.0

package bounds

import (
	"math"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/zeebo/xxh3"
)

// A KeySet is a bitmap with one bit set for each member, so other values can pass for members. Its
// length is a power of two. Neighboring integers get neighboring bits, which makes the set exact for a
// dense range of keys and cheap to probe in sorted order.
type KeySet []byte

const (
	// keySetBits is the logarithm of the number of bits in a set that is being built.
	keySetBits = 23
	// A finished set shrinks as long as it has this many bits for each member.
	bitsPerMember = 1024
	// chunkRows is the number of values that are mapped to bits at a time.
	chunkRows = 512
)

// FitsKeySet reports whether a KeySet can hold the values of a type.
func FitsKeySet(t arrow.DataType) bool {
	id := t.ID()
	return arrow.IsSignedInteger(id) || id == arrow.DATE32 || id == arrow.TIMESTAMP || id == arrow.STRING
}

// loadWords sets words to the values of some rows, or to the hashes of strings.
func loadWords(words []int64, values arrow.Array, rows []uint32) {
	switch data := values.Data(); data.DataType().ID() {
	case arrow.INT8:
		loadIntegers[int8](words, data, rows)
	case arrow.INT16:
		loadIntegers[int16](words, data, rows)
	case arrow.INT32, arrow.DATE32:
		loadIntegers[int32](words, data, rows)
	case arrow.STRING:
		for i, row := range rows {
			words[i] = int64(xxh3.HashString(values.(*array.String).Value(int(row))))
		}
	default:
		loadIntegers[int64](words, data, rows)
	}
}

func loadIntegers[T signed](words []int64, data arrow.ArrayData, rows []uint32) {
	values := arrow.GetValues[T](data, 1)
	for i, row := range rows {
		words[i] = int64(values[row])
	}
}

// locate returns the index of a word's byte, and its bit there. The high bits of the word rotate the
// range of the low ones.
func (s KeySet) locate(word int64) (index int, bit uint) {
	position := uint64(word) + uint64(word)>>keySetBits*0x9e3779b97f4a7c15>>(64-keySetBits)
	return int(position>>3) & (len(s) - 1), uint(position & 7)
}

// selectMembers is like Range.Select. The set must have at least one byte.
func (s KeySet) selectMembers(values arrow.Array, rows []uint32) []uint32 {
	if !FitsKeySet(values.DataType()) {
		return rows
	}
	var words [chunkRows]int64
	kept := 0
	for chunk := range slices.Chunk(rows, chunkRows) {
		loadWords(words[:], values, chunk)
		kept += s.copyMembers(rows[kept:], chunk, words[:])
	}
	return rows[:kept]
}

// copyMembers copies the rows whose words are in the set, and returns their number.
func (s KeySet) copyMembers(dst, rows []uint32, words []int64) (n int) {
	for i, row := range rows {
		index, bit := s.locate(words[i])
		dst[n] = row
		n += int(s[index] >> bit & 1)
	}
	return n
}

// A KeySetBuilder collects values of one type, in 1 MiB of memory. The zero value is ready for use.
type KeySetBuilder struct {
	set             KeySet
	hashed          bool
	least, greatest int64
}

// Add adds the values of some rows, whose type must satisfy FitsKeySet. A null adds an arbitrary value.
func (b *KeySetBuilder) Add(values arrow.Array, rows []uint32) {
	if b.set == nil && len(rows) > 0 {
		*b = KeySetBuilder{make(KeySet, 1<<keySetBits/8), values.DataType().ID() == arrow.STRING, math.MaxInt64, math.MinInt64}
	}
	var words [chunkRows]int64
	for chunk := range slices.Chunk(rows, chunkRows) {
		loadWords(words[:], values, chunk)
		for _, word := range words[:len(chunk)] {
			index, bit := b.set.locate(word)
			b.set[index] |= 1 << bit
			b.least, b.greatest = min(b.least, word), max(b.greatest, word)
		}
	}
}

// Finish returns a range with all the values, and empties the builder. The caller sets its field.
func (b *KeySetBuilder) Finish() (r Range) {
	set := b.set
	if set == nil {
		return Range{To: Key{0}, Among: KeySet{0}}
	}
	b.set = nil
	words, members := arrow.GetData[uint64](set), 0
	for _, word := range words {
		members += bits.OnesCount64(word)
	}
	// With a bit for each integer between the bounds, a smaller set is as precise.
	needed := min(uint64(members*bitsPerMember), uint64(b.greatest-b.least))
	if b.hashed {
		needed = uint64(members * bitsPerMember)
	}
	for half := len(words) / 2; uint64(half*64) > needed; half /= 2 {
		for i, word := range words[half:] {
			words[i] |= word
		}
		words = words[:half]
	}
	r.Among = set[:8*len(words)]
	if b.hashed {
		return r
	}
	r.From, r.To = signedKey(b.least), signedKey(b.greatest).Next()
	return r
}
