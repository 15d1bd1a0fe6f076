// SPDX-License-Identifier: Apache-2.0

package segment

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"math"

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
}

// NewWriter returns a writer to out, which it neither syncs nor closes.
func NewWriter(out io.Writer) *Writer { return &Writer{out: out, sampleInterval: 1} }

// Add copies an entry or a deletion. Keys must be valid and ascending. After an error the Writer
// must be discarded.
func (w *Writer) Add(key, value []byte, deleted bool) error {
	// A large value gets its own block, so that reading its neighbors does not read it.
	if len(w.buffer)-w.blockStart >= w.blockLimit || len(value) >= w.blockLimit {
		if err := w.startBlock(key, len(value) >= w.blockLimit); err != nil {
			return err
		}
	}
	valueCode := len(value) + 1
	if deleted {
		value, valueCode = nil, 0
		w.deletions++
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
	s := sample{keyed.GroupTableOf(key), math.MaxInt64}
	if len(value) >= 8 {
		s.time = int64(binary.LittleEndian.Uint64(value))
	}
	w.samples = append(w.samples, s)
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
	for _, n := range numbers {
		w.buffer = binary.AppendUvarint(w.buffer, uint64(n))
	}
	w.buffer = append(w.buffer, w.handles...)
	w.appendChecksum()
	w.buffer = binary.LittleEndian.AppendUint64(w.buffer, uint64(indexOffset))
	return w.flush()
}
