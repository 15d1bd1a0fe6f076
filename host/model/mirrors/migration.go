// SPDX-License-Identifier: Apache-2.0

package mirrors

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// migrate returns what a table has inferred after a change that evolve has refused. The columns record
// their former names and types, so that the target can be altered in place while the stored table is read
// again. ok is false if the target has to be replaced instead.
func migrate(s sides, old, now descriptor.SourceTable) (next descriptor.SourceTable, ok bool) {
	has := func(t descriptor.SourceTable, name string) bool { return columnIndex(t, name) >= 0 }
	unmatched, key := slices.Clone(now.Columns), slices.Clone(old.Key)
	next = now
	next.Columns = nil

	// Each old column finds its successor by name, or else among the new names.
	for _, was := range old.Columns {
		at := slices.IndexFunc(unmatched, func(c descriptor.SourceColumn) bool {
			return c.Name == was.Name || !has(now, was.Name) && !has(old, c.Name) && isRenamed(was, c)
		})
		if at < 0 && old.Keyless && was.Name == old.Key[0] {
			continue
		}
		if at < 0 {
			was.ID = droppedID
			next.Columns = append(next.Columns, was)
			continue
		}
		keyIndex := slices.Index(old.Key, was.Name)
		is, ok := migrateColumn(s, was, unmatched[at], slices.Contains(now.Key, unmatched[at].Name))
		if !ok {
			return now, false
		}
		if keyIndex >= 0 {
			key[keyIndex] = is.Name
			next.History.Rekeyed = next.History.Rekeyed || is.Type != was.Type && !togglesIntegerType(s, was, is)
		}
		next.Columns = append(next.Columns, is)
		unmatched = slices.Delete(unmatched, at, at+1)
	}
	if !slices.Equal(key, now.Key) {
		// Any other sink replaces all rows of a key, whichever key they were written with. Old rows are
		// null in a new column of the key, and so are among those that the leader deletes afterwards.
		if s.swapsTables {
			return now, false
		}
		next.History.Rekeyed = true
	}
	next.Columns = append(next.Columns, unmatched...)
	return next, true
}

// migrateColumn adds the history of a column to its new description, and reports whether the target of
// a mirror can follow.
func migrateColumn(s sides, was, is descriptor.SourceColumn, inKey bool) (descriptor.SourceColumn, bool) {
	is.FormerNames, is.FormerTypes = was.FormerNames, was.FormerTypes
	if is.Name != was.Name {
		is.FormerNames = appendHistory(was.FormerNames, was.Name)
	}
	if !s.hasTarget || togglesIntegerType(s, was, is) {
		return is, true
	}
	if !s.swapsTables && is.Type != was.Type { // the sink replaces just the column
		is.FormerTypes = appendHistory(was.FormerTypes, cmp.Or(was.SourceType, was.Type))
		return is, true
	}
	if !s.copiesTypes { // only sinks of the source's own system alter types
		renamesSortingKey := inKey && is.Name != was.Name && s.target.FixedKeyNames
		return is, is.Type == was.Type && !renamesSortingKey
	}
	is.FormerTypes = formerTypes(was, is.SourceType)
	if inKey { // the old rows might not be found again
		return is, is.Type == was.Type && is.SourceType == was.SourceType
	}
	return is, is.Type == was.Type || was.SourceType != "" && convertsInPlace(was.Type, is.Type)
}

// convertsInPlace reports whether a server keeps the meaning of the values when it alters a column from
// one inferred type to another.
func convertsInPlace(from, to string) bool {
	isExact := func(t string) bool { return isInteger(t) || strings.HasPrefix(t, "DECIMAL") }
	switch {
	case from == "BLOB", strings.HasSuffix(from, "[]"), strings.HasSuffix(to, "[]"):
		return false
	case from == "REAL" && to == "DOUBLE", from == "DATE" && to == "TIMESTAMP":
		return true
	}
	return to == "VARCHAR" || isExact(from) && isExact(to)
}

// withNewCopy returns a table with a further descriptor.Replacement. old is its previous definition.
func withNewCopy(old, t descriptor.SourceTable) descriptor.SourceTable {
	previous := t.History.Replacement
	next := descriptor.Replacement{ID: fmt.Sprintf("%.4x", sha256.Sum256(fmt.Append(nil, t)))}
	if previous.ID != "" {
		next.Abandoned = appendHistory(previous.Abandoned, previous.ID)
	}
	for _, is := range t.Columns {
		at := columnIndex(old, is.Name)
		if at < 0 {
			continue
		}
		// The target may not have applied an earlier ALTER or swap yet.
		was := old.Columns[at]
		mayLag := len(was.FormerTypes) > 0 || previous.ID != "" && !slices.Contains(previous.UnchangedColumns, is.Name)
		if was.Type == is.Type && was.SourceType == is.SourceType && !mayLag {
			next.UnchangedColumns = append(next.UnchangedColumns, is.Name)
		}
	}
	t.History.Replacement = next
	return t
}
