// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/operator/connector"
)

// Batch is what a Reader needs of one source batch. The columns are borrowed.
type Batch struct {
	Positions *array.Binary
	// Offsets is the source's sequence column, or nil.
	Offsets *array.Int64
	// Lines, if not nil, has the line on which each payload starts. Rows are then numbered by line. That
	// is dense where byte offsets are not, and does not depend on how a line is cut into payloads.
	Lines *array.Int64
	// Progress lists the rows that carry only a position, and Again those that are redelivered. Both are
	// in ascending order.
	Progress, Again []uint32
	// Continued is connector.Notice.Continued.
	Continued []uint32
	// Gated reports that the ingestor has a gate, and Snapshot that a snapshot is running.
	Gated, Snapshot bool

	plain   []int64 // the values of Offsets before the first Progress row, if none is null
	scanned int
	runs    []run
	needs   uint64 // the version that must be durable before the rows are processed
}

// run is consecutive rows of a batch that belong to one reading, which is nil for redeliveries and in
// an unknown partition.
type run struct {
	reading *reading
	end     int
}

// Skip leaves out the rows before n, which were processed before tracking began.
func (b *Batch) Skip(n int) { b.scanned = n }

// offset returns the offset of a row, or noOffset if it has none.
func (b *Batch) offset(row int) int64 {
	if row < len(b.plain) {
		return max(b.plain[row], noOffset)
	}
	return b.optionalOffset(row)
}

func (b *Batch) optionalOffset(row int) int64 {
	if b.Offsets == nil || b.Offsets.NullN() > 0 && b.Offsets.IsNull(row) {
		return noOffset
	}
	if len(b.Progress) > 0 && below(b.Progress, row+1) > below(b.Progress, row) {
		return noOffset
	}
	return max(b.Offsets.Value(row), noOffset)
}

// below returns the number of entries of an ascending list that are less than row.
func below(rows []uint32, row int) int {
	n, _ := slices.BinarySearch(rows, uint32(row))
	return n
}

// Scan registers the rows of a batch before end that were not registered yet. Batches must be scanned
// in the order in which the source sent them, and in order with its notices. It returns the number of
// partitions that went back.
func (r *Reader) Scan(b *Batch, end int) (changed int) {
	if b.scanned >= end {
		return 0
	}
	if b.Offsets != nil && b.Offsets.NullN() == 0 {
		b.plain = b.Offsets.Values()
		if len(b.Progress) > 0 {
			b.plain = b.plain[:min(int(b.Progress[0]), len(b.plain))]
		}
	}
	r.source.mu.Lock()
	defer r.source.mu.Unlock()
	for b.scanned < end {
		number, to, again := uint32(0), end, false
		if next := b.Again[below(b.Again, b.scanned):]; len(next) > 0 {
			again, to = int(next[0]) == b.scanned, min(max(int(next[0]), b.scanned+1), end)
		}
		if r.partitioned {
			number, to = connector.PartitionRun(b.Positions, b.scanned, to)
		}
		if a := r.assignments[number]; a != nil && !again {
			changed += r.scanRun(b, a, to)
		} else {
			b.runs, b.scanned = append(b.runs, run{nil, to}), to
		}
	}
	return changed
}

// ScanLast is Scan for a last row that was held back until it proved complete. What the source has
// said since still applies.
func (r *Reader) ScanLast(b *Batch, end int) (changed int) {
	if b.scanned >= end {
		return 0
	}
	var number uint32
	if r.partitioned {
		number = connector.PartitionOf(b.Positions.Value(end - 1))
	}
	if a := r.assignments[number]; a != nil {
		defer func(caughtUp bool) { a.caughtUp = caughtUp }(a.caughtUp)
	}
	return r.Scan(b, end)
}

// scanRun scans rows of one partition before end, and stops early where their offsets go back.
func (r *Reader) scanRun(b *Batch, a *assignment, end int) (changed int) {
	from, row := b.scanned, b.scanned
	for r.sequenced && row < end && b.offset(row) == noOffset {
		row++
	}
	if row < end {
		if first := b.offset(row); a.reading == nil || r.sequenced && first <= a.reading.scanned {
			changed = r.resume(a, first)
		}
	}
	rd, p, last := a.reading, a.p, -1
	for ; r.sequenced && row < end; row++ {
		if offset := b.offset(row); offset > rd.scanned {
			rd.scanned, last = offset, row
		} else if offset != noOffset {
			end = row
		}
	}
	// Rows beyond the durable furthest position must wait for the next write; see Ready. If they were
	// processed first, a crash could leave their origins applied while the source, which is not asked
	// to confirm them, has other rows at those offsets.
	if last >= 0 && rd.writer == p.writer && rd.scanned > p.safe {
		if rd.scanned > p.Furthest {
			p.Furthest, p.position, p.identity = rd.scanned, slices.Clone(b.Positions.Value(last)), a.identity
		}
		r.dirty[p.number] = p
		r.version++
		b.needs = r.version
	}
	if rd != nil && rd.writer != nil && rd.writer == p.writer && rd.scanned >= p.Furthest {
		r.setUnfinished(p, b.Gated && (b.Snapshot || b.Continues(end-1)))
	}
	if rd != nil {
		a.pending += end - from
		r.pending += end - from
		a.caughtUp = false
		r.refresh(a, 0)
	}
	b.runs, b.scanned = append(b.runs, run{rd, end}), end
	return changed
}

// Ready reports whether the scanned rows of a batch may be processed: a crash cannot undo their stream,
// and the source would be asked to confirm them.
func (r *Reader) Ready(b *Batch) bool { return b.needs <= r.durable }

// entry is one delivery between its first arrival and its acknowledgement.
type entry struct {
	reading *reading
	numbering
}

// numbering is the part of an entry that can be written without the garbage collector's write barrier.
type numbering struct {
	offset   int64
	sequence uint64
	// before is the partition's time before the payload, and greatest the greatest time within it.
	before, greatest int64
	// base and end bound the indexes of its rows.
	base, end uint32
	entryFlags
}

type entryFlags struct {
	stamped   bool // some of its rows have been numbered
	shares    bool // another payload has the same sequence
	rejected  bool // a part of it could not be decoded
	withdrawn bool
	byLine    bool
}

// Arrive records the tokens that the window gave to the rows of a scanned batch, starting at row from.
func (r *Reader) Arrive(b *Batch, from int, tokens []uint64) {
	r.ring.reserve(len(tokens))
	r.stamps.entered = false
	n := r.arrivePlain(b, from, tokens)
	r.arriveEach(b, from+n, tokens[n:])
}

// arriveEach is the general path of Arrive. The ring must have room for the tokens.
func (r *Reader) arriveEach(b *Batch, from int, tokens []uint64) {
	for n, token := range tokens {
		row, arrival := from+n, ack.Arrival(token)
		if ack.Attempt(token) > 0 || arrival < r.ring.end {
			continue
		}
		for b.runs[0].end <= row {
			b.runs = b.runs[1:]
		}
		rd, e := b.runs[0].reading, r.ring.push(arrival)
		e.numbering = numbering{offset: noOffset, before: origin.NoTime, greatest: origin.NoTime}
		if e.reading != rd {
			e.reading = rd
		}
		if rd == nil || rd.writer == nil {
			continue
		}
		e.offset = b.offset(row)
		if e.offset == noOffset {
			continue
		}
		e.sequence = uint64(e.offset)
		if b.Lines == nil {
			continue
		}
		e.sequence, e.byLine = uint64(b.Lines.Value(row))+rd.head.Shift, true
		e.shares = e.sequence == rd.arrived
		if e.shares {
			if previous := r.ring.at(arrival - 1); previous != nil && previous.reading == rd {
				previous.shares = true
			}
		}
		if r.Untracked { // they may share this line, and would be numbered first after a crash
			rd.head.Sequence, rd.head.Index, r.Untracked = e.sequence, noIndex, false
		}
		rd.arrived = e.sequence
	}
}

// stampState is the position of Stamp within a payload, which may span several calls.
type stampState struct {
	token   uint64
	entered bool // token is valid
	index   uint32
	// timed is the token that Time saw last, if timing is set, and time the running time of a redelivery.
	timed  uint64
	timing bool
	time   int64
	// leads reports that the payload is the newest of its reading.
	leads bool
	// recoded is the first arrival under the current codec.
	recoded uint64
	result  []Stamp
}

// Stamp numbers decoded rows, which must come in order. Row i belongs to the delivery tokens[i]. The
// result is valid until the next call, and its earlier times are unknown until Time is called.
func (r *Reader) Stamp(tokens []uint64) []Stamp {
	s := &r.stamps
	s.result = slices.Grow(s.result[:0], len(tokens))[:len(tokens)]
	n := r.stampPlain(tokens, s.result)
	r.stampEach(tokens[n:], s.result[n:])
	return s.result
}

// stampEach is the general path of Stamp.
func (r *Reader) stampEach(tokens []uint64, stamps []Stamp) {
	s, unnumbered := &r.stamps, false
	for i, token := range tokens {
		e := r.ring.at(ack.Arrival(token))
		if e == nil || e.reading == nil {
			stamps[i], unnumbered = Stamp{origin.NoTime, noIndex}, true
			continue
		}
		if !s.entered || token != s.token {
			r.enter(e, token)
		}
		stamps[i] = Stamp{origin.NoTime, s.index}
		if s.index != noIndex {
			s.index++
		} else {
			unnumbered = true
		}
		e.end = max(e.end, s.index)
		if s.leads {
			e.reading.head.Index = s.index
		}
		if rd := e.reading; (s.index > 1 || e.rejected || e.shares) && !rd.fragile {
			rd.fragile = true
			r.move(rd)
		}
	}
	if unnumbered && r.sequenced {
		r.note(Unnumbered)
	}
}

// Stamp is the part of a row's origin that its delivery does not determine.
type Stamp struct {
	earlier int64
	index   uint32
}

// enter begins to number the rows of one attempt at a delivery.
func (r *Reader) enter(e *entry, token uint64) {
	s, head, again := &r.stamps, &e.reading.head, ack.Attempt(token) > 0
	s.token, s.entered, s.leads = token, true, false
	switch {
	case e.stamped:
		s.index = e.base
		if e.rejected && ack.Arrival(token) < s.recoded {
			s.index = noIndex // the rejected part may yield rows now, which would take the indexes of others
		}
		return
	case e.offset == noOffset, again && e.shares:
		e.base = noIndex
	case e.sequence == head.Sequence && !again:
		e.base, s.leads = head.Index, true
	case e.sequence > head.Sequence || !again:
		head.Sequence, s.leads = e.sequence, true
	}
	e.stamped, s.index = true, e.base
}

// Time sets the earlier times of admitted rows, which must come in order, and records their own. A time of
// origin.NoTime advances nothing. The reader may keep times, so the caller must not modify them.
func (r *Reader) Time(stamps []Stamp, tokens []uint64, times []int64, now int64) {
	if r.config.Clocked {
		return
	}
	limit := r.source.Horizon(now)
	if r.config.Paced {
		limit = math.MaxInt64
	}
	n := r.timePlain(stamps, tokens, times, limit)
	r.timeEach(stamps[n:], tokens[n:], times[n:], limit)
	r.publishAdvances()
}

// timeEach is the general path of Time. It ignores times after limit.
func (r *Reader) timeEach(stamps []Stamp, tokens []uint64, times []int64, limit int64) {
	s := &r.stamps
	for i, token := range tokens {
		e := r.ring.at(ack.Arrival(token))
		if e == nil || e.reading == nil {
			continue
		}
		running := &e.reading.head.Time
		if ack.Attempt(token) > 0 {
			running = &s.time
			if token != s.timed {
				s.time = e.before
			}
		} else if token != s.timed || !s.timing {
			e.before = *running
		}
		s.timed, s.timing = token, true
		stamps[i].earlier = *running
		if times[i] > limit {
			continue
		}
		if times[i] > *running {
			*running = times[i]
			r.noteAdvance(e, times[i])
		}
		e.greatest = max(e.greatest, times[i])
	}
}

// Rejected reports that a part of a delivery could not be decoded.
func (r *Reader) Rejected(token uint64) {
	if e := r.ring.at(ack.Arrival(token)); e != nil {
		e.rejected = true
	}
}

// Undecoded reports that a delivery failed before all its rows were numbered. Later payloads on its
// line get no origins, since their indexes would depend on it.
func (r *Reader) Undecoded(token uint64) {
	if e := r.ring.at(ack.Arrival(token)); e != nil && e.reading != nil && e.sequence >= e.reading.head.Sequence {
		e.reading.head.Sequence, e.reading.head.Index = e.sequence, noIndex
	}
}

// Withdrawn reports that a failed delivery will not be redelivered to this instance.
func (r *Reader) Withdrawn(arrival uint64) {
	e := r.ring.at(arrival)
	if e == nil || !r.shared.external {
		return
	}
	e.withdrawn = true
	if e.reading != nil { // the partition's next owner has to deliver it
		r.update(func(s *Source) { s.interrupt(e.reading.of.p, e.reading.of.p.routed) })
	}
}
