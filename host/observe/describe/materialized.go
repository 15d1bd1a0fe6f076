// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Entries has the first entries of a materialized relay by key, and the number of the others.
type Entries struct {
	Listed  []Entry
	Omitted uint64
}

// Entry is a row of materialized state. Key and Payload are JSON objects with sensitive fields
// masked; Key is nil in an unbranched relay. Low and High are its watermarks in nanoseconds.
type Entry struct {
	Key, Payload []byte
	Low, High    int64
	// Order sorts the entries by key. It is not masked and must not be shown.
	Order []byte `json:",omitempty"`
}

// mergeEntries returns the first entries of two subtasks' listings. A listing that omits entries says
// nothing about the keys after its last, so the result ends there. It is no larger than the limits allow
// for one listing.
func mergeEntries(a, b Entries) Entries {
	all := slices.Concat(a.Listed, b.Listed)
	slices.SortStableFunc(all, func(x, y Entry) int { return bytes.Compare(x.Order, y.Order) })
	end, size := 0, 0
	for ; end < min(len(all), MaxEntries) && a.covers(all[end]) && b.covers(all[end]); end++ {
		if size += len(all[end].Key) + len(all[end].Payload) + EntryOverhead; size > MaxEntriesBytes {
			break
		}
	}
	return Entries{Listed: all[:end], Omitted: a.Omitted + b.Omitted + uint64(len(all)-end)}
}

// covers reports whether the listing has all its entries up to the key of e.
func (l Entries) covers(e Entry) bool {
	return l.Omitted == 0 || len(l.Listed) > 0 && bytes.Compare(e.Order, l.Listed[len(l.Listed)-1].Order) <= 0
}

// MaxEntries bounds the listed entries, and MaxEntriesBytes their rendered size, which has to fit in one
// response. EntryOverhead is what an entry takes besides its key and payload.
const (
	MaxEntries      = 10_000
	MaxEntriesBytes = 3840 << 10
	EntryOverhead   = 104
)

func instant(ns int64) string {
	return time.Unix(0, ns).UTC().Format("2006-01-02T15:04:05.999999999-07:00")
}

// MaterializedText returns the text of SHOW RELAY .. MATERIALIZED STATE.
func MaterializedText(plan *model.Relay, at Placement, entries Entries) string {
	text := []byte(Inspection{head(plan.Ref, Placement{Owner: at.Owner, Replicas: at.Replicas, Subtasks: at.Subtasks})}.Text())
	if len(entries.Listed) == 0 && entries.Omitted == 0 {
		return string(text) + "materialized state is empty\n"
	}
	text = append(text, "entries:\n"...)
	for _, e := range entries.Listed {
		key := "(root)"
		if e.Key != nil {
			key = string(e.Key)
		}
		line := "key=" + key + " payload=" + string(e.Payload) + " low=" + instant(e.Low) + " high=" + instant(e.High)
		text = append(text, "  - "+plain.Line(line)+"\n"...)
	}
	if entries.Omitted > 0 {
		text = append(text, "omitted: "+strconv.FormatUint(entries.Omitted, 10)+"\n"...)
	}
	return string(text)
}

// MaterializedJSON returns the JSON of SHOW RELAY .. MATERIALIZED STATE.
func MaterializedJSON(plan *model.Relay, at Placement, entries Entries) []byte {
	list := make(rows, len(entries.Listed))
	for i, e := range entries.Listed {
		list[i] = record{
			{"key", json.RawMessage(e.Key)}, {"payload", json.RawMessage(e.Payload)},
			{"low", instant(e.Low)}, {"high", instant(e.High)},
		}
	}
	return Inspection{section{
		{"relay", string(plan.Ref.Name)}, {"owner", optional(at.Owner)}, {"replicas", words(at.Replicas)},
		{"entries", list}, {"omitted", entries.Omitted},
	}}.JSON()
}

// DependencyObservation counts the rows of an operator that found no entry in one materialized relay.
type DependencyObservation struct {
	// Waiting is the number of rows in REQUIRED WAIT now. Skipped counts those that REQUIRED SKIP dropped.
	Waiting, Skipped uint64
}

// AddDependencies adds the counters of b to those of a, which it may modify.
func AddDependencies(a, b []DependencyObservation) []DependencyObservation {
	for i, one := range b {
		if i == len(a) {
			a = append(a, DependencyObservation{})
		}
		a[i].Waiting, a[i].Skipped = a[i].Waiting+one.Waiting, a[i].Skipped+one.Skipped
	}
	return a
}

// WithDependencies adds a line for each USING MATERIALIZED STATE clause of an operator that reads relays.
func (i Inspection) WithDependencies(plan *model.Node, seen []DependencyObservation) Inspection {
	if plan == nil || len(plan.Inputs) == 0 || len(plan.Dependencies) == 0 {
		return i
	}
	seen = AddDependencies(make([]DependencyObservation, len(plan.Dependencies)), seen)
	var list rows
	for n, d := range plan.Dependencies {
		list = append(list, record{
			{"relay", string(d.Relay.Ref.Name)}, {"absent", ast.Absence(d.Absent).String()},
			{"waiting", seen[n].Waiting}, {"skipped", seen[n].Skipped},
		})
	}
	i.lines = append(slices.Clip(i.lines), pair{"dependencies", list})
	return i
}

// GeneratorObservation counts the ticks of a generator since it started, and the rows that failed.
type GeneratorObservation struct {
	Ticks, Failed uint64
	// Starved means that no subtask has an entry to generate rows from.
	Starved bool `json:",omitempty"`
}

// Generator describes a generator.
func Generator(plan *model.Generator, at Placement, traffic Traffic, seen GeneratorObservation) Inspection {
	def := plan.Definition.(*ast.CreateGenerator)
	lines := append(head(plan.Ref, at),
		pair{"source relay", string(def.Relay.Name)},
		pair{"each", def.Each.Text},
		pair{"branch", branchWords(plan.Branch)},
	)
	for _, r := range plan.Routes {
		lines = append(lines, output(r, def.Routes[r.Index]))
	}
	if seen.Starved {
		lines = append(lines, pair{"starved", StarvedReason(def.Relay.Name)})
	}
	return Inspection{append(lines,
		pair{"ticks", seen.Ticks}, pair{"failed", seen.Failed},
		pair{"metrics", section{{"outgoing_edges", edges("sent", traffic.Sent)}}},
	)}
}
