// SPDX-License-Identifier: Apache-2.0

package grouping

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// draft is a group that can gain and lose operators. It counts whatever depends on all of them, so that a change
// need not visit the others. A draft must be cloned before it is changed, which also readies the zero value.
type draft struct {
	epoch.Group
	counts operatorCounts
	// levels counts the operators by placement.level. It has no zeros.
	levels map[int]int
	shared sharedPosition
	// digestSum is the sum of the digests of all descriptions.
	digestSum uint64
	// outsideLookups has the lookups outside the group that read its tables.
	outsideLookups map[*model.Node]bool
}

// operatorCounts counts the operators of a group: all, those that follow a watermark, the ingestors with
// senders, and the members that hold no rows.
type operatorCounts struct{ all, watermarks, senders, statelessMembers int }

// sharedPosition is what a groupPosition takes from the whole group.
type sharedPosition struct {
	eventTime bool
	lastLevel int
}

func (d draft) clone() draft {
	d.levels, d.outsideLookups = writable(d.levels), writable(d.outsideLookups)
	d.EarlyExports, d.GuestInputs = writable(d.EarlyExports), writable(d.GuestInputs)
	d.Rebuilding, d.LookupInputs = writable(d.Rebuilding), writable(d.LookupInputs)
	d.DeferrableInputs = writable(d.DeferrableInputs)
	return d
}

// writable returns a copy of m that is never nil.
func writable[K comparable, V any](m map[K]V) map[K]V {
	if m == nil {
		return make(map[K]V)
	}
	return maps.Clone(m)
}

// count adds an operator to the counts if change is 1, and removes it if that is -1.
func (d *draft) count(plan *model.Node, level, change int) {
	d.counts.all += change
	if FollowsWatermark(plan) {
		d.counts.watermarks += change
	}
	if hasSenders(plan) {
		d.counts.senders += change
	}
	if joinsGroup(plan) && !HoldsRows(plan) {
		d.counts.statelessMembers += change
	}
	d.levels[level] += change
	if d.levels[level] == 0 {
		delete(d.levels, level)
	}
}

func (d *draft) lastLevel() (last int) {
	for level := range d.levels {
		last = max(last, level)
	}
	return last
}

// add adds an operator that has been counted.
func (d *draft) add(plan *model.Node, description *operatorDescription) {
	d.digestSum += digest(description)
	if description.joins {
		d.Operators.Set(plan.Ref.Name, description.Operator)
	}
	if table := model.PlanOf[model.ResultTable](plan); table != nil {
		if h := table.Handover; h.Export != nil && !h.Retired() {
			d.EarlyExports[plan.Ref.Name] = h.Export.Relay
		}
	}
}

// remove undoes count and add, and removes the operator from the sets of members.
func (d *draft) remove(plan *model.Node, level int, description *operatorDescription) {
	d.count(plan, level, -1)
	d.digestSum -= digest(description)
	if !description.joins {
		return
	}
	name := plan.Ref.Name
	d.Operators.Delete(name)
	d.WritableTables.Delete(name)
	delete(d.EarlyExports, name)
	delete(d.GuestInputs, name)
	delete(d.LookupInputs, name)
}

// removeLagReader undoes builder.addLagReaders for an operator. Its LookupInputs are in the same scope.
func (d *draft) removeLagReader(plan *model.Node) {
	delete(d.Rebuilding, plan.Ref.Name)
	delete(d.DeferrableInputs, plan.Ref.Name)
	delete(d.outsideLookups, plan)
}

func digest(description *operatorDescription) uint64 {
	sum := sha256.Sum256(description.hashed)
	return binary.LittleEndian.Uint64(sum[:])
}

// addGuestInputs adds those of some operators to GuestInputs that feed an invoker among them.
func (d *draft) addGuestInputs(plans []*model.Node) {
	invokers := make(map[ident.Name]bool)
	for _, plan := range plans {
		if plan.Ref.Kind == ident.KindInvoker {
			invokers[plan.Ref.Name] = true
		}
	}
	if len(invokers) == 0 {
		return
	}
	for _, plan := range plans {
		for _, next := range d.Operators.At(plan.Ref.Name).Next {
			if slices.ContainsFunc(next, func(n ident.Name) bool { return invokers[n] }) {
				d.GuestInputs[plan.Ref.Name] = true
			}
		}
	}
}
