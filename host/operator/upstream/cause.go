// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// This file finds the record that moved a watermark, for the report of a late row. A source remembers the
// times of its recent rows, without copying them, and searches them only when asked.

const (
	// historyRows bounds the rows that a source remembers. An advance counts as advanceRows more.
	historyRows = 1 << 17
	advanceRows = 8
	// maxRemoteCauses bounds the questions and answers that are kept for one remote source.
	maxRemoteCauses = 32
)

// advance is a stretch of rows that raised the event time of their partition.
type advance struct {
	p      *partition
	stream origin.Stream
	// times has the event time of each row, and reached is the greatest that counted.
	times   []int64
	reached int64
	// The position of row i is positions[i], or first+i if positions is nil. It is a line number if
	// byLine is set, and else an offset or noOffset.
	first     int64
	positions []int64
	byLine    bool
}

// history has the recent advances of a source, oldest first. Source.mu guards it.
type history struct {
	advances []advance
	rows     int
}

// position returns the line or offset of a delivery.
func (e *entry) position() int64 {
	if e.byLine {
		return int64(e.sequence - e.reading.head.Shift)
	}
	return e.offset
}

func newAdvance(e *entry) advance {
	a := advance{p: e.reading.of.p, first: e.position(), byLine: e.byLine}
	if w := e.reading.writer; w != nil {
		a.stream = w.Stream
	}
	return a
}

// noteAdvances notes plain rows of one reading, some of which raised its time to reached.
func (r *Reader) noteAdvances(entries []entry, times []int64, reached int64) {
	a := newAdvance(&entries[0])
	a.times, a.reached = times, reached
	last := &entries[len(entries)-1]
	shared := entries[0].reading.fragile // several payloads may have the same line
	if last.position()-a.first != int64(len(entries)-1) || shared {
		a.positions = make([]int64, len(entries))
		for i := range entries {
			a.positions[i] = entries[i].position()
		}
	}
	r.advances = append(r.advances, a)
}

// noteAdvance notes one row that raised the time of its reading.
func (r *Reader) noteAdvance(e *entry, time int64) {
	n := len(r.advances)
	if n == 0 || r.advancing != e.reading {
		r.advances, r.advancing = append(r.advances, newAdvance(e)), e.reading
		n++
	}
	a := &r.advances[n-1]
	a.times, a.positions, a.reached = append(a.times, time), append(a.positions, e.position()), time
}

// publishAdvances moves the noted advances to the source's history, and evicts the oldest beyond
// historyRows. Each partition keeps one row of its last evicted advance: the one with the greatest time.
func (r *Reader) publishAdvances() {
	if len(r.advances) == 0 {
		return
	}
	r.source.mu.Lock()
	defer r.source.mu.Unlock()
	h := &r.source.history
	for _, a := range r.advances {
		h.advances = append(h.advances, a)
		h.rows += len(a.times) + advanceRows
	}
	clear(r.advances)
	r.advances, r.advancing = r.advances[:0], nil
	for h.rows > historyRows {
		old := h.advances[0]
		h.advances[0], h.advances = advance{}, h.advances[1:]
		h.rows -= len(old.times) + advanceRows
		row := len(old.times) - 1
		for old.times[row] != old.reached {
			row--
		}
		old.first, old.positions = old.position(row), nil
		old.times = append(old.p.lastAdvance.times[:0], old.reached)
		old.p.lastAdvance = old
	}
}

func (a *advance) position(row int) int64 {
	if a.positions != nil {
		return a.positions[row]
	}
	return a.first + int64(row)
}

// CauseQuery has the arguments of origin.Upstream.Cause.
type CauseQuery struct {
	Time   int64
	Stream origin.Stream
}

// find returns the first row that a query asks for, or -1.
func (a *advance) find(q CauseQuery) int {
	if q.Time > a.reached || q.Stream != 0 && q.Stream != a.stream {
		return -1
	}
	return slices.Index(a.times, q.Time)
}

// cause names the record that a query asks for, or returns "" if it is no longer remembered.
func (s *Source) cause(q CauseQuery) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.partitions {
		if row := p.lastAdvance.find(q); row >= 0 {
			return s.nameRecord(&p.lastAdvance, row)
		}
	}
	for i := range s.history.advances {
		a := &s.history.advances[i]
		if row := a.find(q); row >= 0 {
			return s.nameRecord(a, row)
		}
	}
	return ""
}

// nameRecord returns a text such as "ingestor reader, in.ndjson, line 3".
func (s *Source) nameRecord(a *advance, row int) string {
	text := "ingestor " + s.config.Name
	if name := cmp.Or(a.p.name, s.config.Partition); name != "" {
		text += ", " + strings.ToValidUTF8(name, "\uFFFD")
	}
	switch position := a.position(row); {
	case position == noOffset:
	case a.byLine:
		text += ", line " + strconv.FormatInt(position, 10)
	default:
		text += ", offset " + strconv.FormatInt(position, 10)
	}
	return text
}

// Windowed reports whether the rows of a relay can reach a window that the watermark closes.
func (s *Source) Windowed(relay ident.Name) bool {
	return s.hub != nil && s.hub.current().Windowed[relay]
}

// Horizon implements origin.Upstream.
func (v *view) Horizon(now int64) int64 {
	var lead int64
	if feed := v.hub.current().ByOperator.At(v.operator.Ref); feed != nil {
		lead = int64(feed.Lead)
	}
	// A paced domain admits rows up to its SKEW ahead, so those are plausible.
	skew := int64(min(v.hub.Skew, math.MaxInt64))
	horizon := max(origin.Horizon(now), min(now, math.MaxInt64-skew)+skew)
	return min(horizon, math.MaxInt64-lead) + lead
}

// Cause implements origin.Upstream.
func (v *view) Cause(time int64, stream origin.Stream) origin.Cause {
	s, q := v.hub.current(), CauseQuery{time, stream}
	feed := s.ByOperator.At(v.operator.Ref)
	if feed == nil {
		return origin.Cause{}
	}
	cause := origin.Cause{Sensitive: feed.SensitiveTime}
	for _, ingestor := range s.expirySources.At(v.operator.Ref) {
		pending := false
		if source := s.sources[ingestor.task]; source != nil {
			cause.Record = source.cause(q)
		} else if r := s.remotes[ingestor.task]; r != nil {
			cause.Record, pending = r.cause(q)
		}
		if cause.Record != "" {
			cause.Pending = false
			break
		}
		cause.Pending = cause.Pending || pending
	}
	return cause
}

// remoteCause is a query for a source in another shard, and its answer.
type remoteCause struct {
	CauseQuery
	record   string
	answered bool
}

// cause returns the answer to a query. Without one, it adds the query to the next poll.
func (r *remote) cause(q CauseQuery) (record string, pending bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.causes {
		if c.CauseQuery == q {
			return c.record, !c.answered
		}
	}
	if len(r.causes) == maxRemoteCauses {
		// Open questions stay, or a steady flow of late rows would displace each before its answer.
		oldest := slices.IndexFunc(r.causes, func(c remoteCause) bool { return c.answered })
		if oldest < 0 {
			return "", false
		}
		r.causes = slices.Delete(r.causes, oldest, oldest+1)
	}
	r.causes = append(r.causes, remoteCause{CauseQuery: q})
	return "", true
}

// pendingCauses returns the queries without an answer. The caller holds r.mu.
func (r *remote) pendingCauses() (queries []CauseQuery) {
	for _, c := range r.causes {
		if !c.answered {
			queries = append(queries, c.CauseQuery)
		}
	}
	return queries
}

// learnCauses stores the answers to queries, and reports whether there were any queries. One that the
// source did not answer is not repeated. The caller holds r.mu.
func (r *remote) learnCauses(queries []CauseQuery, records []string) bool {
	for i := range r.causes {
		c := &r.causes[i]
		if n := slices.Index(queries, c.CauseQuery); n >= 0 {
			c.answered = true
			if n < len(records) {
				c.record = records[n]
			}
		}
	}
	return len(queries) > 0
}
