// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"encoding/binary"
	"math"
	"math/bits"
	"math/rand/v2"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// A keyChunk has the keys of up to chunkRows rows in a form that compares without regard to types. A key is a
// fixed number of words and a tail of bytes, which is usually empty. Keys are equal exactly if both parts are.
//
//	Value                      Words                                      Tail
//	a number of up to 64 bits  its bits, with one form for 0 and for NaN
//	a decimal                  its two halves
//	an interval                its length in days and nanoseconds
//	a short text               its bytes, padded, and its length
//	a longer text              its hash, and its length with longMark     its bytes
//	a nested value             like the text that is its key in rowcodec
//	null                       nullWord in each
//
// A text is short if it fits the words of its column. Those are two, for 15 bytes, unless textWidth chooses more.
// A 64-bit integer may equal nullWord. Its tail then has the index of its column.
type keyChunk struct {
	columns []keyColumn
	// width is the number of words in a key.
	width int

	words, hashes []uint64
	// tailEnds has the end of each row's tail in tails. It is valid only if tails is not empty.
	tails    []byte
	tailEnds []int
	// loaded keeps the compiler from removing the loads of KeyTable.prefetch.
	loaded uint64
}

// A keyColumn is one column of a keyChunk.
type keyColumn struct {
	arrow.Array
	// word is the index of its first word in a key, and width the number of its words.
	word, width int
	// offsets and texts have the rows of the chunk if the column is a text or nested.
	offsets []int32
	texts   []byte
	// hasTails is set if a row of the chunk may have a tail.
	hasTails bool
}

const (
	chunkRows = 256
	// nullWord is no decimal's high half, no length of a text, and no number of nanoseconds in a day. As a
	// float, it is a NaN other than the one in keys.
	nullWord = 0x7ff5_9e37_79b9_7f4a
	longMark = 0xff << 56
	// These bound the words of a text. The greatest width fits a UUID.
	minTextWidth = 2
	maxTextWidth = 5
	// maxPooledBytes is the largest buffer that an unused chunk keeps.
	maxPooledBytes = 64 << 10
)

// hashSeed keeps input from being chosen so that it collides. No result depends on it.
var hashSeed = rand.Uint64()

var keyChunks = sync.Pool{New: func() any { return new(keyChunk) }}

// keyWidths chooses the number of words for each column of the keys, from their first rows.
func keyWidths(keys []arrow.Array) []int {
	widths := make([]int, len(keys))
	for i, column := range keys {
		fixed, isFixed := column.DataType().(arrow.FixedWidthDataType)
		switch {
		case isFixed && fixed.BitWidth() <= 64:
			widths[i] = 1
		case arrow.IsBinaryLike(column.DataType().ID()) && column.Len() > 0:
			offsets, _ := textsOf(column.Data())
			widths[i] = textWidth(offsets[:min(len(offsets), chunkRows+1)])
		default:
			widths[i] = 2
		}
	}
	return widths
}

// textWidth returns the least number of words that fit seven in eight of some texts, or minTextWidth if
// those are too long. Looking up a text with a tail takes two more cache misses.
func textWidth(offsets []int32) int {
	texts := len(offsets) - 1
	for width := minTextWidth; width <= maxTextWidth; width++ {
		fitting := 0
		for i := range texts {
			if int(offsets[i+1]-offsets[i]) < 8*width {
				fitting++
			}
		}
		if 8*fitting >= 7*texts {
			return width
		}
	}
	return minTextWidth
}

// newKeyChunk returns a chunk without rows, whose columns have some widths. The caller releases it.
func newKeyChunk(keys []arrow.Array, widths []int) *keyChunk {
	c := keyChunks.Get().(*keyChunk)
	c.width = 0
	for i, column := range keys {
		c.columns = append(c.columns, keyColumn{Array: column, word: c.width, width: widths[i]})
		c.width += widths[i]
	}
	return c
}

func (c *keyChunk) release() {
	clear(c.columns)
	c.columns = c.columns[:0]
	if cap(c.tails) <= maxPooledBytes && 8*cap(c.words) <= maxPooledBytes {
		keyChunks.Put(c)
	}
}

// load converts and hashes n rows, starting at first.
func (c *keyChunk) load(first, n int) {
	c.words = resized(c.words, n*c.width)
	c.tails = c.tails[:0]
	hasTails := false
	for i := range c.columns {
		column := &c.columns[i]
		words := c.words[column.word:]
		column.convert(words, c.width, first, n)
		if column.NullN() > 0 {
			column.markNulls(words, c.width, first, n)
		}
		hasTails = hasTails || column.hasTails
	}
	if hasTails {
		c.collectTails(first, n)
	}

	c.hashes = resized(c.hashes, n)
	hashes, words, width := c.hashes, c.words, c.width
	for row := range hashes {
		hash := hashSeed
		for _, word := range words[row*width:][:width] {
			high, low := bits.Mul64(hash^word, 0x9e3779b97f4a7c15)
			hash = high ^ low
		}
		hashes[row] = hash * 0xd6e8feb86659fd93
	}
}

func (c *keyChunk) collectTails(first, n int) {
	c.tailEnds = resized(c.tailEnds, n)
	for row := range n {
		for i := range c.columns {
			column := &c.columns[i]
			if !column.hasTails {
				continue
			}
			last := c.words[row*c.width+column.word+column.width-1]
			switch {
			case column.width > 1 && last >= longMark:
				c.tails = append(c.tails, column.texts[column.offsets[row]:column.offsets[row+1]]...)
			case column.width == 1 && last == nullWord && column.IsValid(first+row):
				c.tails = binary.AppendUvarint(c.tails, uint64(i))
			}
		}
		c.tailEnds[row] = len(c.tails)
	}
}

func (c *keyChunk) tail(row int) []byte {
	switch {
	case len(c.tails) == 0:
		return nil
	case row == 0:
		return c.tails[:c.tailEnds[0]]
	}
	return c.tails[c.tailEnds[row-1]:c.tailEnds[row]]
}

// convert writes the words of n rows to dst, stride words apart. Those of nulls are arbitrary.
func (c *keyColumn) convert(dst []uint64, stride, first, n int) {
	data := c.Data()
	c.hasTails = false
	switch data.DataType().ID() {
	case arrow.BOOL:
		for row := range n {
			dst[row*stride] = 0
			if c.Array.(*array.Boolean).Value(first + row) {
				dst[row*stride] = 1
			}
		}
	case arrow.FLOAT32:
		convertFloats(dst, stride, valuesOf[float32](data)[first:][:n])
	case arrow.FLOAT64:
		convertFloats(dst, stride, valuesOf[float64](data)[first:][:n])
	case arrow.DECIMAL128:
		for row, v := range valuesOf[[2]uint64](data)[first:][:n] {
			dst[row*stride], dst[row*stride+1] = v[0], v[1]
		}
	case arrow.INTERVAL_MONTH_DAY_NANO:
		for row, v := range valuesOf[[temporal.IntervalSize]byte](data)[first:][:n] {
			days, nanos := temporal.ReadInterval(v[:]).Length()
			dst[row*stride], dst[row*stride+1] = uint64(days), uint64(nanos)
		}
	case arrow.STRING, arrow.BINARY:
		c.offsets, c.texts = textsOf(data)
		c.offsets = c.offsets[first:][:n+1]
		c.convertTexts(dst, stride)
	case arrow.LIST, arrow.FIXED_SIZE_LIST, arrow.MAP, arrow.STRUCT:
		c.encodeNested(first, n)
		c.convertTexts(dst, stride)
	default:
		c.convertIntegers(dst, stride, first, n)
	}
}

func (c *keyColumn) convertIntegers(dst []uint64, stride, first, n int) {
	switch data := c.Data(); data.DataType().(arrow.FixedWidthDataType).BitWidth() {
	case 8:
		widenWords(dst, stride, valuesOf[uint8](data)[first:][:n])
	case 16:
		widenWords(dst, stride, valuesOf[uint16](data)[first:][:n])
	case 32:
		widenWords(dst, stride, valuesOf[uint32](data)[first:][:n])
	default:
		for row, v := range valuesOf[uint64](data)[first:][:n] {
			dst[row*stride] = v
			if v == nullWord {
				c.hasTails = true
			}
		}
	}
}

func widenWords[T uint8 | uint16 | uint32](dst []uint64, stride int, values []T) {
	for row, v := range values {
		dst[row*stride] = uint64(v)
	}
}

func convertFloats[T float32 | float64](dst []uint64, stride int, values []T) {
	for row, v := range values {
		word := math.Float64bits(float64(v))
		if v == 0 {
			word = 0
		} else if math.IsNaN(float64(v)) {
			word = math.MaxUint64
		}
		dst[row*stride] = word
	}
}

func (c *keyColumn) encodeNested(first, n int) {
	var encoder rowcodec.Encoder
	encoder.Reset([]arrow.Array{c.Array})
	c.offsets, c.texts = append(c.offsets[:0], 0), c.texts[:0]
	for row := range n {
		c.texts = encoder.AppendKey(c.texts, first+row)
		c.offsets = append(c.offsets, int32(len(c.texts)))
	}
}

func (c *keyColumn) convertTexts(dst []uint64, stride int) {
	first := 0
	if c.width == minTextWidth {
		first = convertShortTexts(dst, stride, c.offsets, c.texts)
	}
	texts, from, width := c.texts, int(c.offsets[first]), c.width
	var padded [8 * maxTextWidth]byte
	for i, end := range c.offsets[first+1:] {
		words, text, size := dst[(first+i)*stride:][:width], texts[from:], int(end)-from
		from = int(end)
		if size >= 8*width {
			fill(words, longMark|uint64(size))
			words[0] = xxh3.HashSeed(text[:size], hashSeed)
			c.hasTails = true
			continue
		}

		// Whole words are read, and the bytes of the following texts are masked.
		if len(text) < len(padded) {
			copy(padded[:], text)
			text = padded[:]
		}
		value, masks := (*[len(padded)]byte)(text), &textMasks[size]
		for word := range words {
			words[word] = binary.LittleEndian.Uint64(value[8*word:]) & masks[word]
		}
		words[width-1] |= uint64(size) << 56
	}
}

// convertShortTexts is convertTexts for two words, without its loop over them. It returns the number of rows before
// the first text that is long, or too near the end of texts.
func convertShortTexts(dst []uint64, stride int, offsets []int32, texts []byte) (rows int) {
	const wordBytes = 8 * minTextWidth
	from := int(offsets[0])
	for row, end := range offsets[1:] {
		size := uint(int(end) - from)
		if size >= wordBytes || from+wordBytes > len(texts) {
			return row
		}
		text, masks, words := texts[from:from+wordBytes], &textMasks[size], dst[row*stride:row*stride+minTextWidth]
		words[0] = binary.LittleEndian.Uint64(text) & masks[0]
		words[1] = binary.LittleEndian.Uint64(text[8:])&masks[1] | uint64(size)<<56
		from = int(end)
	}
	return len(offsets) - 1
}

// textMasks selects the bytes of a text of each length from its words.
var textMasks = func() (masks [8 * maxTextWidth][maxTextWidth]uint64) {
	for size := range masks {
		for i := range size {
			masks[size][i/8] |= 0xff << (8 * (i % 8))
		}
	}
	return masks
}()

func (c *keyColumn) markNulls(dst []uint64, stride, first, n int) {
	validity, offset := c.NullBitmapBytes(), c.Data().Offset()+first
	for row := range n {
		if bitutil.BitIsNotSet(validity, offset+row) {
			fill(dst[row*stride:][:c.width], nullWord)
		}
	}
}
