// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"maps"
	"slices"
)

// noChange stands for a change that is needed but not at hand.
const noChange = -1

// dependency means that the change in one row of the payloads waits for that in another.
type dependency struct {
	row, on int32
	// cause is needsParent, hasChild or an index into rowConstraints.Indexes.
	cause int
}

// changeGroup is a connected set of changes that depend on each other.
type changeGroup struct {
	// rows has each change after those that it waits for, except for the dependencies in cycles.
	rows []int32
	// cycles has a dependency of each cycle.
	cycles []dependency
}

// groupChanges orders the changes that the dependencies mention. It leaves out those that wait,
// directly or not, for noChange.
func groupChanges(dependencies []dependency) (groups []changeGroup) {
	waitsFor, awaitedBy := map[int32][]dependency{}, map[int32][]int32{}
	for _, d := range dependencies {
		waitsFor[d.row] = append(waitsFor[d.row], d)
		awaitedBy[d.on] = append(awaitedBy[d.on], d.row)
	}

	// reach marks and returns the unmarked changes that are connected to one.
	marked := map[int32]bool{}
	reach := func(start int32, bothWays bool) (found []int32) {
		add := func(row int32) {
			if !marked[row] {
				marked[row] = true
				found = append(found, row)
			}
		}
		add(start)
		for i := 0; i < len(found); i++ {
			for _, row := range awaitedBy[found[i]] {
				add(row)
			}
			for _, d := range waitsFor[found[i]] {
				if bothWays {
					add(d.on)
				}
			}
		}
		return found
	}
	reach(noChange, false)

	// A depth-first search lists each group. A dependency on a change that is still open closes a cycle.
	open, listed := map[int32]bool{}, map[int32]bool{}
	var list func(*changeGroup, int32)
	list = func(g *changeGroup, row int32) {
		if listed[row] {
			return
		}
		open[row], listed[row] = true, true
		for _, d := range waitsFor[row] {
			if open[d.on] {
				g.cycles = append(g.cycles, d)
			}
			list(g, d.on)
		}
		delete(open, row)
		g.rows = append(g.rows, row)
	}
	for _, start := range slices.Sorted(maps.Keys(waitsFor)) {
		var g changeGroup
		for _, row := range reach(start, true) {
			list(&g, row)
		}
		if len(g.rows) > 0 {
			groups = append(groups, g)
		}
	}
	return groups
}
