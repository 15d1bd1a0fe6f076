// SPDX-License-Identifier: Apache-2.0

package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

// entries maps keys to values. A nil value is a deletion.
type entries map[string][]byte

func (e entries) encode(t testing.TB) []byte {
	var file bytes.Buffer
	w := NewWriter(&file)
	for _, key := range slices.Sorted(maps.Keys(e)) {
		require.NoError(t, w.Add([]byte(key), e[key], e[key] == nil))
	}
	require.NoError(t, w.Finish(0))
	return file.Bytes()
}

func mustOpen(t *testing.T, file []byte) *Segment {
	s, err := Open(bytes.NewReader(file), int64(len(file)))
	require.NoError(t, err)
	return s
}

func randomKey(r *rand.Rand) []byte {
	n := r.IntN(150)
	return fmt.Append([]byte{byte(r.IntN(2)), 0, byte(r.IntN(2))}, strings.Repeat("\x00", []int{0, 2, 9, 130}[n%4]), n)
}

func TestStackEqualsAMap(t *testing.T) {
	for seed := range soak.Seeds(4, 300) {
		r, want := rand.New(rand.NewPCG(seed, 0)), entries{}
		var stack Stack
		var reader Reader
		expire := func() {
			cutoffs := keyed.Cutoffs{keyed.GroupTableOf(randomKey(r)): r.Int64N(100)}
			stack = stack.Expire(cutoffs)
			maps.DeleteFunc(want, func(key string, value []byte) bool {
				return value == nil || cutoffs.Expired([]byte(key), value)
			})
		}
		for range 20 {
			changes, latest := entries{}, 1+r.Uint64N(100)
			for range 1 + r.IntN(150) {
				value := binary.LittleEndian.AppendUint64(nil, r.Uint64N(latest))
				value = append(value, make([]byte, 3*blockBytes/(1+r.IntN(100)))...)
				// An empty value never expires, so only even seeds have any.
				changes[string(randomKey(r))] = [][]byte{nil, value, value, {}}[r.Uint64N(4-seed%2)]
			}
			maps.Copy(want, changes)
			stack = append(stack, Layer{Segment: mustOpen(t, changes.encode(t))})
			_, err := stack[r.IntN(len(stack))].Filter()
			require.NoError(t, err)

			from := r.IntN(len(stack))
			to := min(from+1+r.IntN(3), len(stack))
			var compacted bytes.Buffer
			require.NoError(t, stack.Compact(from, to, NewWriter(&compacted)))
			expire() // during the compaction
			stack = stack.Replace(from, to, mustOpen(t, compacted.Bytes()))
			for range 10 {
				compareReads(t, r, &reader, stack, want)
			}
		}
	}
}

func compareReads(t *testing.T, r *rand.Rand, reader *Reader, stack Stack, want entries) {
	from, to, descending := randomKey(r), randomKey(r), r.IntN(2) == 0
	value, found, err := reader.Get(stack, from)
	if err != nil || found != (want[string(from)] != nil) || !bytes.Equal(value, want[string(from)]) {
		t.Fatalf("Get(%q) = %.9q, %v, %v", from, value, found, err)
	}
	from = from[:r.IntN(len(from)+1)]
	if r.IntN(3) == 0 {
		to = nil
	}
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(key string) bool {
		return key < string(from) || to != nil && key >= string(to)
	})
	if descending {
		slices.Reverse(keys)
	}
	var got []string
	err = reader.Scan(stack, from, to, descending, func(key, value []byte) bool {
		if !bytes.Equal(value, want[string(key)]) {
			t.Fatalf("Scan has %q = %.9q", key, value)
		}
		got = append(got, string(key))
		return true
	})
	if err != nil || !slices.Equal(got, keys) {
		t.Fatalf("Scan(%q, %q, %v) has %d keys, want %d: %v", from, to, descending, len(got), len(keys), err)
	}
}

var smallEntries = entries{"\x00\x00\x01a": []byte("v"), "\x00\x00\x01b": nil}

func scanFile(file []byte, descending bool) error {
	s, err := Open(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return err
	}
	return new(Reader).Scan(Stack{{Segment: s}}, nil, nil, descending, func(_, _ []byte) bool { return true })
}

// assemble returns a file with one block and correct checksums.
func assemble(block, index []byte) (file []byte) {
	for _, part := range [][]byte{block, index} {
		file = binary.LittleEndian.AppendUint32(append(file, part...), crc32.Checksum(part, castagnoli))
	}
	return binary.LittleEndian.AppendUint64(file, uint64(len(block)+checksumBytes))
}

const (
	noTime     = "\xff\xff\xff\xff\xff\xff\xff\xff\x7f"
	smallBlock = "\x04\x02\x00\x00\x01av" + "\x04\x00\x00\x00\x01b"
	smallIndex = "\x02\x01\x02" + "\x01" + noTime + "\x01" + noTime + "\x01\x01" + noTime + "\x11\x02\x04\x00\x00\x01a"
)

func TestFormat(t *testing.T) {
	if got, want := smallEntries.encode(t), assemble([]byte(smallBlock), []byte(smallIndex)); !bytes.Equal(got, want) {
		t.Errorf("got  %x\nwant %x", got, want)
	}
}

func TestEveryDamagedByteIsDetected(t *testing.T) {
	file := smallEntries.encode(t)
	for i := range file {
		flipped := slices.Clone(file)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, file[:i]} {
			if err := scanFile(damaged, false); !errors.Is(err, ErrCorrupt) {
				t.Errorf("byte %d of %d: %v", i, len(damaged), err)
			}
		}
	}
}

func TestGetReportsADamagedBlock(t *testing.T) {
	file := smallEntries.encode(t)
	file[0] ^= 1
	_, _, err := new(Reader).Get(Stack{{Segment: mustOpen(t, file)}}, []byte("\x00\x00\x01a"))
	if !errors.Is(err, ErrCorrupt) {
		t.Errorf("got %v, want ErrCorrupt", err)
	}
}

func FuzzSegment(f *testing.F) {
	f.Add([]byte(smallBlock), []byte(smallIndex), false)
	f.Fuzz(func(_ *testing.T, block, index []byte, descending bool) {
		_ = scanFile(assemble(block, index), descending)
	})
}

// Each merge adds one segment of new keys, which expire after a number of merges.
func TestCompactionBoundsWritesSegmentsAndSpace(t *testing.T) {
	const merges, entryBytes = 500, 1 << 20
	layer := func(samples []sample) *Segment {
		s := &Segment{size: int64(len(samples)) * entryBytes, entries: int64(len(samples)), samples: samples}
		if len(samples) > 0 {
			s.latest = map[keyed.GroupTable]int64{0: samples[len(samples)-1].time}
		}
		return s
	}
	for _, c := range []struct{ lifetime, maxRewrites int64 }{{5, 0}, {20, 1}, {100, 2}, {merges, 3}} {
		var stack Stack
		var rewritten int64
		for now := range int64(merges) {
			stack = append(stack.Expire(keyed.Cutoffs{0: now - c.lifetime}), Layer{Segment: layer([]sample{{0, now}})})
			for from, to := stack.PickCompaction(0, math.MaxInt64); from < to; from, to = stack.PickCompaction(0, math.MaxInt64) {
				var live []sample
				for _, l := range stack[from:to] {
					live = append(live, l.samples...)
				}
				live = slices.DeleteFunc(live, func(s sample) bool { return s.time < now-c.lifetime })
				rewritten += int64(len(live))
				stack = stack.Replace(from, to, layer(live))
			}
			var stored int64
			for _, l := range stack {
				stored += l.entries
			}
			if len(stack) > 4*fanIn || stored > 2*(c.lifetime+1) || rewritten > c.maxRewrites*merges {
				t.Fatalf("%+v, merge %d: %d segments, %d stored, %d rewritten", c, now, len(stack), stored, rewritten)
			}
		}
	}
}

func TestCompactionDoesNotReadAnExpiredTable(t *testing.T) {
	const keys, latest = 50_000, 7
	e := entries{"\x00\x00\x02branch": []byte("v")}
	for i := range keys {
		e[fmt.Sprint("\x00\x00\x01", i)] = binary.LittleEndian.AppendUint64(nil, latest)
	}
	e["\x00\x01\x01older, in the next branch"] = make([]byte, 8)
	file := e.encode(t)
	for _, c := range []struct{ cutoff, left int64 }{{latest, keys + 1}, {latest + 1, 1}} {
		expired := c.cutoff > latest
		if expired {
			clear(file[:len(file)*9/10]) // reading these blocks would fail
		}
		stack := Stack{{Segment: mustOpen(t, file)}}.Expire(keyed.Cutoffs{1: c.cutoff})
		w := NewWriter(new(bytes.Buffer))
		require.NoError(t, stack.Compact(0, 1, w))
		from, to := stack.PickCompaction(0, math.MaxInt64)
		if w.entries != c.left || (from < to) != expired {
			t.Errorf("%+v: %d entries are left, and the layers %d to %d are due", c, w.entries, from, to)
		}
	}
}

func TestLongKeysMakeNeitherBlocksNorIndexLarge(t *testing.T) {
	long, alike := entries{}, entries{}
	for i := range 100 {
		long[fmt.Sprintf("\x00\x00\x01%-10000d", i)] = []byte("v")
		alike[fmt.Sprintf("\x00\x00\x01%10000d", i)] = []byte("v")
	}
	if s := mustOpen(t, long.encode(t)); s.blockCount() != 100 || len(s.bounds) > 1000 {
		t.Errorf("%d blocks, whose bounds have %d bytes", s.blockCount(), len(s.bounds))
	}
	if s := mustOpen(t, alike.encode(t)); int64(len(s.bounds)) > s.Size()/10 {
		t.Errorf("with a common prefix, the bounds have %d of %d bytes", len(s.bounds), s.Size())
	}
}

type countingFile struct {
	*bytes.Reader
	bytesRead int
}

func (f *countingFile) ReadAt(p []byte, offset int64) (int, error) {
	f.bytesRead += len(p)
	return f.Reader.ReadAt(p, offset)
}

// Loading state scans each key group, and the scan of an empty one ends in the block before it.
func TestScansBesideALargeRecordReadItOnce(t *testing.T) {
	content := entries{"\x00\x00\x00": make([]byte, 2*blockBytes), "\x01\x00\x00": make([]byte, 1<<20)}.encode(t)
	file := &countingFile{Reader: bytes.NewReader(content)}
	s, err := Open(file, file.Size())
	require.NoError(t, err)
	var reader Reader
	stack := Stack{{Segment: s}}
	for group := range byte(100) {
		err := reader.Scan(stack, []byte{group}, []byte{group + 1}, false, func(_, _ []byte) bool { return true })
		require.NoError(t, err)
	}
	if file.bytesRead > 2*len(content) {
		t.Errorf("read %d bytes from a file of %d", file.bytesRead, len(content))
	}

	_, _, err = reader.Get(stack, []byte{0, 0, 0})
	require.NoError(t, err)
	if size := cap(reader.cursors[0].buffer); size >= 1<<20 {
		t.Errorf("after reading a small block, the reader holds %d bytes", size)
	}
}
