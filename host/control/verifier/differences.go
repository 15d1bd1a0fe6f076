// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"bytes"
	"errors"
	"io"
	"sync"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/extsort"
	"github.com/nervix-go/nervix/plugins/rowsum"
)

// side is the origin of an entry.
type side byte

const (
	sideSource side = iota
	sideStored
	sideTarget
	// sideStoredAfter is the stored table at the end of a pass.
	sideStoredAfter
	// sideChanged has the keys that changed during the pass.
	sideChanged
	// sideSuspect has the keys that differed in the previous pass.
	sideSuspect
	sideCount
)

const (
	// keyRanges is the number of ranges into which the hashes of keys are divided.
	keyRanges = 1 << 14
	// sortBytes is the memory of a sorter. Further entries go to a temporary file.
	sortBytes = 8 << 20
)

func rangeOf(key []byte) int { return int(xxh3.Hash(key) % keyRanges) }

// eachEntry calls visit for each entry of package rowsum.
func eachEntry(entries []byte, visit func(key []byte, checksum uint64) error) error {
	for len(entries) > 0 {
		key, checksum, rest, err := rowsum.CutEntry(entries)
		if err == nil {
			err = visit(key, checksum)
		}
		if err != nil {
			return err
		}
		entries = rest
	}
	return nil
}

// digest summarizes some rows, in any order.
type digest struct{ rows, sum uint64 }

func (d *digest) add(checksum uint64) {
	d.rows++
	d.sum += checksum
}

// sides selects what a comparison reads beside the stored table.
type sides struct{ source, target bool }

// digests has the rows of a key or a range on each side.
type digests [sideCount]digest

// fill lets the stored table stand for the sides that are not compared.
func (s sides) fill(d digests) digests {
	if !s.source {
		d[sideSource] = d[sideStored]
	}
	if !s.target {
		d[sideTarget] = d[sideStored]
	}
	return d
}

func (d *digests) equal() bool {
	return d[sideSource] == d[sideStored] && d[sideStored] == d[sideTarget]
}

func (d *digests) changed() bool {
	return d[sideChanged].rows > 0 || d[sideStored] != d[sideStoredAfter]
}

// Counts compares the stored table and the target with the source.
type Counts struct {
	// Rows is the number of rows in the source.
	Rows uint64 `json:"rows"`
	// Missing counts the rows of the source that a copy lacks.
	Missing uint64 `json:"missing"`
	// Surplus counts the rows that only a copy has, or that it repeats.
	Surplus uint64 `json:"surplus"`
	// Different counts the other keys whose values differ.
	Different uint64 `json:"different"`
}

// The actions that a key needs in the target. Deletes sort first, because a target may take a surplus
// key for another spelling of a missing one.
const (
	actionDelete byte = iota
	actionUpsert
	actionNone
)

// differences is the result of a comparison. It must be closed.
type differences struct {
	Counts
	// stored counts the keys in which the stored table differs from the source, and target those in
	// which the target differs from both.
	stored, target uint64
	// keys has each differing key after its action.
	keys extsort.Sorter
	// marked is the domain when the comparison began.
	marked *registry.Domain
}

func (f *differences) close() { f.keys.Reset() }

// add records a key whose digests are not equal.
func (f *differences) add(key []byte, d digests) error {
	source, stored, target := d[sideSource], d[sideStored], d[sideTarget]
	switch {
	case min(stored.rows, target.rows) < source.rows:
		f.Missing += source.rows - min(stored.rows, target.rows)
	case max(stored.rows, target.rows) > source.rows:
		f.Surplus += max(stored.rows, target.rows) - source.rows
	default:
		f.Different++
	}
	if stored != source {
		f.stored++
	}
	action := actionNone
	if target != stored && target != source {
		f.target++
		if stored.rows > 0 {
			action = actionUpsert
		} else if source.rows == 0 {
			action = actionDelete
		}
	}
	return f.keys.Add(nil, append([]byte{action}, key...))
}

// eachKey calls visit for each differing key, in the order of the actions. It consumes them.
func (f *differences) eachKey(visit func(action byte, key []byte) error) error {
	return eachSorted(&f.keys, func(row []byte) error { return visit(row[0], row[1:]) })
}

func eachSorted(s *extsort.Sorter, visit func(row []byte) error) error {
	for {
		row, err := s.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = visit(row)
		}
		if err != nil {
			return err
		}
	}
}

// reason returns Result.Reason.
func (f *differences) reason() string {
	switch {
	case f.stored > 0 && f.target > 0:
		return "the stored table and the target differ"
	case f.stored > 0:
		return "the stored table differs"
	case f.target > 0:
		return "the target differs"
	}
	return ""
}

// keyPass compares the entries of some ranges by key. Only collect is safe for concurrent use.
type keyPass struct {
	sides
	ranges [keyRanges]bool
	// confirms means that only the keys of sideSuspect count.
	confirms bool

	mu sync.Mutex
	// entries has each entry before its side.
	entries extsort.Sorter
}

func newKeyPass(s sides) *keyPass {
	return &keyPass{sides: s, entries: extsort.Sorter{Limit: sortBytes}}
}

func (p *keyPass) close() { p.entries.Reset() }

// suspect restricts the pass to the keys that an earlier one has found.
func (p *keyPass) suspect(earlier *differences) error {
	p.confirms = true
	return earlier.eachKey(func(_ byte, key []byte) error {
		p.ranges[rangeOf(key)] = true
		return p.collect(sideSuspect, rowsum.AppendEntry(nil, key, 0))
	})
}

func (p *keyPass) collect(from side, entries []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	var row []byte
	return eachEntry(entries, func(key []byte, checksum uint64) error {
		if !p.ranges[rangeOf(key)] {
			return nil
		}
		row = append(rowsum.AppendEntry(row[:0], key, checksum), byte(from))
		return p.entries.Add(nil, row)
	})
}

// finish returns the keys that differ and have not changed.
func (p *keyPass) finish() (*differences, error) {
	found := &differences{keys: extsort.Sorter{Limit: sortBytes}}
	var current []byte
	var seen digests
	endKey := func() error {
		d := p.fill(seen)
		seen = digests{}
		if d.equal() || d.changed() || p.confirms && d[sideSuspect].rows == 0 {
			return nil
		}
		return found.add(current, d)
	}
	err := eachSorted(&p.entries, func(row []byte) error {
		key, checksum, from, err := rowsum.CutEntry(row)
		if err != nil {
			return err
		}
		if !bytes.Equal(key, current) {
			err = endKey()
			current = append(current[:0], key...)
		}
		seen[from[0]].add(checksum)
		return err
	})
	if err == nil {
		err = endKey()
	}
	if err != nil {
		found.close()
		return nil, err
	}
	return found, nil
}
