// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
)

// sorter builds the bundles of a route that computes keys: one per subtask and partition, with rows
// grouped by branch and branches ordered by their first row. Operators downstream only select and join
// rows. For an ordered branch it builds one bundle per subtask, whose rows keep their order.
type sorter struct {
	ordered bool
	keys    *batch.Keys
	shareOf [batch.KeyGroups]uint16 // the bundle of each key group
	numbers []uint32                // of the branch of each buffered row
	byHash  [batch.KeyGroups]uint32 // for AddHashed: the number of each key plus one, or 0

	// Working memory of a flush.
	groups []batch.Group // by number; End is the number of rows
	shares []share
	next   []uint32 // by number: where the next row of the branch goes
	picks  []batch.Pick
	places []uint64 // in the buffer, of each pick
}

// share is what one bundle has of a flush.
type share struct {
	groups     []batch.Group
	count      int // of groups
	from, rows uint32
}

// NewKeyedOutlet returns the empty buffer of a route that builds keys, which takes rows by AddKeyed or
// AddRekeyed.
func NewKeyedOutlet(route *Route, to *model.Branch, exec *lanes.Executor, lane *lanes.Lane, holder Holder, alive *Alive) *Outlet {
	o := NewOutlet(route, lane, holder, alive)
	partitions, subtasks := Partitions(exec), max(route.Subtasks, 1)
	if to.Ordered() {
		partitions = 1
	}
	keys := batch.NewKeys(batch.NewKeyForm(to.StorageName(), to.Schema))
	o.sorter = &sorter{ordered: to.Ordered(), keys: keys, shares: make([]share, subtasks*partitions)}
	for g := range batch.KeyGroups {
		o.sorter.shareOf[g] = uint16(int(ident.SubtaskOf(uint8(g), subtasks).Index)*partitions + g%partitions)
	}
	o.pubs = slices.Repeat(o.pubs, len(o.sorter.shares))
	return o
}

// AddKeyed is AddDeliveries for rows of any branches. keys are the key fields by row of the piece's
// record; they are only read.
func (o *Outlet) AddKeyed(l *lanes.Lane, p batch.Piece, keys []arrow.Array, deliveries []uint64, now vtime.Logical) {
	if p.Len() > 0 {
		o.sorter.numbers = o.sorter.keys.Number(o.sorter.numbers, keys, p.Rows)
	}
	o.AddDeliveries(l, p, deliveries, now)
}

// AddRekeyed is AddKeyed for rows that have a lineage already.
func (o *Outlet) AddRekeyed(l *lanes.Lane, p batch.Piece, keys []arrow.Array, lin lineage.Lineage, now vtime.Logical) {
	if p.Len() > 0 {
		o.sorter.numbers = o.sorter.keys.Number(o.sorter.numbers, keys, p.Rows)
	}
	o.Add(l, p, lin, now)
}

// AddHashed is AddRekeyed for a branch with batch.KeyGroups keys, which must be the same in every call.
// The low byte of a row's hash selects its key. hashes is indexed by row of the piece's record.
func (o *Outlet) AddHashed(
	l *lanes.Lane, p batch.Piece, keys []arrow.Array, hashes []int64, lin lineage.Lineage, now vtime.Logical,
) {
	s, from := o.sorter, len(o.sorter.numbers)
	s.numbers = slices.Grow(s.numbers, p.Len())[:from+p.Len()]
	numbers := s.numbers[from:]
	var counts [batch.KeyGroups]uint32
	for i := range numbers {
		row := i
		if p.Rows != nil {
			row = int(p.Rows[i])
		}
		key := uint8(hashes[row])
		if s.byHash[key] == 0 { // its first row since the last flush, which Number counts
			s.byHash[key] = 1 + s.keys.Number(numbers[i:i], keys, []uint32{uint32(key)})[0]
			continue
		}
		numbers[i] = s.byHash[key] - 1
		counts[key]++
	}
	round := s.keys.Round()
	for key, count := range &counts {
		if count > 0 {
			round[s.byHash[key]-1].End += count
		}
	}
	o.Add(l, p, lin, now)
}

// publishSorted copies each buffered row once, to its place in its bundle, and releases the pieces.
func (o *Outlet) publishSorted() {
	s := o.sorter
	if s.ordered {
		s.numberRuns()
	} else {
		s.groups = s.keys.Round()
	}
	shares := s.layOut()
	s.place(o.pieces)
	deliveries, track := s.places, o.route.Track
	if track != nil { // the blocks keep their deliveries
		deliveries = make([]uint64, len(s.places))
		for i, place := range s.places {
			deliveries[i] = o.deliveries[place]
		}
	} else {
		whole := o.lineage.Take()
		defer whole.Settle()
		track = whole.Cutter().Pick
	}
	for _, x := range shares {
		if x.rows == 0 {
			continue
		}
		to := x.from + x.rows
		record, low, high := batch.Interleave(o.route.Schema, o.pieces, s.picks[x.from:to], o.route.Alloc)
		o.publish(batch.NewBundle(record, x.groups, track(deliveries[x.from:to:to]), low, high))
	}
	clear(shares)
	for _, p := range o.pieces {
		p.Release()
	}
}

// numberRuns assigns a number to each run of consecutive rows with one key, so that sorting by
// number keeps the order of the rows.
func (s *sorter) numberRuns() {
	round, runs := s.keys.Round(), s.groups[:0]
	for row, number := range s.numbers {
		g := round[number]
		if len(runs) == 0 || runs[len(runs)-1].Key != g.Key {
			runs = append(runs, batch.Group{Key: g.Key, Hash: g.Hash})
		}
		runs[len(runs)-1].End++
		s.numbers[row] = uint32(len(runs) - 1)
	}
	s.groups = runs
}

// layOut assigns each group its range of the sorted rows. The caller must clear the result.
func (s *sorter) layOut() []share {
	round, shares := s.groups, s.shares
	for i := range round {
		x := &shares[s.shareOf[round[i].KeyGroup()]]
		x.count++
		x.rows += round[i].End
	}
	from := uint32(0)
	for i, x := range shares {
		shares[i] = share{groups: make([]batch.Group, x.count), from: from}
		from += x.rows
	}
	s.next = slices.Grow(s.next[:0], len(round))[:len(round)]
	for i, g := range round {
		x := &shares[s.shareOf[g.KeyGroup()]]
		s.next[i] = x.from + x.rows
		x.rows += g.End
		x.groups[x.count] = batch.Group{Key: g.Key, End: x.rows, Hash: g.Hash}
		x.count++
	}
	return shares
}

// place fills picks and places.
func (s *sorter) place(pieces []batch.Piece) {
	s.picks = slices.Grow(s.picks[:0], len(s.numbers))[:len(s.numbers)]
	s.places = slices.Grow(s.places[:0], len(s.numbers))[:len(s.numbers)]
	next, picks, places, first := s.next, s.picks, s.places, 0
	for n, p := range pieces {
		for i, number := range s.numbers[first:][:p.Len()] {
			row := uint32(i)
			if p.Rows != nil {
				row = p.Rows[i]
			}
			at := next[number]
			next[number]++
			picks[at], places[at] = batch.Pick{Piece: uint32(n), Row: row}, uint64(first+i)
		}
		first += p.Len()
	}
}

// maxBufferedKeyBytes bounds the key text of one flush. Computed keys are not part of their rows, so
// MAX BATCH SIZE does not cover them.
const maxBufferedKeyBytes = 8 << 20

// full estimates the buffered key text from the newest key; reading all would cost a cache miss each.
func (s *sorter) full() bool {
	round := s.keys.Round()
	groups := len(round)
	if s.ordered && groups > 1 { // each row may become a group
		groups = len(s.numbers)
	}
	return groups > 0 && groups*len(round[len(round)-1].Key.Text) > maxBufferedKeyBytes
}

func (s *sorter) reset() {
	s.numbers = s.numbers[:0]
	clear(s.byHash[:])
	s.keys.NextRound()
}
