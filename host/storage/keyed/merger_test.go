// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

// The deltas are several times as large as the sample, whose keys may not resemble the later ones.
func TestMergerEqualsAMap(t *testing.T) {
	for name, subkey := range map[string]func(r *rand.Rand, n int) []byte{
		"random":        func(r *rand.Rand, _ int) []byte { return fmt.Append(nil, r.IntN(30_000)) },
		"ascending":     func(r *rand.Rand, n int) []byte { return fmt.Appendf(nil, "%07d", n+r.IntN(100)) },
		"descending":    func(r *rand.Rand, n int) []byte { return fmt.Appendf(nil, "%07d", 1e6-n-r.IntN(100)) },
		"common prefix": func(r *rand.Rand, _ int) []byte { return fmt.Appendf(nil, "%016d", r.IntN(30_000)) },
		"zeros":         func(r *rand.Rand, _ int) []byte { return append(make([]byte, r.IntN(20)), "\x01\xff"[:r.IntN(3)]...) },
	} {
		t.Run(name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, 2))
			var m Merger
			// An empty value stands for a deletion. absent has the keys that did not exist before the deltas.
			last, absent := map[string]string{}, map[string]bool{}
			var delta []byte
			for n := range 60_000 {
				key := EntryKey(Shared(uint8(r.IntN(2))), 0, subkey(r, n))
				old, known := last[string(key)]
				if !known {
					absent[string(key)] = r.IntN(2) == 0
				}
				flags, value := byte(0), fmt.Sprintf("%0*d", r.IntN(100), n)
				switch {
				case known && old == "" || !known && absent[string(key)]:
					flags = flagFresh
				case r.IntN(3) == 0:
					flags, value = flagDeleted, ""
				case r.IntN(2000) == 0:
					value = fmt.Sprintf("%0*d", 2*maxPartitionChunk, n)
				}
				if last[string(key)] = value; len(delta) == 0 {
					delta = append(delta, deltaVersion)
				}
				if delta = append(appendHead(delta, flags, key, len(value)), value...); r.IntN(100) == 0 || n == 59_999 {
					require.NoError(t, m.Add(delta))
					delta = delta[:0] // the next one overwrites it
				}
			}
			maps.DeleteFunc(last, func(key, value string) bool { return value == "" && absent[key] })
			want := slices.Sorted(maps.Keys(last))
			err := m.Merge(func(key, value []byte, deleted bool) error {
				if len(want) == 0 || string(key) != want[0] || string(value) != last[want[0]] || deleted != (len(value) == 0) {
					return fmt.Errorf("got %q = %.20q, deleted: %v; want %q", key, value, deleted, want[:min(1, len(want))])
				}
				want = want[1:]
				return nil
			})
			if err != nil || len(want) > 0 || m.partitions == nil {
				t.Fatalf("%d keys are missing: %v", len(want), err)
			}
		})
	}
}

// With more than prefetchItems keys or a long prefix, the sorter must not take the keys to be equal.
func TestMergeSeparatesKeysThatDifferAtTheEnd(t *testing.T) {
	for _, keys := range []int{2, prefetchItems + 1} {
		for prefix := range 2 * maxComparedDepth {
			var delta, want []byte
			for n := range keys {
				key := EntryKey(Shared(0), 0, append(make([]byte, prefix), byte(n)))
				delta = AppendEntry(delta, key, []byte("old"))
				delta = AppendEntry(delta, key, []byte{byte(n)})
				want = append(want, byte(n))
			}
			// This key keeps the merger from skipping the prefix as common to all.
			delta = AppendEntry(delta, EntryKey(Shared(1), 0, nil), nil)

			var m Merger
			require.NoError(t, m.Add(delta))
			var got []byte
			require.NoError(t, m.Merge(func(_, value []byte, _ bool) error {
				got = append(got, value...)
				return nil
			}))
			if !bytes.Equal(got, want) {
				t.Fatalf("%d keys with a prefix of %d bytes have the values %v", keys, prefix, got)
			}
		}
	}
}

func TestMergeStopsAtTheFirstError(t *testing.T) {
	for _, records := range []int{2, 2 * maxSampleBytes >> 10} { // without and with partitions
		var delta []byte
		for n := range records {
			delta = AppendEntry(delta, EntryKey(Shared(0), 0, fmt.Append(nil, n)), make([]byte, 1<<10))
		}
		var m Merger
		require.NoError(t, m.Add(delta))
		calls, failure := 0, errors.New("injected")
		if err := m.Merge(func(_, _ []byte, _ bool) error { calls++; return failure }); err != failure || calls != 1 {
			t.Errorf("%d records: %v after %d calls", records, err, calls)
		}
	}
}

// BenchmarkMerge merges 64 MiB of deltas with the keys of a deduplicator.
func BenchmarkMerge(b *testing.B) {
	r, deltas, value := rand.New(rand.NewPCG(1, 2)), make([][]byte, 128), make([]byte, 21)
	records := 0
	for i := range deltas {
		for ; len(deltas[i]) < 512<<10; records++ {
			subkey := binary.BigEndian.AppendUint16([]byte{0x82}, uint16(r.IntN(1000)))
			subkey = binary.BigEndian.AppendUint32(subkey, 0x83<<24|r.Uint32N(100_000))
			subkey = binary.BigEndian.AppendUint32(subkey, 0x83<<24|r.Uint32N(1_000_000))
			deltas[i] = AppendEntry(deltas[i], EntryKey(1, 1, subkey), value)
		}
	}
	var previous []byte
	for b.Loop() {
		var m Merger
		for _, delta := range deltas {
			require.NoError(b, m.Add(delta))
		}
		previous = nil
		if err := m.Merge(func(key, _ []byte, _ bool) error {
			if bytes.Compare(previous, key) >= 0 {
				return fmt.Errorf("%q follows %q", key, previous)
			}
			previous = key
			return nil
		}); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*records), "ns/record")
}
