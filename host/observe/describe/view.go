// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// Part is an operator of a table or view, with what its owners know.
type Part struct {
	Plan *model.Node
	At   Placement
	Seen Observation
}

// Table describes a table. It has the lines of its ingestor, which is the first part.
func Table(graph *model.Graph, ref ident.Ref, parts []Part) Inspection {
	ingestor := parts[0]
	lines := Operator(ingestor.Plan, ingestor.At, ingestor.Seen).lines
	lines = slices.DeleteFunc(lines[2:], func(p pair) bool { return p.words == "codec" || p.words == "output 0" })
	lines = append(lines, earlyRows(parts)...)
	for _, p := range parts[1:] {
		if reason := orZero(p.Seen.State).Blocked; reason != "" {
			lines = append(lines, pair{"detail", reason})
			break
		}
	}
	return inUserTerms(graph, append(relationHead(graph, ref), lines...))
}

// Surroundings has the failures outside a view that affect it.
type Surroundings struct {
	// Blocked is why its rows are not written, or "".
	Blocked string
	// SourceDown describes a failed source upstream of it, or is "".
	SourceDown string
	// SourceHeld describes a held source upstream of it, or is "". That is no failure.
	SourceHeld string
	// Outdated is the result of model.OutdatedViews.Explain.
	Outdated string
}

// detail returns all failures in one line, or "".
func (s Surroundings) detail() string {
	if s.Blocked != "" && s.SourceDown != "" {
		return s.Blocked + "; " + s.SourceDown
	}
	return s.Blocked + s.SourceDown
}

// View describes a view, with the counters of its operators added up.
func View(graph *model.Graph, view *ast.CreateView, parts []Part, around Surroundings) Inspection {
	var all, used Observation
	var owners, blocked words
	var emitted uint64
	var earliest *StateObservation // of the operators that use event time
	replays := rows{}
	for _, p := range parts {
		owners = append(owners, strings.Split(p.At.Owners(), ",")...)
		for _, edge := range p.Seen.Traffic.Sent {
			if edge.Relay == string(view.DefName()) {
				emitted += edge.Total
			}
		}
		if ingestor := model.PlanOf[model.Ingestor](p.Plan); ingestor != nil {
			seen := orZero(p.Seen.Ingestor)
			replays = append(replays, replay(sqlparts.TableOf(graph.Catalog(), ingestor.Definition), seen, p.Seen.Traffic))
			blocked = append(blocked, orZero(seen.Blocked).Reason, seen.TransientError)
			if !generations.FeedsRemovedAggregates(graph.Catalog(), p.Plan.Ref) {
				used.Merge(p.Seen)
			}
		}
		if orZero(p.Seen.State).EventTime {
			earliest = mergeOptional(earliest, p.Seen.State, mergeState)
		}
		all.Merge(p.Seen)
	}
	slices.Sort(owners)

	compiled, state := orZero(view.Compiled), orZero(all.State)
	details := append(blocked, state.Blocked, around.detail(), around.SourceHeld, epochDetail(all.Epoch))
	lines := append(relationHead(graph, graph.Catalog().Ref(view)),
		pair{"updating", compiled.Updating},
		pair{"materialized", compiled.Updating || view.Materialized},
		pair{"key", wordsOf(compiled.Key)},
		pair{"reads", wordsOf(compiled.Uses)},
		pair{"generation", uint64(compiled.Generation)},
		pair{"parallelism", uint64(view.Parallelism.Count())},
		pair{"owners", slices.Compact(owners)},
		pair{"history", history(compiled, orZero(used.Ingestor))},
		pair{"replays", replays},
		pair{"emitted", emitted},
		pair{"state", record{{"keys", state.Keys}, {"bytes", state.Bytes}}},
		pair{"late", state.Late},
		pair{"conflicts", uint64(max(state.Conflicts, 0))},
		pair{"detail", optional(cmp.Or(details...))},
	)
	if compiled.Computed {
		lines = append(lines, pair{"computed", "when it is read"})
	}
	if around.Outdated != "" {
		lines = append(lines, pair{"outdated", around.Outdated})
	}
	lines = append(lines, epochLines(all)...)
	lines = append(lines, earlyRows(parts)...)
	if state.Violations > 0 {
		lines = append(lines, pair{"skipping", record{{"rows", uint64(state.Violations)}, {"reason", state.Violation}}})
	}
	lines = append(lines, guestLines(all.WASM)...)
	if function := model.InexactFunctionAbove(graph.Catalog(), graph.Relay(view.DefName()).Ref); function != "" {
		all.Counting = &Counting{Inexact: "function " + string(function) + " is upstream, in a view from an earlier " +
			"release; create that view again to make it exact, which resets its guests"}
	}
	if all.Counting != nil {
		lines = append(lines, pair{"counting", all.Counting.text()})
	}
	if earliest != nil {
		lines = append(lines, pair{"watermark", watermark(earliest)})
	}
	if state.TimeHeld != "" {
		lines = append(lines, pair{"time held", state.TimeHeld})
	}
	return inUserTerms(graph, Inspection{lines}.WithWarnings(all.Warned, all.LastWarning).lines)
}

// relationHead returns the name, the kind, the columns and the readers of a table or view.
func relationHead(graph *model.Graph, ref ident.Ref) section {
	relay, definitions := graph.Relay(ref.Name), graph.Catalog()
	var columns rows
	for _, f := range relay.Schema.Fields() {
		// Programs that read the JSON get a DATE as a DATETIME, as in the result of a query.
		typ := spoken{f.Type.Narrowed().String(), f.Type.WithDatetimes().String()}
		columns = append(columns, record{
			{"name", f.External()}, {"type", typ}, {"nullable", f.Optional}, {"sensitive", f.Sensitive},
		})
	}
	var readers words
	for _, reader := range slices.AppendSeq(slices.Collect(definitions.Downstream(relay.Ref)), definitions.Referrers(ref)) {
		reader = definitions.Declared(reader)
		readers = append(readers, reader.Kind.String()+" "+string(reader.Name))
	}
	slices.Sort(readers)
	lines := section{
		{kindWord(ref.Kind), string(ref.Name)}, {"kind", ref.Kind.String()},
		{"columns", columns}, {"readers", slices.Compact(readers)},
	}
	def := definitions.Find(ref)
	if retention := def.Head().Retention; retention != nil {
		lines = append(lines, pair{"retention", print.Retention(retention)})
	} else if astutil.CompiledOf(def).Expired {
		lines = append(lines, pair{"retention", "none, but a former one may have deleted rows"})
	}
	return lines
}

// history describes which rows a view covers. replays is the merged observation of its own ingestors.
func history(compiled ast.Compiled, replays IngestorObservation) string {
	switch {
	case len(compiled.Partial) > 0:
		added := strings.Join(compiled.Partial, ", ")
		compiled.Partial = nil
		return history(compiled, replays) + "; this applies to " + added + ", and any other aggregates have kept their totals"
	case compiled.Lost != "":
		return "incomplete: " + compiled.Lost
	case len(compiled.Missed) > 0:
		return "only later rows of " + strings.Join(wordsOf(compiled.Missed), ", ")
	case replays.Gaps.Count > 0:
		return "incomplete: " + replays.Gaps.Last
	case len(compiled.Replayed) > 0:
		return "replayed from the oldest remaining record"
	}
	return "complete"
}

// replay describes how far a view's own ingestor has read a table.
func replay(table ident.Name, seen IngestorObservation, traffic Traffic) record {
	var read uint64
	for _, edge := range traffic.Sent {
		read += edge.Total
	}
	at, _ := position(seen.Position).(record)
	return append(record{
		{"table", string(table)}, {"status", statusWord(seen.Status)}, {"rows", read},
		{"unresolved", seen.Unresolved}, {"lag", numberOrNil(seen.Lag)},
	}, at...)
}

func wordsOf[T any](items []T) (list words) {
	for _, item := range items {
		list = append(list, fmt.Sprint(item))
	}
	return list
}

// inUserTerms replaces the generated names in the reasons that operators have given.
func inUserTerms(graph *model.Graph, lines section) Inspection {
	var restate func(value any) any
	restate = func(value any) any {
		switch v := value.(type) {
		case string:
			return model.InUserTerms(graph.Catalog(), v)
		case spoken:
			return spoken{restate(v.text).(string), restate(v.value)}
		case record:
			for i := range v {
				v[i].value = restate(v[i].value)
			}
		}
		return value
	}
	restate(record(lines))
	return Inspection{lines}
}
