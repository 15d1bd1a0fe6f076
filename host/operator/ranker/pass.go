// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"bytes"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// pass ranks the groups of a partition from its start, and emits how they differ from the results so far.
// A suspended pass completes before its branch changes again.
type pass struct {
	branch    keyed.Branch
	eventTime int64 // of its results
	nextRank  int64
	partition []byte
	// end is the bound after the previous cutoff, beyond which no group is ranked. It is empty if there
	// was no cutoff.
	end []byte
	// cursor is the subkey of the next group. peerCursor is that of its next peer, or empty at its start.
	cursor, peerCursor []byte
}

// maxPassGroups ends the step of a pass that visits many groups, but changes few.
const maxPassGroups = 1 << 15

// runPass completes or suspends t.pass.
func (t *topN) runPass(s *stateful.Step) {
	p, limit := &t.pass, t.plan.Limit
	complete, visited := true, 0
	s.Scan(p.branch, groups, p.cursor, t.after(p.partition), false, func(subkey, value []byte) bool {
		if p.nextRank > limit && len(p.end) > 0 && bytes.Compare(subkey, p.end) >= 0 {
			return false
		}
		complete = (visited == 0 || !s.ShouldYield()) && t.rankGroup(s, subkey, value)
		visited++
		if visited == maxPassGroups {
			s.Yield()
		}
		if !complete {
			p.cursor = append(p.cursor[:0], subkey...)
		}
		return complete
	})
	s.Work += int64(visited / visitsPerWork)
	if !complete {
		t.suspendPass(s)
	} else if p.nextRank <= limit && len(p.end) > 0 {
		s.State.Delete(p.branch, cutoffs, p.partition)
	}
}

// rankGroup assigns the next ranks to a group. It returns false if the step ended before all its results.
func (t *topN) rankGroup(s *stateful.Step, subkey, value []byte) (complete bool) {
	p := &t.pass
	g, _ := decodeGroup(value)
	// used is the number of ranks that the group takes from those after it.
	used := max(0, min(g.weight, t.plan.Limit-p.nextRank+1))
	if t.plan.Ranking == model.DenseRank {
		used = min(used, 1)
	}
	first := int64(1)
	if t.plan.ReadsRank {
		first = p.nextRank
	}
	end := first + used
	if t.plan.Ranking != model.RowNumber {
		end = first + min(used, 1)
	}

	discard := used == 0 && !t.plan.Rows.Weighted()
	changed := (used > 0 || g.ranked()) && (g.first != first || g.end != end)
	complete = true
	if changed || discard {
		if t.plan.Ranking == model.RowNumber {
			complete = t.renumberCopies(s, &g, first, end)
		} else {
			complete = t.rerankPeers(s, subkey, &g, first, end)
		}
		if complete && discard {
			s.Held -= g.weight
			g.weight = 0
		}
		t.saveGroup(s, p.branch, subkey, &g)
	}
	if complete && used > 0 {
		p.nextRank += used
		if p.nextRank > t.plan.Limit {
			s.State.Put(p.branch, cutoffs, p.partition, subkey)
		}
	}
	return complete
}

// renumberCopies moves the ranks of a row to [first, end). It goes one result at a time, so that g
// describes the results so far whenever the step is full.
func (t *topN) renumberCopies(s *stateful.Step, g *group, first, end int64) (complete bool) {
	if !t.plan.ReadsRank || t.plan.EventTime {
		t.emitChange(s, g.fields, 1, (end-first)-(g.end-g.first))
		g.first, g.end = first, end
		return true
	}
	for {
		if !g.ranked() {
			g.first, g.end = first, first
		}
		switch {
		case g.first == first && g.end == end:
			return true
		case s.Full():
			return false
		case g.first < first:
			t.emitChange(s, g.fields, g.first, -1)
			g.first++
		case g.end > end:
			g.end--
			t.emitChange(s, g.fields, g.end, -1)
		case g.first > first:
			g.first--
			t.emitChange(s, g.fields, g.first, 1)
		default:
			t.emitChange(s, g.fields, g.end, 1)
			g.end++
		}
	}
}

// rerankPeers sets the rank of a group's peers to first, or to none if first equals end. It changes g only
// when it has reached the last one.
func (t *topN) rerankPeers(s *stateful.Step, subkey []byte, g *group, first, end int64) (complete bool) {
	p, from := &t.pass, subkey
	if len(p.peerCursor) > 0 {
		from = p.peerCursor
	}
	p.peerCursor = nil
	if !t.plan.EventTime || first == end {
		s.Scan(p.branch, peers, from, t.after(subkey), false, func(peer, value []byte) bool {
			copies, fields := max(stateful.Word(value, 0), 0), value[stateful.WordSize:]
			if first < end {
				t.emitChange(s, fields, first, copies)
			}
			if g.ranked() {
				t.emitChange(s, fields, g.first, -copies)
			}
			if s.ShouldYield() {
				p.peerCursor = append(bytes.Clone(peer), 0)
			}
			if first == end && !t.plan.Rows.Weighted() {
				s.State.Delete(p.branch, peers, peer)
			}
			return p.peerCursor == nil
		})
	}
	if p.peerCursor != nil {
		return false
	}
	g.first, g.end = first, end
	return true
}

// suspendPass stores t.pass as two words and four subkeys with their lengths.
func (t *topN) suspendPass(s *stateful.Step) {
	p := &t.pass
	value := stateful.AppendWords(nil, p.eventTime, p.nextRank)
	for _, subkey := range p.subkeys() {
		value = stateful.AppendSized(value, *subkey)
	}
	s.State.Put(p.branch, suspended, nil, value)
	s.Suspend(p.branch)
}

func (p *pass) subkeys() []*[]byte { return []*[]byte{&p.partition, &p.end, &p.cursor, &p.peerCursor} }

// resumePass continues with the suspended pass of a branch, and reports whether there was one.
func (t *topN) resumePass(s *stateful.Step, b keyed.Branch) bool {
	value, ok := s.State.Get(b, suspended, nil)
	if !ok {
		return false
	}
	t.pass = pass{branch: b, eventTime: stateful.Word(value, 0), nextRank: stateful.Word(value, 1)}
	rest := bytes.Clone(value[2*stateful.WordSize:])
	for _, subkey := range t.pass.subkeys() {
		*subkey, rest = stateful.CutSized(rest)
	}
	s.State.Delete(b, suspended, nil)
	t.runPass(s)
	return true
}
