// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// InputChanges collects the relays that lose or gain a reader in one change. The engine and the impact
// report both derive from it which operators upstream must pause.
type InputChanges struct{ lost, gained []ident.Name }

// Add records the inputs of one operator before and after the change.
func (c *InputChanges) Add(before, after []ident.Name) {
	c.lost, c.gained = appendMissing(c.lost, before, after), appendMissing(c.gained, after, before)
}

// Switched returns the sorted relays that lose or gain a reader if the change moves reading between
// relays, and nil otherwise.
func (c *InputChanges) Switched() []ident.Name {
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.lost, c.gained))))
	if len(c.lost) == 0 || len(c.gained) == 0 || len(all) == 1 {
		return nil
	}
	return all
}

// appendMissing appends the names that others lacks.
func appendMissing(to, names, others []ident.Name) []ident.Name {
	for _, name := range names {
		if !slices.Contains(others, name) {
			to = append(to, name)
		}
	}
	return to
}
