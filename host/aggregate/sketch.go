// SPDX-License-Identifier: Apache-2.0

package aggregate

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/axiomhq/hyperloglog"
	"github.com/caio/go-tdigest/v5"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// A summary is a sketch that is too costly to decode for each batch.
type summary interface {
	// appendItem appends the pending form of a row.
	appendItem(dst []byte, c *column, row uint32) []byte
	// fold appends the encoding of a summary of the given ones and the pending items. Empty encodings
	// stand for no rows.
	fold(dst, a, b, pending []byte) []byte
}

// sketch buffers rows in front of a summary, and folds them into it whenever limit are pending. The
// folds happen at fixed row counts, so a state depends on its rows and not on batch boundaries.
//
// Its encoding is the number of pending items (4 bytes), the summary with its length, and the items.
type sketch struct {
	summary
	limit int
}

// HasUnboundedSketch reports whether a state has a sketch whose size depends on the length of its values.
func (s *Set) HasUnboundedSketch() bool {
	return slices.ContainsFunc(s.parts, func(p *part) bool { return p.Reserved > 0 && !p.bounded })
}

func splitSketch(contents []byte) (count int, folded, pending []byte) {
	if len(contents) == 0 {
		return 0, nil, nil
	}
	folded, pending = cutSized(contents[4:])
	return int(binary.LittleEndian.Uint32(contents)), folded, pending
}

func appendSketch(dst []byte, count int, folded []byte) []byte {
	return appendSized(binary.LittleEndian.AppendUint32(dst, uint32(count)), folded)
}

func (s sketch) add(dst, old []byte, in *operands, rows []uint32) []byte {
	at := len(dst)
	count, folded, pending := splitSketch(old)
	dst = append(appendSketch(dst, 0, folded), pending...)
	for _, row := range rows {
		dst = s.appendItem(dst, in.a, row)
		if count++; count >= s.limit {
			_, folded, pending = splitSketch(dst[at:])
			count, dst = 0, appendSketch(dst[:at], 0, s.fold(nil, folded, nil, pending))
		}
	}
	binary.LittleEndian.PutUint32(dst[at:], uint32(count))
	return dst
}

func (s sketch) merge(dst, earlier, later []byte) []byte {
	countA, a, pendingA := splitSketch(earlier)
	countB, b, pendingB := splitSketch(later)
	if countA+countB >= s.limit || len(a) > 0 && len(b) > 0 {
		return appendSketch(dst, 0, s.fold(nil, a, b, slices.Concat(pendingA, pendingB)))
	}
	if len(a) == 0 {
		a = b
	}
	return append(append(appendSketch(dst, countA+countB, a), pendingA...), pendingB...)
}

// must panics on a library error. Settings and values were validated and the store verifies checksums,
// so one means a bug.
func must(err error) {
	if err != nil {
		panic("aggregate: " + err.Error())
	}
}

// distinct is a HyperLogLog sketch in the library's encoding. An item is the XXH3 hash of a key.
type distinct struct{ precision uint8 }

func (distinct) appendItem(dst []byte, c *column, row uint32) []byte {
	at := len(dst)
	dst = c.appendKey(dst, row)
	return appendWord(dst[:at], xxh3.Hash(dst[at:]))
}

func (d distinct) load(a, b, pending []byte) *hyperloglog.Sketch {
	all, err := hyperloglog.NewSketch(d.precision, true)
	must(err)
	if len(a) > 0 {
		must(all.UnmarshalBinary(a))
	}
	if len(b) > 0 {
		var other hyperloglog.Sketch
		must(other.UnmarshalBinary(b))
		must(all.Merge(&other))
	}
	for i := range len(pending) / 8 {
		all.InsertHash(word(pending, i))
	}
	return all
}

func (d distinct) fold(dst, a, b, pending []byte) []byte {
	dst, err := d.load(a, b, pending).AppendBinary(dst)
	must(err)
	return dst
}

func (d distinct) estimate(dst, contents []byte) ([]byte, outcome) {
	_, folded, pending := splitSketch(contents)
	return appendWord(dst, d.load(folded, nil, pending).Estimate()), present
}

// digest is a t-digest. An item is a float64. The encoding is the least and the greatest value, and
// then each centroid in ascending order as its mean and a uvarint count; the library's own encoding
// would round the means to float32.
type digest struct{ capacity int }

// digestScale is applied to the values that the library sees, because it multiplies them by counts.
const digestScale = 0x1p-64

type centroid struct {
	mean  float64
	count uint64
}

// random provides a generator that is cheap to seed and the same in every release of Go.
type random struct{ rand.PCG }

func (r *random) Float32() float32   { return float32(r.Uint64()>>40) / (1 << 24) }
func (r *random) Intn(n int) int     { return int(r.Uint64() % uint64(n)) }
func (r *random) Clone() tdigest.RNG { clone := *r; return &clone }

func (digest) appendItem(dst []byte, c *column, row uint32) []byte {
	return appendWord(dst, math.Float64bits(c.number(row)))
}

func (d digest) load(a, b, pending []byte) (t *tdigest.TDigest, low, high float64) {
	low, high = math.Inf(1), math.Inf(-1)
	all, sorted := make([]centroid, 0, (len(a)+len(b)+len(pending))/8), 0
	for _, folded := range [][]byte{a, b} {
		if len(folded) == 0 {
			continue
		}
		low, high = min(low, float(folded, 0)), max(high, float(folded, 1))
		for rest := folded[16:]; len(rest) > 0; {
			count, size := binary.Uvarint(rest[8:])
			all, rest = append(all, centroid{float(rest, 0), count}), rest[8+size:]
		}
		sorted = cmp.Or(sorted, len(all))
	}
	for i := range len(pending) / 8 {
		v := float(pending, i)
		low, high = min(low, v), max(high, v)
		all = append(all, centroid{v * digestScale, 1})
	}
	// The library never merges centroids that are added in ascending order. That restores the first
	// digest exactly, and is the reason to shuffle the rest.
	rng := &random{*rand.NewPCG(uint64(len(all)), math.Float64bits(all[len(all)-1].mean))}
	rest := all[sorted:]
	for i := len(rest) - 1; i > 0; i-- {
		j := rng.Intn(i + 1)
		rest[i], rest[j] = rest[j], rest[i]
	}
	t, err := tdigest.New(tdigest.Compression(float64(d.capacity)/4), tdigest.RandomNumberGenerator(rng))
	must(err)
	for _, c := range all {
		must(t.AddWeighted(c.mean, c.count))
	}
	return t, low, high
}

func (d digest) fold(dst, a, b, pending []byte) []byte {
	t, low, high := d.load(a, b, pending)
	centroids := 0
	t.ForEachCentroid(func(float64, uint64) bool { centroids++; return true })
	if centroids > 2*d.capacity {
		must(t.Compress())
	}
	dst = appendWord(appendWord(dst, math.Float64bits(low)), math.Float64bits(high))
	t.ForEachCentroid(func(mean float64, count uint64) bool {
		dst = binary.AppendUvarint(appendWord(dst, math.Float64bits(mean)), count)
		return true
	})
	return dst
}

// quantile returns the function that estimates percentile p. It is exact until the first fold.
func (d digest) quantile(p float64) resultFunc {
	return func(dst, contents []byte) ([]byte, outcome) {
		count, folded, pending := splitSketch(contents)
		if len(folded) > 0 {
			t, low, high := d.load(folded, nil, pending)
			switch p {
			case 0:
				return finite(dst, low)
			case 100:
				return finite(dst, high)
			}
			return finite(dst, max(low, min(high, t.Quantile(p/100)/digestScale)))
		}
		if count == 0 {
			return dst, null
		}
		values := make([]float64, count)
		for i := range values {
			values[i] = float(pending, i)
		}
		slices.Sort(values)
		whole, part := math.Modf(p / 100 * float64(count-1))
		below, above := values[int(whole)], values[min(int(whole)+1, count-1)]
		return finite(dst, max(below, min(above, float64(below*(1-part))+float64(above*part))))
	}
}

// frequent is the mergeable Misra-Gries summary: a count is too low by at most rows/(capacity+1). An
// item is a uvarint count and a key with its length, and the encoding is at most capacity items.
type frequent struct {
	kind     types.Scalar
	capacity int
}

type counted struct {
	key   []byte
	count uint64
}

func (frequent) appendItem(dst []byte, c *column, row uint32) []byte {
	size := 8
	if c.text != nil {
		size = c.text.ValueLen(int(row))
	} else if c.decimals != nil {
		size = decimal.Size
	}
	return c.appendKey(binary.AppendUvarint(append(dst, 1), uint64(size)), row)
}

// ranking totals lists of items by key, and orders them by descending count and then by key.
func ranking(lists ...[]byte) []counted {
	size := 0
	for _, list := range lists {
		size += len(list)
	}
	items := make([]counted, 0, min(size/8, 1024))
	for _, list := range lists {
		for len(list) > 0 {
			count, size := binary.Uvarint(list)
			item := counted{count: count}
			item.key, list = cutSized(list[size:])
			items = append(items, item)
		}
	}
	slices.SortFunc(items, func(a, b counted) int { return bytes.Compare(a.key, b.key) })
	totals := items[:0]
	for _, item := range items {
		if last := len(totals) - 1; last >= 0 && bytes.Equal(totals[last].key, item.key) {
			totals[last].count += item.count
		} else {
			totals = append(totals, item)
		}
	}
	slices.SortFunc(totals, func(a, b counted) int {
		if a.count != b.count {
			return cmp.Compare(b.count, a.count)
		}
		return bytes.Compare(a.key, b.key)
	})
	return totals
}

func (f frequent) fold(dst, a, b, pending []byte) []byte {
	items, dropped := ranking(a, b, pending), uint64(0)
	if len(items) > f.capacity {
		items, dropped = items[:f.capacity], items[f.capacity].count
	}
	// Items whose count reaches zero stay, so that a result has k values even if none is frequent.
	for _, item := range items {
		dst = appendSized(binary.AppendUvarint(dst, item.count-dropped), item.key)
	}
	return dst
}

// top returns the function that lists the k most frequent values.
func (f frequent) top(k int) resultFunc {
	return func(dst, contents []byte) ([]byte, outcome) {
		_, folded, pending := splitSketch(contents)
		items := ranking(folded, pending)
		items = items[:min(k, len(items))]
		dst = binary.AppendUvarint(dst, uint64(len(items)))
		for _, item := range items {
			if f.kind == types.String {
				dst = appendSized(dst, item.key)
			} else if f.kind == types.Decimal {
				dst = appendWord(dst, binary.BigEndian.Uint64(item.key[8:]))
				dst = appendWord(dst, binary.BigEndian.Uint64(item.key)^signBit)
			} else {
				dst = appendScalar(dst, f.kind, unrank(f.kind, binary.BigEndian.Uint64(item.key)))
			}
		}
		return dst, present
	}
}
