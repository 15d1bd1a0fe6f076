// SPDX-License-Identifier: Apache-2.0

package history

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

const (
	// Interval is the time between two samples, and Retention how long they are kept.
	Interval  = 5 * time.Second
	Retention = time.Hour
	slotCount = int64(Retention / Interval)

	// maxEventsPerKind bounds each kind separately, so that a long script does not evict the failures.
	maxEventsPerKind = 200
	maxMessageBytes  = 1000
	// repeatWindow is the time within which equal events are counted in one entry.
	repeatWindow = 10 * time.Minute
)

// A Metric names a series in the HTTP API.
type Metric string

// The metrics of domains and their objects, followed by those of nodes.
const (
	RowsIn    Metric = "rows_in"    // per second
	RowsOut   Metric = "rows_out"   // per second; for a sink, only the rows that it accepted
	RowErrors Metric = "row_errors" // per second
	SourceLag Metric = "lag"        // records

	CPUUsed    Metric = "cpu"    // cores
	MemoryUsed Metric = "memory" // bytes
	DiskUsed   Metric = "disk"   // bytes
)

// A Subject is a node, a domain or an object of a domain.
type Subject struct {
	Node   ident.Node
	Domain ident.Domain
	// Created distinguishes the domain from a dropped one of the same name.
	Created ident.Revision
	// Object is an ID of the graph, such as view/totals.
	Object string
}

// EventKind classifies events.
type EventKind string

// The kinds of events. Recovery is the end of a Failure.
const (
	Failure  EventKind = "failure"
	Recovery EventKind = "recovery"
	Restart  EventKind = "restart"
	Failover EventKind = "failover"
	Reset    EventKind = "reset"
	Change   EventKind = "change"
)

// An Event is something that happened to a subject Count times, most recently at Time.
type Event struct {
	Subject
	Kind    EventKind
	Message string
	Time    time.Time
	Count   int
}

// Series has the values of each metric, oldest first. Nil means that nothing was recorded.
type Series map[Metric][]*float32

type seriesKey struct {
	Subject Subject
	Metric  Metric
}

// store is the recorded history. It reads no clock and is not safe for concurrent use. Its fields are
// exported for encoding/gob.
type store struct {
	// Slots has each recorded slot at the index slot % slotCount.
	Slots [slotCount]int64
	// Rings omits the series that are all zero.
	Rings  map[seriesKey]*ring
	Events []Event // oldest first
	// Incarnations lets a node that loads the store notice restarts, including its own.
	Incarnations map[ident.Node]ident.Incarnation
}

func newStore() *store {
	return &store{Rings: map[seriesKey]*ring{}, Incarnations: map[ident.Node]ident.Incarnation{}}
}

// slotOf returns the number of whole intervals since 1970.
func slotOf(t time.Time) int64 { return max(0, t.UnixNano()/int64(Interval)) }

func (s *store) newestSlot() int64 { return slices.Max(s.Slots[:]) }

// record stores the values of one moment. All other series are zero at that moment.
func (s *store) record(now time.Time, values map[seriesKey]float64) {
	slot := slotOf(now)
	s.Slots[slot%slotCount] = slot
	maps.DeleteFunc(s.Rings, func(_ seriesKey, r *ring) bool { return r.LastSlot <= slot-slotCount })
	for _, r := range s.Rings {
		if r.at(slot) != 0 { // the clock has gone back
			r.set(slot, 0)
		}
	}
	for key, value := range values {
		if value == 0 {
			continue
		}
		r := s.Rings[key]
		if r == nil {
			r = new(ring)
			s.Rings[key] = r
		}
		r.set(slot, float32(value))
	}
}

// series returns the hour that ends with the slot last. Each value is the mean of width slots.
func (s *store) series(subject Subject, last, width int64) Series {
	metrics := []Metric{RowsIn, RowsOut, RowErrors, SourceLag}
	recorded := func(slot int64) bool { return slot > 0 && s.Slots[slot%slotCount] == slot }
	if subject.Node != 0 {
		metrics = []Metric{CPUUsed, MemoryUsed, DiskUsed}
	}
	memory := s.Rings[seriesKey{subject, MemoryUsed}] // zero while a node is down
	all := Series{}
	for _, metric := range metrics {
		r := s.Rings[seriesKey{subject, metric}]
		means := make([]*float32, slotCount/width)
		for i := range means {
			first := last - slotCount + 1 + int64(i)*width
			var sum, count float32
			for slot := first; slot < first+width; slot++ {
				if recorded(slot) && (subject.Node == 0 || memory.at(slot) > 0) {
					sum += r.at(slot)
					count++
				}
			}
			if count > 0 {
				means[i] = new(sum / count)
			}
		}
		all[metric] = means
	}
	return all
}

// addEvents appends the events of one moment. Equal ones among them, as those of the subtasks of an
// operator or the operators of a view, count once.
func (s *store) addEvents(now time.Time, events []Event) {
	seen := map[Event]bool{}
	for _, e := range events {
		if !seen[e] {
			seen[e] = true
			s.addEvent(now, e)
		}
	}
}

func (s *store) addEvent(now time.Time, e Event) {
	if len(e.Message) > maxMessageBytes {
		e.Message = strings.ToValidUTF8(e.Message[:maxMessageBytes], "") + "…"
	}
	e.Time, e.Count = now, 1
	ofKind := 0
	for i, old := range slices.Backward(s.Events) {
		if old.Kind != e.Kind {
			continue
		}
		ofKind++
		repeated := old.Subject == e.Subject && old.Message == e.Message && now.Sub(old.Time) < repeatWindow
		if repeated {
			e.Count += old.Count
		}
		if repeated || ofKind == maxEventsPerKind {
			s.Events = slices.Delete(s.Events, i, i+1)
			break
		}
	}
	s.Events = append(s.Events, e)
}
