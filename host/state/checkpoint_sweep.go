// SPDX-License-Identifier: Apache-2.0

package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/nervix-go/nervix/host/operator"
)

// compactFrom is the bytes of neighbouring deleted checkpoints that are worth a compaction of their own; fewer wait for Pebble's next.
const compactFrom = 1 << 20

// stretch is a range of entries that are all deleted.
type stretch struct {
	first, last []byte
	bytes       int
}

// sweep deletes superseded checkpoints. It compacts only where nothing lives, which needs little room on a disk that is nearly full.
func (g *checkpointDB) sweep(superseded func(operator.StateKey) bool) error {
	d := deletions{g: g, answers: make(chan error, roundRequests/4)}
	dead := func(key []byte) bool {
		p, ok := parsePlace(key)
		return ok && superseded(p)
	}
	g.mu.Lock()
	underWay := slices.Collect(maps.Keys(g.mu.last)) // the scan may be too early for these
	g.mu.Unlock()
	for _, key := range underWay {
		if dead([]byte(key)) {
			d.add([]byte(key))
		}
	}
	var stretches []stretch
	var open stretch
	cut := func() {
		if open.bytes >= compactFrom {
			stretches = append(stretches, open)
		}
		open = stretch{}
	}
	err := g.scan(partEntry, func(key, value []byte) error {
		if !dead(key) {
			cut()
			return nil
		}
		open.extend(key, value)
		d.add(open.last)
		return d.err
	})
	cut()
	d.wait()
	return cmp.Or(err, d.err, g.compact(stretches))
}

func (s *stretch) extend(key, value []byte) {
	s.last = key
	if s.first == nil {
		s.first = s.last
	}
	s.bytes += len(key) + len(value)
	if e, _ := decodeEntry(value); e.inline() {
		s.bytes += int(e.size)
	}
}

func (g *checkpointDB) compact(stretches []stretch) error {
	for _, s := range stretches {
		for _, keys := range [][2][]byte{{stateKey(s.first), stateKey(s.last)}, {s.first, s.last}} {
			if err := cmp.Or(g.hooks.latch.err(), g.closing.Err()); err != nil {
				return err
			}
			if err := g.db.Load().Compact(g.closing, keys[0], after(keys[1]), false); err != nil {
				return err
			}
		}
	}
	return nil
}

// scan visits one part of the database in order, until visit fails or the store closes. No iterator is open during a visit: it would keep every
// table on the disk that compactions replace meanwhile, and a sweep would fill the disk that it is to free.
func (g *checkpointDB) scan(part byte, visit func(key, value []byte) error) error {
	db := g.db.Load()
	if db == nil {
		return nil
	}
	prefix := []byte{byte(spaceCheckpoints), part}
	for from := prefix; from != nil; {
		page, next, err := readPage(db, from, after(prefix))
		if err != nil {
			return err
		}
		for _, p := range page {
			if err := cmp.Or(visit(p.key, p.value), g.closing.Err()); err != nil {
				return err
			}
		}
		from = next
	}
	return nil
}

// pagePairs is how much a scan reads with one iterator.
const pagePairs = 1024

type pair struct{ key, value []byte }

// readPage copies the first pairs of [from, end). next is the key that follows them, nil if none does.
func readPage(db *pebble.DB, from, end []byte) (page []pair, next []byte, err error) {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: end})
	if err != nil {
		return nil, nil, err
	}
	for it.First(); it.Valid() && len(page) < pagePairs; it.Next() {
		page = append(page, pair{slices.Clone(it.Key()), slices.Clone(it.Value())})
	}
	if it.Valid() {
		next = slices.Clone(it.Key())
	}
	return page, next, it.Close()
}

// deletions bounds what a sweep has under way, so that checkpoints get their turn in between.
type deletions struct {
	g       *checkpointDB
	answers chan error
	pending int
	err     error
}

func (d *deletions) add(key []byte) {
	d.g.enter(&request{key: key, queue: &d.g.rounds, done: func(err error) { d.answers <- err }})
	if d.pending++; d.pending == cap(d.answers) {
		d.wait()
	}
}

func (d *deletions) wait() {
	for ; d.pending > 0; d.pending-- {
		d.err = cmp.Or(d.err, <-d.answers)
	}
}
