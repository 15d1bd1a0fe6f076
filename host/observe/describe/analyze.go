// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Milliseconds formats a time for EXPLAIN ANALYZE.
func Milliseconds(d time.Duration) string { return fmt.Sprintf("%.3fms", d.Seconds()*1000) }

// Kibibytes formats a size for EXPLAIN ANALYZE. It rounds up.
func Kibibytes(bytes int64) string { return fmt.Sprintf("%dKiB", (bytes+1023)/1024) }

// StepCost formats the output rows, the CPU time and the state of a step for EXPLAIN ANALYZE.
func StepCost(rows uint64, cpuTime time.Duration, stateBytes int64) string {
	return fmt.Sprintf("rows=%d cpu=%s state=%s", rows, Milliseconds(cpuTime), Kibibytes(stateBytes))
}

// RunningSteps returns a line for each operator of a view, with the cost that it has had. The
// observations must have their Usage. An operator follows those that it reads.
func RunningSteps(graph *model.Graph, parts []Part) string {
	writers := map[ident.Ref][]Part{} // by relay
	for _, p := range parts {
		for _, route := range p.Plan.Routes {
			writers[route.Relay.Ref] = append(writers[route.Relay.Ref], p)
		}
	}
	var lines []string
	numbers := map[ident.Ref]int{}

	// visit adds the line of an operator once, and returns its number.
	var visit func(Part) int
	visit = func(p Part) int {
		if number, visited := numbers[p.Plan.Ref]; visited {
			return number
		}
		numbers[p.Plan.Ref] = 0
		var inputs []string
		for _, input := range p.Plan.Inputs {
			for _, writer := range writers[input.Relay.Ref] {
				inputs = append(inputs, "#"+strconv.Itoa(visit(writer)))
			}
			if len(writers[input.Relay.Ref]) == 0 {
				inputs = append(inputs, string(graph.Catalog().Declared(input.Relay.Ref).Name))
			}
		}
		number := len(lines) + 1
		numbers[p.Plan.Ref] = number
		lines = append(lines, fmt.Sprintf("  #%d %s\n", number, runningStep(p, inputs)))
		return number
	}
	for _, p := range parts {
		visit(p)
	}
	return "Running steps:\n" + strings.Join(lines, "")
}

func runningStep(p Part, inputs []string) string {
	text := kindWord(p.Plan.Ref.Kind)
	if len(inputs) > 0 {
		text += " of " + strings.Join(inputs, ", ")
	}
	if ast.IsPending(p.Plan.Definition) {
		text += " (rebuilding)"
	}
	if p.Seen.Usage == nil {
		return text + "  [stopped]"
	}
	state := orZero(p.Seen.State)
	var rows uint64
	for _, edge := range p.Seen.Traffic.Sent {
		rows += edge.Total
	}
	if p.Plan.Ref.Kind == ident.KindResultTable { // it sends nothing without a reader
		rows = state.Rows - min(state.Owed, state.Rows)
	}
	return text + "  [" + StepCost(rows, p.Seen.Usage.CPUTime, int64(state.Bytes)) + "]"
}
