// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/plain"
)

// writeReport prints one summary per operator.
func writeReport(w io.Writer, format string, r engine.Report, took time.Duration) error {
	w = plain.Writer{To: w}
	if format == "jsonl" {
		return writeJSON(w, r, took)
	}
	for _, i := range r.Ingestors {
		kind, name := sourceOf(i)
		if i.View != "" {
			name += " for view " + i.View
		}
		fmt.Fprintf(w, "%s %s.%s: status=%s read=%d rejected=%d%s",
			kind, i.Domain, name, i.Status, i.Read, total(i.Rejected), reasons(i.Rejected))
		fmt.Fprint(w, ifAny("skipped", i.Skipped)+ifAny("filtered", i.Filtered)+ifAny("future", i.Future))
		fmt.Fprintln(w, ifAny("gaps", i.Gaps.Count)+ifAny("lost", i.Gaps.Records))
		writeRoutes(w, i.Routes)
		for _, name := range slices.Sorted(maps.Keys(i.Unread)) {
			fmt.Fprintf(w, "  unread %q: %s\n", name, plain.Line(i.Unread[name]))
		}
	}
	for _, p := range r.Processors {
		fmt.Fprintf(w, "%s %s.%s: received=%d rejected=%d%s%s%s\n",
			strings.ToLower(p.Kind.String()), p.Domain, p.Name, p.Received,
			total(p.Rejected), reasons(p.Rejected), ifAny("filtered", p.Filtered), stateText(p.State))
		writeRoutes(w, p.Routes)
	}
	for _, e := range r.Emitters {
		fmt.Fprintf(w, "emitter %s.%s: emitted=%d rejected=%d%s%s%s\n",
			e.Domain, e.Name, e.Emitted, total(e.Rejected), reasons(e.Rejected), ifAny("filtered", e.Filtered),
			ifAny("pending", e.Pending.Count))
	}
	fmt.Fprintf(w, "seconds=%.3f\n", took.Seconds())
	return nil
}

// sourceOf returns the kind, in lower case, and the name by which the user knows an ingestor.
func sourceOf(i engine.IngestorReport) (kind string, name ident.Name) {
	if i.Table != "" {
		return "table", i.Table
	}
	return "ingestor", i.Name
}

// stateCounters yields the counters of an operator's keyed state. s may be nil.
func stateCounters(s *engine.StateReport) iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		switch {
		case s == nil:
		case s.Duplicates != nil:
			yield("duplicates", *s.Duplicates)
		case s.Late == nil || yield("late", *s.Late):
			yield("held", s.Held)
		}
	}
}

func stateText(s *engine.StateReport) (text string) {
	for name, n := range stateCounters(s) {
		text += fmt.Sprintf(" %s=%d", name, n)
	}
	return text
}

// writeRoutes names the routes that left rows out.
func writeRoutes(w io.Writer, routes []engine.RouteReport) {
	for _, r := range routes {
		if r.Filtered > 0 {
			fmt.Fprintf(w, "  to %s: sent=%d filtered=%d\n", r.Relay, r.Sent, r.Filtered)
		}
	}
}

func ifAny(name string, n uint64) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(" %s=%d", name, n)
}

func writeJSON(w io.Writer, r engine.Report, took time.Duration) error {
	encoder := json.NewEncoder(w)
	for _, i := range r.Ingestors {
		kind, name := sourceOf(i)
		line := map[string]any{
			"kind": kind, "domain": i.Domain, "name": name, "status": i.Status,
			"read": i.Read, "filtered": i.Filtered, "skipped": i.Skipped,
			"rejected": total(i.Rejected), "reasons": nonNil(i.Rejected), "unread": nonNil(i.Unread), "routes": i.Routes,
		}
		if i.View != "" {
			line["view"] = i.View
		}
		if i.Gaps.Count > 0 {
			line["gaps"], line["lost"] = i.Gaps.Count, i.Gaps.Records
		}
		if err := encoder.Encode(line); err != nil {
			return err
		}
	}
	for _, p := range r.Processors {
		line := map[string]any{
			"kind": strings.ToLower(p.Kind.String()), "domain": p.Domain, "name": p.Name, "received": p.Received,
			"filtered": p.Filtered,
			"rejected": total(p.Rejected), "reasons": nonNil(p.Rejected), "routes": p.Routes,
		}
		for name, n := range stateCounters(p.State) {
			line[name] = n
		}
		if err := encoder.Encode(line); err != nil {
			return err
		}
	}
	for _, e := range r.Emitters {
		line := map[string]any{
			"kind": "emitter", "domain": e.Domain, "name": e.Name, "emitted": e.Emitted, "filtered": e.Filtered,
			"rejected": total(e.Rejected), "reasons": nonNil(e.Rejected),
		}
		if e.Pending.Count > 0 {
			line["pending"], line["pending_reason"] = e.Pending.Count, e.Pending.Reason
		}
		if err := encoder.Encode(line); err != nil {
			return err
		}
	}
	return encoder.Encode(map[string]any{"kind": "run", "seconds": took.Seconds()})
}

// incomplete returns an error if the sources skipped files that they should have read.
func incomplete(r engine.Report) error {
	for _, i := range r.Ingestors {
		if i.Incomplete {
			kind, name := sourceOf(i)
			return fmt.Errorf(
				"%s %s could not read all its input: fix what the summary lists as unread, or narrow the glob or prefix",
				strings.ToUpper(kind), name)
		}
	}
	return nil
}

func nonNil[V any](m map[string]V) map[string]V {
	if m == nil {
		return map[string]V{}
	}
	return m
}

func total(by map[string]uint64) uint64 {
	var n uint64
	for _, v := range by {
		n += v
	}
	return n
}

// reasons is ` (reason=n, ...)`, empty when nothing was rejected.
func reasons(by map[string]uint64) string {
	if len(by) == 0 {
		return ""
	}
	var parts []string
	for _, k := range slices.Sorted(maps.Keys(by)) {
		parts = append(parts, fmt.Sprintf("%s=%d", k, by[k]))
	}
	return " (" + strings.Join(parts, ", ") + ")"
}
