// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"iter"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// recordSet has the durable records of a group's result tables.
type recordSet struct {
	// own has the tables that do not follow common, which is stored as commonName.
	own        map[ident.Name]Record
	common     Record
	commonName string

	// While writing is set, changed and nextCommon are being stored.
	writing    bool
	changed    map[ident.Name]Record
	nextCommon Record
}

func (s *recordSet) of(table ident.Name) Record {
	if r, ok := s.own[table]; ok {
		return r
	}
	return s.common
}

// stored ends a write.
func (s *recordSet) stored() {
	for table, r := range s.changed {
		if r.Follows != "" {
			delete(s.own, table)
		} else {
			s.own[table] = r
		}
	}
	if len(s.changed) > len(s.own) { // a map that was large stays slow to iterate
		own := make(map[ident.Name]Record, len(s.own))
		maps.Copy(own, s.own)
		s.own = own
	}
	s.common = s.nextCommon
	s.writing, s.changed = false, nil
}

// CommonRecord returns the name of the record that the tables share. Only a Successor may take it over.
func (c *Coordinator) CommonRecord() string { return c.records.commonName }

// SetPins replaces the epochs at which statements read the tables, and takes ownership of them. A new one
// must be the published epoch. The shards keep that anyway, so they learn of pins with the next record.
func (c *Coordinator) SetPins(pins map[ident.Name][]Number) {
	c.pins = pins
	if c.state.Phase == Unknown { // the state has not been shared yet
		c.updateViews()
	}
}

// updateViews derives the views of the state from the records and pins.
func (c *Coordinator) updateViews() {
	view := func(r Record, pins []Number) View {
		return View{
			Published: r.Published, Pass: r.Pass, Loading: r.Loading, Splits: r.Splits, LastSplit: r.LastSplit,
			Lagging: r.Lagging, Pinned: union(pins, []Number{0, r.Pass, r.Published})[1:],
		}
	}
	if c.records.common.Published != 0 {
		c.state.Common = view(c.records.common, nil)
	}
	c.state.Views = make(map[ident.Name]View, len(c.records.own))
	for table, r := range c.records.own {
		c.state.Views[table] = view(r, nil)
	}
	for table, pins := range c.pins {
		c.state.Views[table] = view(c.records.of(table), pins)
	}
}

// nextRecords begins to store the records that must change, and returns them as Actions.Store.
func (c *Coordinator) nextRecords() (store map[string]Record) {
	s := &c.records
	s.nextCommon = s.common
	if c.publishing {
		s.nextCommon = Record{Published: c.state.Epoch, Pass: c.state.Epoch}
	}

	// A table gets a write if its own record changes, or if it begins or ceases to follow the common one.
	c.visitExceptions(func(table ident.Name) {
		old, hasOwn := s.own[table]
		next := c.nextRecord(table)
		follows := next == s.nextCommon && next.Published != 0
		if follows {
			next = Record{Follows: s.commonName}
		}
		if hasOwn && next == old || !hasOwn && follows {
			return
		}
		if s.changed == nil {
			s.changed = make(map[ident.Name]Record)
		}
		s.changed[table] = next
	})

	s.writing = s.changed != nil || s.nextCommon != s.common
	if !s.writing {
		return nil
	}
	store = make(map[string]Record, len(s.changed)+1)
	if s.nextCommon != s.common {
		store[s.commonName] = s.nextCommon
	}
	for table, r := range s.changed {
		store[c.group.Operators.At(table).Table] = r
	}
	return store
}

// visitExceptions visits at least the tables that may need a write, some of them repeatedly.
func (c *Coordinator) visitExceptions(visit func(table ident.Name)) {
	for table, r := range c.records.own {
		if c.publishing || r.Pass != r.Published {
			visit(table)
		}
	}
	for _, shard := range c.shards {
		for table := range c.summaries[shard].Split {
			visit(table)
		}
	}
	if !c.publishing {
		return
	}

	// A table stays behind the common record if it is loading or at a target, or has not finished its pass.
	for _, behind := range []iter.Seq[ident.Name]{maps.Keys(c.state.Loading), maps.Keys(c.targets.reached)} {
		for name := range behind {
			if c.group.Operators.At(name).Table != "" {
				visit(name)
			}
		}
	}
	for _, shard := range c.shards {
		summary := c.summaries[shard]
		for table, passed := range summary.Passed {
			if passed < c.records.common.Pass {
				visit(table)
			}
		}
		if summary.OthersPassed >= c.records.common.Pass {
			continue
		}
		for name, op := range c.group.Operators.All() {
			if op.Table != "" {
				visit(name)
			}
		}
	}
}

// nextRecord returns the values that the record of a table should have.
func (c *Coordinator) nextRecord(table ident.Name) Record {
	r := c.records.of(table)
	cause, loading := c.loading[table]
	switch {
	case !c.publishing:
	case !c.state.Loading[table]:
		_, behind := c.targets.reached[table]
		r.Published, r.Loading, r.Lagging = c.state.Epoch, behind, behind
	case loading && !cause.KeepsEpoch, r.Published == 0 && cause.LaggingSince != 0:
		r.Loading = true
		r.Lagging = r.Lagging || cause.LaggingSince != 0
	case r.Published == 0:
		r.Loading = r.Loading || !loading // it waits for a stalled gate
	case !r.Loading && c.stalled.outdated[table] && len(c.group.Operators.At(table).Gates) > 0:
		r.Loading, r.Lagging = true, true
	}
	if c.publishing {
		r.Merges = NoMerge
	}
	if c.publishing && r.Lagging {
		r.Merges = c.mergeScope(table)
	}
	shards := c.group.Operators.At(table).Shards
	for _, shard := range shards {
		if pass := c.summaries[shard].Split[table]; pass > r.LastSplit {
			r.LastSplit = pass
			r.Splits++
		}
	}

	// The next pass begins when all units have finished the last.
	isBehind := func(shard ident.Shard) bool {
		if passed, listed := c.summaries[shard].Passed[table]; listed {
			return passed < r.Pass
		}
		return c.summaries[shard].OthersPassed < r.Pass
	}
	if !slices.ContainsFunc(shards, isBehind) {
		r.Pass = r.Published
	}
	return r
}

// Resolve returns the values of a stored record, which are zero if there is none.
func Resolve(records map[string]Record, name string) Record {
	if common := records[name].Follows; common != "" {
		return records[common]
	}
	return records[name]
}
