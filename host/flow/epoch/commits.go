// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// An operator that epochs omit gets their commits later, and merged. The coordinator counts those
// commits, for two kinds of readers. Subscriptions and CHANGES must learn that they have missed an
// intermediate result. A transaction can read a view that has exactly the commits of its snapshot.
//
// Concurrent transactions that share an epoch count as one commit.

// CommitCount counts the commits to the tables upstream of an operator since it fell behind.
type CommitCount struct {
	// Committed counts them all, and Applied those that the operator had in its last epoch.
	Committed, Applied int
	// Due is the least number that it can have in its next epoch. A target defers the others.
	Due int

	target TargetID
	// lastEpoch is the last that included the operator, or 0 if an earlier coordinator published that.
	lastEpoch Number
	// caughtUp means that the operator was current in the last epoch of the group.
	caughtUp bool
}

// MergeScope names the operators of a lagging view that lack several commits. It is stored, because a
// restart abandons the targets that keep those commits apart.
type MergeScope uint8

const (
	// NoMerge means that the view lacks at most one commit.
	NoMerge MergeScope = iota
	// MergeInTable means that its result table lacks several.
	MergeInTable
	// MergeInChanges means that a reader of CHANGES inside the view lacks several too.
	MergeInChanges
)

// commitCounts has the CommitCount of each operator that is behind, or has caught up in the last epoch.
type commitCounts struct {
	byOperator map[ident.Name]CommitCount
	// inherited has the counts for the targets of the previous coordinator, until the first epoch.
	inherited map[ident.Name]CommitCount
	// published is the last epoch of this coordinator, or 0. It is exact unless it followed a recovery,
	// after which nobody knows which tables have changed.
	published Number
	exact     bool

	// written has the Group.WritableTables whose changes are not published yet.
	written map[ident.Name]bool
	// affected has the operators downstream of the commits that the closing epoch publishes.
	affected map[ident.Name]bool
	// recovered is Coordinator.recovered for that epoch.
	recovered bool
}

// CommitCount returns the count of a result table as of the last epoch. ok is false if the table has
// not been behind, or if its rows also depend on a source.
func (c *Coordinator) CommitCount(table ident.Name) (_ CommitCount, ok bool) {
	count, ok := c.targets.commits.byOperator[table]
	op := c.group.Operators.At(table)
	return count, ok && len(op.Gates) == 0 && op.Eventual == "" && !op.Ungated && !c.group.WritableTables.Has(table)
}

// CountsAreExact reports whether the counts are sure to include the commits of the last epoch.
func (c *Coordinator) CountsAreExact() bool { return c.targets.commits.exact }

// startCounts runs before the first epoch. A view that was lagging lacks at least one commit.
func (c *Coordinator) startCounts() {
	counts := &c.targets.commits
	counts.byOperator = make(map[ident.Name]CommitCount)
	counts.written = make(map[ident.Name]bool)
	counts.affected = make(map[ident.Name]bool)

	for table, r := range c.records.own {
		if !r.Lagging {
			continue
		}
		behind, lacked := map[ident.Name]bool{table: true}, 1
		c.addDownstream(behind, table)
		if r.Merges != NoMerge {
			lacked = 2 // the exact number does not matter
		}
		if r.Merges == MergeInChanges {
			c.addViewOperators(behind, table)
		}
		for name := range behind {
			n := max(lacked, counts.byOperator[name].Committed)
			counts.byOperator[name] = CommitCount{Committed: n, Due: n}
		}
	}
	maps.Copy(counts.byOperator, counts.inherited)
	counts.inherited = nil
}

// addViewOperators adds the operators above a reader to a set, up to the nearest tables.
func (c *Coordinator) addViewOperators(set map[ident.Name]bool, reader ident.Name) {
	for _, producer := range c.producersOf(reader) {
		if !set[producer] && c.group.Operators.At(producer).Table == "" {
			set[producer] = true
			c.addViewOperators(set, producer)
		}
	}
}

// mergeScope returns Record.Merges for a table that lags in the epoch that is being published.
func (c *Coordinator) mergeScope(table ident.Name) MergeScope {
	if c.lacksAtMostOneCommit(table) {
		return NoMerge
	}
	inView := make(map[ident.Name]bool)
	c.addViewOperators(inView, table)
	lacksSeveral := func(name ident.Name) bool {
		return inView[name] && c.isBehind(name) && !c.lacksAtMostOneCommit(name)
	}
	if slices.ContainsFunc(c.ordered, lacksSeveral) {
		return MergeInChanges
	}
	return MergeInTable
}

// addCommits follows Summary.Changed at the end of a round of the drain. The tables are drained
// before their readers, so those see State.Merged in their own round.
func (c *Coordinator) addCommits() {
	counts := &c.targets.commits
	if c.group.WriteLog == "" {
		return
	}
	if counts.byOperator == nil {
		c.startCounts()
	}
	counts.recovered = c.recovered
	for s := range c.answers {
		for _, name := range s.Changed {
			if c.group.WritableTables.Has(name) {
				counts.written[name] = true
			}
		}
	}
	if len(counts.byOperator) == 0 && len(c.state.Loading) == 0 {
		return
	}
	for table := range counts.written {
		if c.group.Operators.At(table).Level <= c.state.Level && !c.state.Loading[table] {
			c.addDownstream(counts.affected, table)
		}
	}

	// A restarted table does not report an earlier commit of this epoch, which needs a target of its own.
	for _, t := range c.targets.active {
		if c.recovered && t.ordered {
			maps.Copy(counts.affected, t.members)
		}
	}
	c.updateMerged()
}

// publishCounts adds the epoch that was just published. It runs once State.Targets is renewed.
func (c *Coordinator) publishCounts() {
	counts := &c.targets.commits
	if counts.byOperator == nil {
		return
	}

	// Forget the operators that had caught up before, and add those that have fallen behind. A table
	// is omitted while it applies a large transaction, which counts in the epoch that includes it again.
	for name, count := range counts.byOperator {
		if count.caughtUp && !c.isBehind(name) {
			delete(counts.byOperator, name)
		}
	}
	clear(counts.written)
	for name := range c.state.Loading {
		if c.group.WritableTables.Has(name) {
			counts.written[name] = true
		}
		_, known := counts.byOperator[name]
		if !known && !c.awaitsSource(name) {
			counts.byOperator[name] = CommitCount{lastEpoch: counts.published}
		}
	}

	counts.published, counts.exact = c.state.Epoch-1, !counts.recovered
	for name, count := range counts.byOperator {
		if counts.affected[name] {
			count.Committed++
		}
		switch {
		case c.state.Loading[name]:
		case c.targets.reached[name] != 0:
			count.Applied, count.lastEpoch = count.Due, counts.published
		default:
			count.Applied, count.lastEpoch = count.Committed, counts.published
		}
		if target := c.state.Targets[name]; target == 0 || target != count.target {
			count.Due = max(count.Committed-c.targetOf(name).queuedCommits(name), count.Applied)
			count.target = target
		}
		count.caughtUp = !c.isBehind(name)
		counts.byOperator[name] = count
	}
	clear(counts.affected)
	c.updateMerged()
}

// lacksAtMostOneCommit is valid between the end of a drain and publishCounts.
func (c *Coordinator) lacksAtMostOneCommit(name ident.Name) bool {
	count := c.targets.commits.byOperator[name]
	if c.targets.commits.affected[name] {
		count.Committed++
	}
	if c.targets.reached[name] != 0 && !c.state.Loading[name] {
		count.Applied = count.Due
	}
	return count.Committed-count.Applied <= 1
}

// awaitsSource reports whether an operator is omitted only because a source is loading.
func (c *Coordinator) awaitsSource(name ident.Name) bool {
	_, stalled := c.stalled.causes[name]
	return len(c.group.Operators.At(name).Gates) > 0 && !stalled && c.loading[name].LaggingSince == 0
}

// updateMerged sets State.Merged.
func (c *Coordinator) updateMerged() {
	counts := &c.targets.commits
	c.state.Merged = nil
	for name, count := range counts.byOperator {
		due := count.Due
		if c.state.Targets[name] == 0 {
			due = count.Committed
			if counts.affected[name] {
				due++
			}
		}
		if due-count.Applied < 2 {
			continue
		}
		if c.state.Merged == nil {
			c.state.Merged = make(map[ident.Name]Number)
		}
		c.state.Merged[name] = count.lastEpoch
	}
}
