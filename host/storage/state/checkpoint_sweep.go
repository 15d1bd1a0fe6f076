// SPDX-License-Identifier: Apache-2.0

package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/nervix-go/nervix/host/operator"
)

// minCompactBytes is the smallest range of deleted checkpoints that a sweep compacts itself.
const minCompactBytes = 1 << 20

// keyRange is a range of entries that have all been deleted.
type keyRange struct {
	first, last []byte
	bytes       int
}

// sweep deletes superseded checkpoints. It compacts only ranges without live keys, which needs
// little space on a nearly full disk.
func (d *checkpointDB) sweep(superseded func(operator.StateKey) bool) error {
	del := deletions{d: d, results: make(chan error, roundRequests/4)}
	dead := func(key []byte) bool {
		p, ok := parseEntryKey(key)
		return ok && superseded(p)
	}
	d.mu.Lock()
	inFlight := slices.Collect(maps.Keys(d.mu.last)) // the scan may miss these
	d.mu.Unlock()
	for _, key := range inFlight {
		if dead([]byte(key)) {
			del.add([]byte(key))
		}
	}
	var ranges []keyRange
	var open keyRange
	cut := func() {
		if open.bytes >= minCompactBytes {
			ranges = append(ranges, open)
		}
		open = keyRange{}
	}
	err := d.scan(partPrefix(partEntry), func(key, value []byte) error {
		if !dead(key) {
			cut()
			return nil
		}
		open.extend(key, value)
		del.add(open.last)
		return del.err
	})
	cut()
	del.wait()
	return cmp.Or(err, del.err, d.shrinkPacks(), d.compact(ranges))
}

func (s *keyRange) extend(key, value []byte) {
	s.last = key
	if s.first == nil {
		s.first = s.last
	}
	s.bytes += len(key) + len(value)
	if e, _ := decodeEntry(value); e.inline() {
		s.bytes += int(e.size)
	}
}

func (d *checkpointDB) compact(ranges []keyRange) error {
	for _, s := range ranges {
		for _, keys := range [][2][]byte{{valueKey(s.first), valueKey(s.last)}, {s.first, s.last}} {
			if err := cmp.Or(d.hooks.latch.err(), d.closing.Err()); err != nil {
				return err
			}
			if err := compactRange(dbIn(&d.db), keys[0], prefixEnd(keys[1])); err != nil {
				return err
			}
		}
	}
	return nil
}

// scan visits the keys with a prefix in order, until visit fails or the store closes. No iterator
// is open during a visit. An iterator pins the tables that compactions replace, so a long sweep
// would fill the disk that it is meant to free.
func (d *checkpointDB) scan(prefix []byte, visit func(key, value []byte) error) error {
	db := dbIn(&d.db)
	if db == nil {
		return nil
	}
	for from := prefix; from != nil; {
		page, next, err := readPage(db, from, prefixEnd(prefix))
		if err != nil {
			return err
		}
		for _, p := range page {
			if err := cmp.Or(visit(p.key, p.value), d.closing.Err()); err != nil {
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

// deletions bounds the deletions that a sweep has in flight, so that it does not starve writes.
type deletions struct {
	d       *checkpointDB
	results chan error
	pending int
	err     error
}

func (del *deletions) add(key []byte) {
	del.d.enter(&request{key: key, queue: &del.d.rounds, done: func(err error) { del.results <- err }})
	if del.pending++; del.pending == cap(del.results) {
		del.wait()
	}
}

func (del *deletions) wait() {
	for ; del.pending > 0; del.pending-- {
		del.err = cmp.Or(del.err, <-del.results)
	}
}
