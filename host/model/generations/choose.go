// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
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

// isStrict reports whether a loss in a view fails the changes. Without a statement of its own, a view follows
// what it reads.
func (c *compilation) isStrict(ref ident.Ref) (strict bool) {
	catalog.Closure([]ident.Ref{ref}, func(ref ident.Ref, add func(ident.Ref)) {
		if own, written := c.planner.strict[ref]; written {
			strict = strict || own
			return
		}
		for _, input := range astutil.CompiledOf(c.Before.Find(ref)).Uses {
			add(input.In(c.After.Domain))
		}
	})
	return strict
}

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
	if c.planner.refreshed[ref] {
		return c.rebuildPlan(ref, view, rebuilt)
	}
	if IsDiscarded(old) { // it has no state to keep or lose
		rebuilt.Change = ViewChange{Ref: ref, Plan: ast.PlanRebuild, Text: "it is computed again, because " + rebuilt.Reset}
		return rebuilt
	}
	if out := c.widenedView(ref, old, view, rebuilt.Compiled.Generation); out != nil {
		return out
	}
	change := ViewChange{Ref: ref, Plan: ast.PlanRebuild, Strict: c.isStrict(ref)}

	// There are two alternatives to the rebuild. kept computes the whole query from the old state. partial
	// keeps the old totals, and computes only the added aggregates from the input.
	kept := c.keepState(ref, old, view, rebuilt.Compiled.Generation, false)
	var partial *Outcome
	if kept == nil && (rebuilt.Compiled.Updating || view.Materialized || len(rebuilt.Compiled.Missed) > 0) {
		partial = c.keepState(ref, old, view, rebuilt.Compiled.Generation, true)
	}
	if partial != nil && partial.Compiled.Updating && !rebuilt.Compiled.Updating { // its sinks expect no changes
		partial = nil
	}

	// lack is the reason why the rebuild would not get all earlier rows.
	lack := c.planner.Lost[ref.Name]
	if missed := rebuilt.Compiled.Missed; len(missed) > 0 {
		lack = "the earlier rows of " + missed[0].String() + " cannot be read again"
	}
	if lack == "" && c.losesChanges(ref, rebuilt.Parts) {
		lack = pastChanges
		// A statement about its input must not erase it unnoticed.
		change.Strict = change.Strict || !c.planner.HasStatement(ref) && c.tableChanges(old)
	}
	hadState := hasState(c.Before.PartDefinitions(ref))

	out := rebuilt
	switch {
	case kept != nil && (lack != "" || !c.prefersRebuild(ref.Name, kept, rebuilt, change.Strict)):
		out = kept
		change.Plan = ast.PlanKeep
		change.Text = "it is computed from the state that it has"
		if kept.kept.MayLack != "" {
			change.Text += ", without " + kept.kept.MayLack
		}
	case lack == "":
		change.Replays = len(rebuilt.Compiled.Replayed) > 0 && hadState && hasState(rebuilt.Parts)
		change.HasFallback = change.Replays && (kept != nil || partial != nil && !change.Strict)
		change.Text = "it is computed again, because " + rebuilt.Reset
		if change.HasFallback && partial != nil && (!c.Running || c.planner.Unverified) {
			// Nothing will check the replay, so the existing totals must not depend on it.
			out = partial
			change.HasFallback = false
			change.Text = "it keeps its totals, and computes " + strings.Join(partial.Compiled.Partial, ", ")
		}
		for _, table := range rebuilt.Compiled.Replayed {
			change.Text += "; it reads " + table.String() + " again"
		}
		if len(rebuilt.Compiled.Replayed) > 0 && !change.MustVerify() {
			change.Text += ", without any files or records that were deleted"
		}
	case !hadState && !hasState(rebuilt.Parts) && len(rebuilt.Compiled.Replayed) == 0 &&
		slices.Equal(astutil.CompiledOf(old).Uses, rebuilt.Compiled.Uses):
		change.Plan = ast.PlanKeep
		change.Text = "it has no state, and applies to later rows"
		out.Warnings = nil
		out.Compiled.Missed = astutil.CompiledOf(old).Missed
		out.Compiled.FirstGeneration = cmp.Or(astutil.CompiledOf(old).FirstGeneration, astutil.CompiledOf(old).Generation)
	case change.Strict:
		return &Outcome{Errors: fault.Diagnostics{c.historyLostError(view, lack, partial != nil)}}
	default:
		change.Plan = ast.PlanLoss
		change.Text = "its state is discarded, because " + rebuilt.Reset + " and " + lack
		if partial != nil {
			out = partial
			change.Text = "it keeps its totals, but lacks history for " + strings.Join(partial.Compiled.Partial, ", ") +
				", because " + lack
		} else {
			c.notePastChanges(view, out)
		}
		out.Warnings = append(out.Warnings, fault.At(fault.StagePlan, fault.SQLHistoryLost, view.Name.Span,
			object(ref)+": "+change.Text, "CREATE OR REPLACE VIEW and nervix apply --refuse-loss reject such a change"))
	}
	out.Change = change
	out.Reset = rebuilt.Reset
	if (change.Plan == ast.PlanKeep || out == partial) && publicTable(out.Parts, ref.Name) == nil {
		out.Reset = "" // its relay repeats no row
	}
	return out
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

// pastChanges is what a rebuild lacks under losesChanges.
const pastChanges = "the past changes that CHANGES has passed to a function cannot be read again"

// notePastChanges marks a generation that starts without state as incomplete, if it reads a running view
// whose results of CHANGES are not stored.
func (c *compilation) notePastChanges(view *ast.CreateView, out *Outcome) {
	if out.Compiled == nil || c.Starts == 0 {
		return
	}
	for _, input := range out.Compiled.Uses {
		ref := input.In(c.After.Domain)
		if ref.Kind != ident.KindView || c.Committed.Find(ref) == nil || c.After.ResultTable(ref.Name) != nil ||
			c.Outcomes[ref].StartsAgain() || !c.losesChanges(ref, c.Before.PartDefinitions(ref)) {
			continue
		}
		out.Compiled.Lost = pastChanges
		out.Warnings = append(out.Warnings, fault.At(fault.StagePlan, fault.SQLHistory, view.Name.Span,
			"VIEW "+string(view.DefName())+" lacks the earlier rows of "+input.String()+", because "+pastChanges,
			"create both views in one transaction, or read a MATERIALIZED view"))
		return
	}
}

// losesChanges reports whether a view has results of CHANGES that its new parts would not get again.
func (d Domain) losesChanges(view ident.Ref, parts []ast.Definition) bool {
	if !d.readsUnstoredCalls(view, parts) {
		return false
	}
	isWeight := func(f ast.FieldDecl) bool { return f.Name.Name == ast.WeightField }
	for _, ref := range d.Before.AllUpstream(d.ref(ident.KindRelay, view.Name)) {
		for input := range d.Before.Upstream(ref) {
			if ref.Kind == ident.KindInvoker && slices.ContainsFunc(d.Before.RelayFields(input.Name), isWeight) {
				return true
			}
		}
	}
	return false
}

// readsUnstoredCalls reports whether the parts of a view call a table function, or get its results from
// other views that do not store them.
func (d Domain) readsUnstoredCalls(view ident.Ref, parts []ast.Definition) (reads bool) {
	var inputs []ident.Ref
	for _, part := range parts {
		if part.DefKind() == ident.KindInvoker {
			return true
		}
		for _, ref := range d.After.Dependencies(part) {
			if ref.Kind == ident.KindRelay && d.Before.Find(ref) != nil && d.Before.Declared(ref) != view {
				inputs = append(inputs, ref)
			}
		}
	}
	catalog.Closure(inputs, func(ref ident.Ref, add func(ident.Ref)) {
		reads = reads || ref.Kind == ident.KindInvoker
		if ref.Kind == ident.KindResultTable {
			return
		}
		for input := range d.Before.Upstream(ref) {
			add(input)
		}
	})
	return reads
}

// tableChanges reports whether the changes alter a table that a view reads directly.
func (c *compilation) tableChanges(view *ast.CreateView) bool {
	return slices.ContainsFunc(c.After.Dependencies(view), func(input ident.Ref) bool {
		return input.Kind == ident.KindTable && !c.Unchanged([]ident.Ref{input})
	})
}

func hasState(parts []ast.Definition) bool { return slices.ContainsFunc(parts, hasKeyedState) }

func (c *compilation) historyLostError(view *ast.CreateView, lack string, keepsTotals bool) fault.Diagnostic {
	hint := "write ACCEPT LOSS before AS to start from the rows that can still be read, or give the new view another name"
	if keepsTotals {
		hint = "write ACCEPT LOSS before AS; the existing aggregates then keep their totals, and only the new ones lack rows"
	}
	if !c.planner.HasStatement(c.After.Ref(view)) {
		remedy := "if it has SELECT *, first replace that with its columns"
		if lack == pastChanges {
			remedy = "first name its columns, as in CHANGES((SELECT a, b FROM t))"
		}
		hint = "this view changes with its input; " + remedy + "; " +
			"otherwise replace the view with ACCEPT LOSS in the same transaction"
	}
	return fault.At(fault.StagePlan, fault.SQLHistoryLost, view.Name.Span,
		"the change would lose the history of VIEW "+string(view.DefName())+": "+lack, hint)
}
