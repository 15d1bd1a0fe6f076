// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"bytes"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

const (
	// prefetchRows is the number of rows whose lookups are prefetched together.
	prefetchRows = 128
	// The candidates of one chunk end with the page that reaches either bound.
	chunkPairs = 2048
	chunkBytes = 2 << 20
	// stepPairs ends a step in which the residual rejects most pairs, so that it does not hold the lane.
	stepPairs = 1 << 20
	// epochStepPairs replaces it where commits may wait for the step.
	epochStepPairs = 1 << 16
)

// hashJoin joins each arriving row with the stored rows of the other side, and then stores it. The
// weight of a pair is the product of its rows' weights.
//
// All rows of an input belong to one side, so they do not change each other's candidates. A chunk
// therefore collects the candidates of many rows, evaluates the residual over all of them, and only then
// changes the state.
type hashJoin struct {
	machine
	tables   [2]pageTable
	run      unindexedRun
	block    blockScratch
	residual *residual // nil if the index covers ON
	visited  int       // pairs in this step
	yielded  bool      // the rest of the input waits for another step
	discards bool      // the rows of the input are not stored; see checkFinished
	indexer  indexer
	// filters has the keys of each side's rows, except those in blocks. hashes has those of the input.
	filters [2]keyFilter
	hashes  []uint32

	// Scratch space. probes and candidates refer to the buffers after them.
	probes          []probe
	probeBytes      []byte
	candidates      []candidate
	candidateBytes  []byte
	pairs, size     int // of the candidates
	from, to, timer []byte
}

// probe is an arriving row.
type probe struct {
	storedRow
	row    int
	branch keyed.Branch
	// key is the subkey of its head page. It is nil if the join key has a null.
	key []byte
	// cursor is the subkey of the next page to visit, or nil before the first.
	cursor []byte
	// unmatched means that the filter has ruled out any candidate.
	unmatched bool
}

// candidate is a copy of a page whose rows a probe may match.
type candidate struct {
	probe  *probe
	subkey []byte
	page   page
}

func newHashJoin(base machine) *hashJoin {
	j := &hashJoin{machine: base, residual: newResidual(base.plan)}
	for _, side := range [...]keyed.Table{left, right} {
		j.tables[side] = pageTable{table: side, rowFormat: rowFormatOf(j.plan, side)}
	}
	return j
}

func rowFormatOf(plan *model.Joiner, side keyed.Table) rowFormat {
	counts := plan.Sides[side].Outer || side == left && plan.Type.FiltersLeft()
	return rowFormat{counts, plan.Sides[side].Weighted(), plan.EventTime}
}

// other returns the side that the current rows are joined with.
func (j *hashJoin) other() keyed.Table { return right - j.side }

// isSymmetric reports whether the rows of both sides stay until they are retracted.
func (j *hashJoin) isSymmetric() bool { return !j.plan.EventTime && !j.plan.Current }

// Rows implements stateful.Machine.
func (j *hashJoin) Rows(s *stateful.Step, in *stateful.Input) {
	j.begin(s, in)
	defer j.end(s)
	if !j.checkFinished(s, in) {
		return
	}
	j.hashKeys(s, in.Batch.Rows())
	j.beginRuns(in.Batch.Rows())
	defer j.endRuns(s)
	j.findKeyChanges(in)
	j.yielded = false
	for r := range in.Ranges(maxBlockRows) {
		j.yielded = j.yielded || j.indexForInput(s, r.Branch)
		j.joinRange(s, r, in.Batch.Low)
	}
	j.joinProbes(s)
}

// hashKeys sets j.hashes, and starts the filter of a side that is empty. No probe is suspended while there
// is input. A side that was restored with rows has no filter.
func (j *hashJoin) hashKeys(s *stateful.Step, rows int) {
	if !j.isSymmetric() {
		return
	}
	j.hashes = j.keys.Hashes(j.hashes, rows)
	state := s.State.(*keyed.Tables)
	for side, runs := range unindexedTables {
		if state.Count(keyed.Table(side))+state.Count(runs) == 0 {
			j.filters[side].reset()
		}
	}
}

// joinRange joins rows or adds them to j.probes. Once the step has yielded, it postpones them.
func (j *hashJoin) joinRange(s *stateful.Step, r stateful.RowRange, eventTimes []int64) {
	asBlock := !j.yielded && j.suitsBlock(s, r)
	if asBlock && len(j.probes) > 0 && (j.pairsDirectly() || j.emitsAlone(j.side, false)) {
		j.yielded = j.joinProbes(s) // first, so that the rows of a key keep their order
	}
	if !asBlock || j.yielded {
		for row := r.From; row < r.To; row++ {
			j.joinRow(s, r.Branch, row, eventTimes[row])
		}
		return
	}
	for _, row := range j.joinBlock(s, r, eventTimes) {
		j.joinRow(s, r.Branch, int(row), eventTimes[row])
	}
	j.yielded = j.yielded || s.ShouldYield()
}

func (j *hashJoin) joinRow(s *stateful.Step, b keyed.Branch, row int, eventTime int64) {
	if j.yielded {
		s.Postponed = append(s.Postponed, uint32(row))
	} else if j.admit(row) {
		j.addProbe(s, b, row, eventTime)
		j.yielded = len(j.probes) == prefetchRows && j.joinProbes(s)
	}
}

func (j *hashJoin) addProbe(s *stateful.Step, b keyed.Branch, row int, eventTime int64) {
	p := probe{row: row, branch: b, storedRow: storedRow{weight: j.weights.At(row), eventTime: eventTime}}
	start := len(j.probeBytes)
	j.probeBytes = j.fields.AppendRow(j.probeBytes, row)
	p.fields = j.probeBytes[start:]
	if !j.hasNullKey(row) {
		start = len(j.probeBytes)
		j.probeBytes = j.appendKey(j.probeBytes, row)
		if j.plan.EventTime {
			j.probeBytes = stateful.AppendTimeKey(j.probeBytes, j.times[row])
		}
		p.key = j.probeBytes[start:]
		if j.absorb(s, &p) {
			j.probeBytes = j.probeBytes[:start-len(p.fields)]
			return
		}
		if j.isSymmetric() {
			j.filters[j.side].add(j.hashes[row])
			p.unmatched = !j.filters[j.other()].mayHave(j.hashes[row])
		}
		if !p.unmatched {
			s.State.Hint(b, j.other(), p.key)
		}
		if !j.run.enabled {
			s.State.Hint(b, j.side, p.key)
		}
	}
	j.probes = append(j.probes, p)
}

// absorb reports whether a probe has been stored in a way that needs no visit of its candidates now.
func (j *hashJoin) absorb(s *stateful.Step, p *probe) bool {
	switch {
	case j.countsCopies():
		p.weight = j.countCopies(s, p)
		return p.weight == 0
	case j.plan.Current && j.side == left && !s.Loaded:
		j.awaitLoad(s, p)
		return true
	}
	return false
}

// joinProbes empties j.probes, and reports whether the step must end. In that case it suspends a probe
// that is in progress, and postpones those that have not started.
func (j *hashJoin) joinProbes(s *stateful.Step) (yielded bool) {
	s.State.Warm()
	maxPairs := stepPairs
	if s.Epoch != nil && !s.Temporary && j.tables[j.side].weight {
		maxPairs = epochStepPairs
	}
	probes := j.probes
	for len(probes) > 0 && !yielded {
		cursor := probes[0].cursor
		complete := j.collect(s, probes)
		tested := j.testCandidates(s)
		if tested {
			j.matchCandidates(s)
		} else {
			complete = j.rewindChunk(probes, cursor)
		}
		for i := range complete {
			j.store(s, &probes[i], probes[i+1:complete])
		}
		probes = probes[complete:]
		yielded = !tested || s.ShouldYield() || j.visited >= maxPairs
	}
	for i := range probes {
		if p := &probes[i]; p.cursor != nil {
			j.suspend(s, p)
		} else {
			j.uncountCopies(s, p)
			s.Postponed = append(s.Postponed, uint32(p.row))
		}
	}
	j.probes, j.probeBytes = j.probes[:0], j.probeBytes[:0]
	return yielded
}

func (j *hashJoin) chunkFull() bool { return j.pairs >= chunkPairs || j.size >= chunkBytes }

// collect replaces the candidates with those of the leading probes. It returns the number of probes
// that have no further ones.
func (j *hashJoin) collect(s *stateful.Step, probes []probe) (complete int) {
	j.candidates, j.candidateBytes = j.candidates[:0], j.candidateBytes[:0]
	j.pairs, j.size = 0, 0
	for i := range probes {
		p := &probes[i]
		if j.chunkFull() || p.key != nil && !p.unmatched && !j.isDecided(p) && !j.collectPages(s, p) {
			return i
		}
	}
	return len(probes)
}

// collectPages adds candidates of a probe, and reports whether they were its last.
func (j *hashJoin) collectPages(s *stateful.Step, p *probe) (complete bool) {
	side := &j.plan.Sides[j.side]
	first, last := p.key, p.key
	if j.plan.EventTime {
		key, t := splitTime(p.key)
		j.from = stateful.AppendTimeKey(append(j.from[:0], key...), shift(t, side.Low))
		j.to = stateful.AppendTimeKey(append(j.to[:0], key...), shift(t, side.High))
		first, last = j.from, j.to
	}
	if p.cursor != nil {
		first = p.cursor
	} else if side.Low == side.High { // there is one head page, and a lookup is much cheaper than a scan
		head, ok := s.State.Get(p.branch, j.other(), first)
		if !ok {
			return true
		}
		if page(head).overflow() == 0 {
			j.addCandidate(p, first, head)
			return true
		}
	}
	j.to = append(j.to[:0], last...)
	p.cursor = nil
	s.Scan(p.branch, j.other(), first, stateful.PrefixEnd(j.to), false, func(subkey, value []byte) bool {
		if j.chunkFull() {
			p.cursor = bytes.Clone(subkey)
			return false
		}
		j.addCandidate(p, subkey, value)
		return true
	})
	return p.cursor == nil
}

func (j *hashJoin) addCandidate(p *probe, subkey []byte, rows page) {
	start := len(j.candidateBytes)
	j.candidateBytes = append(append(j.candidateBytes, subkey...), rows...)
	copied := j.candidateBytes[start:]
	j.candidates = append(j.candidates, candidate{p, copied[:len(subkey)], copied[len(subkey):]})
	j.pairs += rows.rows()
	j.size += len(copied) + rows.rows()*len(p.fields)
}

// matchCandidates emits the pairs that satisfy the residual.
func (j *hashJoin) matchCandidates(s *stateful.Step) {
	j.visited += j.pairs
	format := j.tables[j.other()].rowFormat
	var stored storedRow
	pair := 0
	for i := range j.candidates {
		c := &j.candidates[i]
		for offset := pageHeader; offset < len(c.page); pair++ {
			next := format.read(c.page, offset, &stored)
			if j.residual == nil || j.residual.holds(pair) {
				j.match(s, c, offset, &stored)
			} else if failure, failed := j.residual.failure(pair); failed {
				j.out.FailNext(failure)
				j.emitPair(s, c.probe, &stored)
			}
			offset = next
		}
	}
}

// match handles a pair of a probe and the row at an offset of its candidate.
func (j *hashJoin) match(s *stateful.Step, c *candidate, offset int, stored *storedRow) {
	if j.plan.Current {
		j.matchCurrent(s, c.probe, *stored)
		return
	}
	if !j.plan.Type.FiltersLeft() {
		j.emitPair(s, c.probe, stored)
	}
	c.probe.matches += stored.weight
	if j.tables[j.other()].matches {
		j.countMatch(s, c, offset, stored)
	}
}

func (j *hashJoin) emitPair(s *stateful.Step, p *probe, stored *storedRow) {
	l, r, eventTime := &p.storedRow, stored, p.eventTime
	if j.side == right {
		l, r = r, l
	}
	if j.plan.EventTime {
		eventTime = l.eventTime
	}
	j.out.Add(s, p.branch, eventTime, l.weight*r.weight, l.fields, r.fields)
}

// countMatch adds the probe's weight to the matches of the row at an offset of a candidate. With its
// first match or the loss of its last, the row by itself enters or leaves the result.
func (j *hashJoin) countMatch(s *stateful.Step, c *candidate, offset int, stored *storedRow) {
	if stored.matches > 0 && !j.tables[j.side].weight {
		return
	}
	// An earlier probe of this chunk may have changed the count since the page was copied.
	p := c.probe
	current, _ := s.State.Update(p.branch, j.other(), c.subkey, len(c.page))
	before := stateful.Word(current[offset:], 0)
	after := before + p.weight
	stateful.PutWord(current[offset:], 0, after)
	enters := j.emitsAlone(j.other(), after > 0)
	if (before > 0) == (after > 0) || j.plan.EventTime && !enters {
		return
	}
	change := storedRow{weight: stored.weight, eventTime: p.eventTime, fields: stored.fields}
	if j.plan.EventTime {
		change.eventTime = stored.eventTime
	}
	if !enters {
		change.weight = -change.weight
	}
	j.emitAlone(s, p.branch, j.other(), change)
}

// store completes a probe that has visited all its candidates. It must be called for the rest at once.
func (j *hashJoin) store(s *stateful.Step, p *probe, rest []probe) {
	// With event time, only its expiry shows that a row has no match.
	matched := p.matches > 0
	if j.emitsAlone(j.side, matched) && (matched || p.key == nil || !j.plan.EventTime) {
		j.emitAlone(s, p.branch, j.side, p.storedRow)
	}
	if p.key == nil || j.discards || j.plan.Current && j.side == left || j.isDecided(p) && !j.tables[left].weight {
		return
	}
	s.Held += p.weight
	if j.run.enabled {
		j.addToRun(s, p)
		return
	}
	storesAll := j.tables[left].weight && !j.plan.EventTime
	again := storesAll && len(rest) > 0 && rest[0].branch == p.branch && rest[0].key != nil && bytes.Equal(rest[0].key, p.key)
	existed := j.tables[j.side].insert(s.State, p.branch, p.key, &p.storedRow, again)
	if j.plan.EventTime {
		j.scheduleExpiry(s, p, !existed)
	}
}

// suspend stores a probe as its side, matches, weight and event time, then its key and cursor with
// their lengths, and its fields. The branch must not change until resume has completed it.
func (j *hashJoin) suspend(s *stateful.Step, p *probe) {
	value := stateful.AppendWords(nil, int64(j.side), p.matches, p.weight, p.eventTime)
	value = stateful.AppendSized(stateful.AppendSized(value, p.key), p.cursor)
	s.State.Put(p.branch, suspended, nil, append(value, p.fields...))
	s.Suspend(p.branch)
	if j.plan.Current {
		s.State.SetTimer(loadTimer(p.branch))
	}
	if j.plan.EventTime { // its remaining results must hold back the watermark
		j.scheduleExpiry(s, p, true)
	}
}

// resume continues with the suspended probe of a branch, and reports whether there was one.
func (j *hashJoin) resume(s *stateful.Step, b keyed.Branch) bool {
	value, ok := s.State.Get(b, suspended, nil)
	if !ok {
		return false
	}
	value = bytes.Clone(value)
	s.State.Delete(b, suspended, nil)
	j.side = keyed.Table(stateful.Word(value, 0))
	p := probe{branch: b, storedRow: storedRow{
		matches: stateful.Word(value, 1), weight: stateful.Word(value, 2), eventTime: stateful.Word(value, 3),
	}}
	p.key, value = stateful.CutSized(value[4*stateful.WordSize:])
	p.cursor, p.fields = stateful.CutSized(value)
	j.probes = append(j.probes, p)
	j.joinProbes(s)
	return true
}

// Timer implements stateful.Machine.
func (j *hashJoin) Timer(s *stateful.Step, t keyed.Timer) {
	resumed := j.resume(s, t.Branch)
	if t.Clock != keyed.EventTime {
		return
	}
	complete := false
	switch {
	case resumed:
	case j.plan.Current:
		complete = j.joinWaiting(s, t.Branch)
	default:
		complete = j.expire(s, t)
	}
	if !complete {
		s.State.SetTimer(t)
	}
}

// Finish implements stateful.Machine.
func (j *hashJoin) Finish(s *stateful.Step) {
	j.indexWhenIdle(s)
	j.out.Flush(s)
	emitted := 0
	for i := range s.Results {
		emitted += s.Results[i].Rows
	}
	s.Work += int64(max(j.visited, emitted))
	j.visited, j.discards = 0, false

	if len(j.probes) == 0 && keyed.ReleaseScratch(&j.probeBytes, &j.candidateBytes) {
		j.probes, j.candidates = nil, nil
	}
	for i := range j.tables {
		j.tables[i].releaseScratch()
	}
}
