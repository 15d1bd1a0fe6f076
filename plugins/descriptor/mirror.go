// SPDX-License-Identifier: Apache-2.0

package descriptor

import (
	"slices"
	"strings"
)

// MirrorHistory is what a mirror remembers about a table beside its columns. It is stored.
type MirrorHistory struct {
	// HasUnfitValues means that some value has not fit its inferred type.
	HasUnfitValues bool `json:"has_unfit_values,omitempty"`
	// Rekeyed means that the key has changed, and that the target follows this in place.
	Rekeyed bool `json:"rekeyed,omitempty"`
	// Replacement is the latest one, or zero.
	Replacement Replacement `json:"replacement,omitzero"`
}

// A Replacement is a new copy of a table whose old copy cannot be altered to follow its source.
// It is filled under another name. The next sink that opens after that swaps the two.
type Replacement struct {
	// ID is part of the names of both tables. Abandoned has the IDs of earlier replacements, whose
	// tables may be left over.
	ID        string   `json:"id"`
	Abandoned []string `json:"abandoned,omitempty"`
	Filled    bool     `json:"filled,omitempty"`
	// OwnedColumns has the columns that the mirror wrote in the old copy. It is empty unless that
	// copy is known to have only the mirror's rows.
	OwnedColumns []string `json:"owned_columns,omitempty"`
	// UnchangedColumns has the columns whose type the source has not changed. If the new key allows, they
	// keep the type that they have in the old copy, which a user may have chosen.
	UnchangedColumns []string `json:"unchanged_columns,omitempty"`
}

// Filling reports whether the new copy still lacks rows.
func (r Replacement) Filling() bool { return r.ID != "" && !r.Filled }

// NewName returns the name of the new copy of a table before the swap.
func (r Replacement) NewName(table string) string { return withSuffix(table, "_nervix_new_"+r.ID) }

// OldName returns the name of the old copy of a table after the swap.
func (r Replacement) OldName(table string) string { return withSuffix(table, "_nervix_old_"+r.ID) }

// MaxTargetNameBytes is the least limit among the targets. PostgreSQL silently truncates longer names.
const MaxTargetNameBytes = 63

func withSuffix(name, suffix string) string {
	kept := min(len(name), MaxTargetNameBytes-len(suffix))
	return strings.ToValidUTF8(name[:kept], "") + suffix
}

// ValueIndex returns the index of the column from which a mirror writes column i to its target.
// That is its text if there is one. Otherwise it is the first with its values, because a later one
// is null until the next snapshot.
func (t *SourceTable) ValueIndex(i int) int {
	first := i
	for at, c := range t.Columns {
		switch {
		case c.CopyOf != t.Columns[i].Name:
		case c.AsText:
			return at
		default:
			first = min(first, at)
		}
	}
	return first
}

// HasTexts reports whether some column has SourceColumn.AsText.
func (t *SourceTable) HasTexts() bool {
	return slices.ContainsFunc(t.Columns, func(c SourceColumn) bool { return c.AsText })
}
