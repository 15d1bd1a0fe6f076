// SPDX-License-Identifier: Apache-2.0

package segment

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"maps"
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/storage/keyed"
)

const (
	// A block ends at blockBytes, or at blockBytesPerBoundByte times the length of its bound if that
	// is more. The index thus stays small even if keys have long common prefixes.
	blockBytes             = 2 << 10
	blockBytesPerBoundByte = 32
	maxTightBoundBytes     = blockBytes / blockBytesPerBoundByte
	writeBytes             = 256 << 10
	maxSamples             = 256
)

// Writer writes one segment.
type Writer struct {
	out     io.Writer
	written int64
	buffer  []byte // finished blocks, followed by the open one

	blockStart, blockLimit int    // of the open block: its offset in buffer, and its target size
	bound                  []byte // of the open block
	lastKey                []byte // points into buffer
	handles                []byte // the part of the index that lists finished blocks

	entries, deletions int64
	samples            []sample
	sampleInterval     int64 // a power of two

	// table is that of the last record, and tableLatest the greatest time since it began.
	table       keyed.GroupTable
	tableLatest int64
	latest      map[keyed.GroupTable]int64 // without tableLatest
	blockTable  int32                      // of the open block, or mixedTables

	filter     *keyed.FilterBuilder // nil without BuildFilter
	filterKeys int64                // what it is sized for
}

// NewWriter returns a writer to out, which it neither syncs nor closes.
func NewWriter(out io.Writer) *Writer {
	return &Writer{out: out, sampleInterval: 1, tableLatest: noEntries, latest: map[keyed.GroupTable]int64{}}
}

// noEntries is less than the latest time of any table.
const noEntries = math.MinInt64

// BuildFilter makes the writer build the segment's filter, which saves reading the file for it. It must
// precede Add. maxKeys bounds the number of entries and deletions.
func (w *Writer) BuildFilter(maxKeys int64) {
	w.filter, w.filterKeys = keyed.NewFilterBuilder(maxKeys), maxKeys
}

// Open returns the finished segment, which file must hold. It discards a filter that is much too large.
func (w *Writer) Open(file io.ReaderAt) (*Segment, error) {
	s, err := Open(file, w.written)
	if err == nil && w.filter != nil && 3*w.entries >= 2*w.filterKeys {
		s.filter.Store(new(w.filter.Finish()))
	}
	return s, err
}

// Add copies an entry or a deletion. Keys must be valid and ascending. After an error the Writer
// must be discarded.
func (w *Writer) Add(key, value []byte, deleted bool) error {
	// A large value gets its own block, so that reading its neighbors does not read it.
	if len(w.buffer)-w.blockStart >= w.blockLimit || len(value) >= w.blockLimit {
		if err := w.startBlock(key, len(value) >= w.blockLimit); err != nil {
			return err
		}
	}
	if table := keyed.GroupTableOf(key); table != w.table {
		w.finishTable()
		w.table = table
		if int32(table) != w.blockTable {
			w.blockTable = mixedTables
		}
	}
	if w.filter != nil {
		w.filter.Add(key)
	}
	valueCode := len(value) + 1
	if deleted {
		value, valueCode = nil, 0
		w.deletions++
	} else {
		w.tableLatest = max(w.tableLatest, timeOf(value), noEntries+1)
	}
	b := binary.AppendUvarint(w.buffer, uint64(len(key)))
	b = binary.AppendUvarint(b, uint64(valueCode))
	b = append(b, key...)
	w.lastKey = b[len(b)-len(key):]
	w.buffer = append(b, value...)
	if w.entries&(w.sampleInterval-1) == 0 {
		w.addSample(key, value)
	}
	w.entries++
	return nil
}

// timeOf returns the time of an entry. One that is too short to have any never expires.
func timeOf(value []byte) int64 {
	if len(value) < 8 {
		return math.MaxInt64
	}
	return int64(binary.LittleEndian.Uint64(value))
}

// finishTable ends a run of records of one table. A table has one run for each branch.
func (w *Writer) finishTable() {
	old, ok := w.latest[w.table]
	if w.tableLatest != noEntries && (!ok || old < w.tableLatest) {
		w.latest[w.table] = w.tableLatest
	}
	w.tableLatest = noEntries
}

// startBlock finishes the open block, and starts one whose first key is given. The bound is usually
// the shortest possible. Around a large value with a short key it is tight, so that seeks skip that block.
func (w *Writer) startBlock(key []byte, large bool) error {
	afterLarge := len(w.buffer)-w.blockStart > 2*w.blockLimit
	w.finishBlock()
	switch {
	case afterLarge && len(w.lastKey) < maxTightBoundBytes:
		w.bound = append(append(w.bound[:0], w.lastKey...), 0)
	case large && len(key) < maxTightBoundBytes:
		w.bound = append(w.bound[:0], key...)
	default:
		shared := 0
		for shared < len(w.lastKey) && key[shared] == w.lastKey[shared] {
			shared++
		}
		w.bound = append(w.bound[:0], key[:shared+1]...)
	}
	w.blockTable = int32(keyed.GroupTableOf(key))
	w.blockLimit = max(blockBytes, blockBytesPerBoundByte*len(w.bound))
	if len(w.buffer) < writeBytes {
		return nil
	}
	return w.flush()
}

func (w *Writer) finishBlock() {
	if len(w.buffer) == w.blockStart {
		return
	}
	w.appendChecksum()
	w.handles = binary.AppendUvarint(w.handles, uint64(len(w.buffer)-w.blockStart))
	w.handles = binary.AppendUvarint(w.handles, uint64(w.blockTable+1))
	w.handles = binary.AppendUvarint(w.handles, uint64(len(w.bound)))
	w.handles = append(w.handles, w.bound...)
	w.blockStart = len(w.buffer)
}

func (w *Writer) appendChecksum() {
	w.buffer = binary.LittleEndian.AppendUint32(w.buffer, crc32.Checksum(w.buffer[w.blockStart:], castagnoli))
}

func (w *Writer) flush() error {
	n, err := w.out.Write(w.buffer)
	w.written += int64(n)
	w.buffer, w.blockStart = w.buffer[:0], 0
	return err
}

// addSample records an entry. When the samples are full, it keeps every second one.
func (w *Writer) addSample(key, value []byte) {
	if len(w.samples) == maxSamples {
		for i := range maxSamples / 2 {
			w.samples[i] = w.samples[2*i]
		}
		w.samples = w.samples[:maxSamples/2]
		w.sampleInterval *= 2
	}
	w.samples = append(w.samples, sample{keyed.GroupTableOf(key), timeOf(value)})
}

// Finish writes the rest of the file. replaced estimates how many entries of older segments this
// one overrides.
func (w *Writer) Finish(replaced int64) error {
	w.finishBlock()
	indexOffset := w.written + int64(len(w.buffer))
	numbers := []int64{w.entries, w.deletions + replaced, int64(len(w.samples))}
	for _, s := range w.samples {
		numbers = append(numbers, int64(s.table), s.time)
	}
	w.finishTable()
	numbers = append(numbers, int64(len(w.latest)))
	for _, table := range slices.Sorted(maps.Keys(w.latest)) {
		numbers = append(numbers, int64(table), w.latest[table])
	}
	for _, n := range numbers {
		w.buffer = binary.AppendUvarint(w.buffer, uint64(n))
	}
	w.buffer = append(w.buffer, w.handles...)
	w.appendChecksum()
	w.buffer = binary.LittleEndian.AppendUint64(w.buffer, uint64(indexOffset))
	return w.flush()
}
