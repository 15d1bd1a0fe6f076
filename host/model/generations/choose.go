// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/losses"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// ViewChange describes how a view of a domain that has run gets its next generation.
type ViewChange struct {
	Ref  ident.Ref
	Plan ast.ChangePlan
	// Text explains the plan to users.
	Text string
	// Strict means that the statements do not accept a loss.
	Strict bool
	// Replays means that the view has state, and that only a replay can show whether its history is complete.
	// HasFallback means that another plan would lose less if it is not.
	Replays, HasFallback bool
}

// MustVerify reports whether the old generation must stay until the replay has proved complete.
func (v ViewChange) MustVerify() bool { return v.Strict && v.Replays }

// nextGeneration compiles a view that cannot continue with its parts. reason completes "because".
func (c *compilation) nextGeneration(ref ident.Ref, old, view *ast.CreateView, reason string) *Outcome {
	ended := astutil.CompiledOf(old).Ended
	generation := astutil.CompiledOf(old).Generation + 1
	if ended != nil { // the names and marks of an abandoned generation are not used again
		generation = max(generation, ended.Generation+1)
	}
	if pending := c.planner.adopted[ref]; pending != nil && !pending.Probe {
		generation = pending.Compiled.Generation
		c.adopted = pending
	}

	// A generation that starts without state is always possible. Other plans are considered only if there
	// is history to keep, which is not so if a table starts again.
	out := c.newGeneration(view, generation)
	if out.Compiled == nil {
		return out
	}
	out.Reset = reason
	restartsTable := slices.ContainsFunc(out.Compiled.Uses, func(input ast.Object) bool {
		return input.Kind == ident.KindTable && c.Outcomes[input.In(c.After.Domain)].StartsAgain()
	})
	isQuery := ref.Name == sqlparts.QueryView || ref.Name == sqlparts.SortedView
	mayHaveRows := c.Starts > 0 && !isQuery
	if mayHaveRows && !restartsTable {
		out = c.choosePlan(ref, old, view, out)
	}
	if out.Compiled == nil {
		return out
	}

	out.Compiled.ViewChanges = ast.ViewChanges{Hashed: out.Compiled.Hashed, Lost: out.Compiled.Lost, Ended: ended}
	if mayHaveRows {
		c.planner.MarkLoss(c.Domain, ref, out)
	}
	out.Compiled.Discarded = c.planner.Discard && c.planner.refreshed[ref]
	if lost := c.planner.Lost[ref.Name]; lost != "" {
		recordFailedReplay(out, ended, lost)
	}
	if out.Change.Plan != "" {
		out.Compiled.Reached = c.reachedTimes(ref, out.Compiled)
	}
	out.serial = c.newSerial()
	if mayHaveRows {
		c.retireGeneration(ref, out)
	}
	return out
}

// recordFailedReplay records in a generation that it takes the place of a pending one, which has ended
// because its replay lacked records. lost is the reason for that.
func recordFailedReplay(out *Outcome, ended *ast.EndedGeneration, lost string) {
	record := &ast.EndedGeneration{Change: ended.Change, Generation: ended.Generation, Repeats: out.Reset != ""}
	switch out.Change.Plan {
	case ast.PlanLoss:
		record.Reason = out.Change.Text
		out.Compiled.Lost = lost
	case ast.PlanKeep:
		record.Kept = out.Change.Text + ", because " + lost
	}
	out.Compiled.Ended = record
}

// choosePlan returns the first plan that loses nothing. Failing that, it returns the one that loses least, or
// an error. rebuilt is the plan that starts without state.
func (c *compilation) choosePlan(ref ident.Ref, old, view *ast.CreateView, rebuilt *Outcome) *Outcome {
	isRefreshed := c.planner.refreshed[ref]
	if IsDiscarded(old) && !isRefreshed { // it has no state to keep or lose
		rebuilt.Change = ViewChange{Ref: ref, Plan: ast.PlanRebuild, Text: "it is computed again, because " + rebuilt.Reset}
		return rebuilt
	}

	// A refreshed view has only the rebuild, because its old state is what is wrong. A computed view has no state.
	var kept, partial *Outcome
	if !isRefreshed && !ast.IsComputed(old) && !rebuilt.Compiled.Computed {
		if out := c.widenedView(ref, old, view, rebuilt.Compiled.Generation); out != nil {
			return out
		}
		kept, partial = c.alternatives(ref, old, view, rebuilt)
	}
	lost := c.planner.lossOf(c.Domain, ref, rebuilt)
	change := ViewChange{Ref: ref, Plan: ast.PlanRebuild, Strict: c.rejectsLoss(ref, old, rebuilt, lost)}
	hadState := hasState(c.Before.PartDefinitions(ref))
	replays := len(rebuilt.Compiled.Replayed) > 0
	repeats := !rebuilt.Compiled.Updating && c.emitsExactlyOnce(ref.Name)

	out := rebuilt
	switch {
	case kept != nil && (lost.Obstacle != "" || repeats || !c.prefersRebuild(ref.Name, kept, rebuilt, change.Strict)):
		out = kept
		lost = c.planner.lossOf(c.Domain, ref, kept)
		change.Plan = ast.PlanKeep
		change.Text = "it is computed from the state that it has"
		if kept.kept.MayLack != "" {
			change.Text += ", without " + kept.kept.MayLack
		}
	case lost.Obstacle == "" || partial != nil && c.planner.lossOf(c.Domain, ref, partial).Obstacle == "":
		change.Replays = replays && hadState && (hasState(rebuilt.Parts) || change.Strict)
		change.HasFallback = change.Replays && (kept != nil || partial != nil && !change.Strict)
		change.Text = "it is computed again, because " + rebuilt.Reset

		// The existing totals must not depend on a replay that nothing checks, or that cannot repeat them.
		isUnchecked := change.HasFallback && partial != nil && (!c.Running || c.planner.Unverified)
		if isUnchecked || lost.Obstacle != "" {
			out = partial
			lost = losses.Item{}
			change.HasFallback = false
			change.Text = "it keeps its totals, and computes " + strings.Join(partial.Compiled.Partial, ", ")
		}
		for _, table := range rebuilt.Compiled.Replayed {
			change.Text += "; it reads " + table.String() + " again"
		}
		if replays && !change.MustVerify() && !isRefreshed {
			change.Text += ", without any files or records that were deleted"
		}
	case !hadState && !hasState(rebuilt.Parts) && !replays && !isRefreshed &&
		slices.Equal(astutil.CompiledOf(old).Uses, rebuilt.Compiled.Uses):
		lost = losses.Item{}
		change.Plan = ast.PlanKeep
		change.Text = "it has no state, and applies to later rows"
		out.Warnings = nil
		out.Compiled.Missed = astutil.CompiledOf(old).Missed
		out.Compiled.FirstGeneration = cmp.Or(astutil.CompiledOf(old).FirstGeneration, astutil.CompiledOf(old).Generation)
	default:
		change.Plan = ast.PlanLoss
		change.Text = "its state is discarded, because " + rebuilt.Reset + " and " + lost.Obstacle
		if partial != nil {
			out = partial
			change.Text = "it keeps its totals, but lacks history for " + strings.Join(partial.Compiled.Partial, ", ") +
				", because " + lost.Obstacle
		} else {
			c.notePastChanges(view, out)
		}
		out.Warnings = append(out.Warnings, fault.At(fault.StagePlan, fault.SQLHistoryLost, view.Name.Span,
			object(ref)+": "+change.Text, "CREATE OR REPLACE VIEW and nervix apply --refuse-loss reject such a change"))
	}
	if lost.Obstacle != "" && change.Strict {
		return &Outcome{Errors: fault.Diagnostics{c.historyLostError(view, lost, out)}}
	}

	out.Change = change
	out.Reset = rebuilt.Reset
	if (change.Plan == ast.PlanKeep || out == partial) && publicTable(out.Parts, ref.Name) == nil {
		out.Reset = "" // its relay repeats no row
	}
	return out
}

// rejectsLoss returns ViewChange.Strict for a view. lost is what its rebuild would lose.
func (c *compilation) rejectsLoss(ref ident.Ref, old *ast.CreateView, rebuilt *Outcome, lost losses.Item) bool {
	hasHistory := len(rebuilt.Compiled.Missed) == 0 && c.planner.Lost[ref.Name] == ""
	switch {
	case lost.Obstacle == losses.PastChanges:
		if !c.planner.HasStatement(ref) && c.tableChanges(old) {
			return true // a statement about its input must not erase it unnoticed
		}
	case lost.Obstacle != "" && hasHistory: // as with a query that is not repeatable
		return c.planner.IsStrict(c.Domain, ref)
	}
	return len(c.planner.strictCauses(c.Domain, ref)) > 0
}

// alternatives returns the plans other than a rebuild, of which at most one is not nil. kept computes the whole
// query from the old state. partial keeps the old totals, and computes only the added aggregates from the input.
func (c *compilation) alternatives(ref ident.Ref, old, view *ast.CreateView, rebuilt *Outcome) (kept, partial *Outcome) {
	kept = c.keepState(ref, old, view, rebuilt.Compiled.Generation, false)
	if kept != nil || !rebuilt.Compiled.Updating && !view.Materialized && len(rebuilt.Compiled.Missed) == 0 {
		return kept, nil
	}
	partial = c.keepState(ref, old, view, rebuilt.Compiled.Generation, true)
	if partial != nil && partial.Compiled.Updating && !rebuilt.Compiled.Updating { // its sinks expect no changes
		return nil, nil
	}
	return nil, partial
}

// emitsExactlyOnce reports whether an existing emitter of a view has MODE EXACTLY ONCE before and after the change.
func (c *compilation) emitsExactlyOnce(view ident.Name) bool {
	for reader := range c.Before.Downstream(c.ref(ident.KindRelay, view)) {
		if ast.IsExactlyOnce(c.Before.Find(reader)) && ast.IsExactlyOnce(c.After.Find(reader)) {
			return true
		}
	}
	return false
}

// prefersRebuild reports whether a view with complete history is computed again although it could keep its state.
// If it stores no rows, only that gives its sinks all of them. It also recovers late rows, and those that only the
// former query has skipped, but they are not worth a replay that cannot be verified.
func (c *compilation) prefersRebuild(view ident.Name, kept, rebuilt *Outcome, strict bool) bool {
	if publicTable(kept.Parts, view) == nil {
		return true
	}
	verified := len(rebuilt.Compiled.Replayed) == 0 || (c.Running || strict) && !c.planner.Unverified
	return verified && (!kept.Compiled.Updating || kept.kept.MayLack != "")
}

// notePastChanges marks a generation that starts without state as incomplete, if it reads a running view
// whose results of CHANGES are not stored.
func (c *compilation) notePastChanges(view *ast.CreateView, out *Outcome) {
	if out.Compiled == nil || c.Starts == 0 {
		return
	}
	for _, input := range out.Compiled.Uses {
		ref := input.In(c.After.Domain)
		if ref.Kind != ident.KindView || c.Committed.Find(ref) == nil || c.After.ResultTable(ref.Name) != nil ||
			c.Outcomes[ref].StartsAgain() || !losses.MissesChanges(c.Before, ref) {
			continue
		}
		out.Compiled.Lost = losses.PastChanges
		out.Warnings = append(out.Warnings, fault.At(fault.StagePlan, fault.SQLHistory, view.Name.Span,
			"VIEW "+string(view.DefName())+" lacks the earlier rows of "+input.String()+", because "+losses.PastChanges,
			"create both views in one transaction, or read a MATERIALIZED view"))
		return
	}
}

// noteExpiredRows marks a new view as incomplete if it reads the stored rows of one with a retention.
func (c *compilation) noteExpiredRows(view *ast.CreateView, out *Outcome) {
	if out.Compiled == nil || c.Starts == 0 {
		return
	}
	for _, input := range out.Compiled.Shared {
		obstacle := losses.ExpiredRows(c.Before, input.In(c.After.Domain))
		if obstacle == "" {
			continue
		}
		out.Compiled.Lost = obstacle
		out.Warnings = append(out.Warnings, fault.At(fault.StagePlan, fault.SQLHistory, view.Name.Span,
			"VIEW "+string(view.DefName())+" is incomplete, because "+obstacle,
			"if the remaining rows are enough, run ACKNOWLEDGE VIEW "+string(view.DefName())))
		return
	}
}

// tableChanges reports whether the changes alter a table that a view reads directly.
func (c *compilation) tableChanges(view *ast.CreateView) bool {
	return slices.ContainsFunc(c.After.Dependencies(view), func(input ident.Ref) bool {
		return input.Kind == ident.KindTable && !c.Unchanged([]ident.Ref{input})
	})
}

func hasState(parts []ast.Definition) bool { return slices.ContainsFunc(parts, hasKeyedState) }
