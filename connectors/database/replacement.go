// SPDX-License-Identifier: Apache-2.0

package database

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// TableFacts is what decides whether a copy can be replaced and dropped.
type TableFacts struct {
	// Columns is empty if the table does not exist. It omits those that the sink adds itself.
	Columns []string
	// Dependents names the objects that would stay with the table if it were renamed, such as triggers.
	Dependents []string
	// HasOwnLayout means that the table has partitioning or inheritance that MissingIndexes omits.
	HasOwnLayout bool
}

// Swapper runs the statements of Swap. Names are unquoted, and in the schema of the sink's table.
type Swapper interface {
	Inspect(ctx context.Context, table string) (TableFacts, error)
	// MissingIndexes returns a statement for each index or constraint that table has beside its key, and
	// that newName lacks. Define runs one.
	MissingIndexes(ctx context.Context, table, newName string) ([]string, error)
	Define(ctx context.Context, statement string) error
	// Replace renames table to oldName, unless that is empty, and newName to table. It returns
	// ErrTableInUse instead of making readers wait.
	Replace(ctx context.Context, table, oldName, newName string) error
	// Drop drops a table if it exists.
	Drop(ctx context.Context, table string) error
}

// CopyIndexes creates the old table's indexes and constraints on its replacement. It runs before the
// replacement is filled, because indexing an empty table is fast. It skips any definition that the
// server rejects, such as an index on a dropped column; Swap then keeps the old table.
func CopyIndexes(ctx context.Context, s Swapper, r sdk.SinkRequest) error {
	if r.Target == nil || r.Target.OldCopy == "" || !r.Target.MayCreate {
		return nil
	}
	return defineMissing(ctx, s, r.Target.OldCopy, r.Target.Replacement.NewName(r.Target.OldCopy), false)
}

// defineMissing runs the statements of MissingIndexes that are due before or after newName is filled.
// A NOT VALID constraint comes after, because existing rows may violate it.
func defineMissing(ctx context.Context, s Swapper, table, newName string, filled bool) error {
	statements, _ := s.MissingIndexes(ctx, table, newName) // replace keeps the old table if this fails
	for _, statement := range statements {
		if strings.HasSuffix(statement, " NOT VALID") != filled {
			continue
		}
		if err := s.Define(ctx, statement); errors.Is(err, ErrTableInUse) {
			return err
		}
	}
	return ctx.Err()
}

// MissingClauses returns the statements that add to a table what only an old one has. definition is
// the result of SHOW CREATE TABLE, and the first group of clause selects what to add.
func MissingClauses(table, definition, oldDefinition string, clause *regexp.Regexp) (statements []string) {
	for _, match := range clause.FindAllStringSubmatch(oldDefinition, -1) {
		if !strings.Contains(definition, match[1]) {
			statements = append(statements, "ALTER TABLE "+table+" ADD "+match[1])
		}
	}
	return statements
}

// Swap puts the new copy of a mirror's table in place of the old one, if that is due and not done yet.
// The old copy is dropped only if all of it came from the mirror. Otherwise the sink warns of it.
func Swap(ctx context.Context, s Swapper, r sdk.SinkRequest) error {
	if r.Target == nil || !r.Target.Replacement.Filled {
		return nil
	}
	path := bundled.SplitTableName(r.Options[bundled.TableOption])
	table, replacement := path[len(path)-1], r.Target.Replacement
	waiting, err := s.Inspect(ctx, replacement.NewName(table))
	if err == nil && len(waiting.Columns) > 0 {
		err = replace(ctx, s, table, replacement)
	}
	if err != nil {
		return err
	}
	kept, err := s.Inspect(ctx, replacement.OldName(table))
	if len(kept.Columns) > 0 {
		r.Warnings.Set("old copy", fmt.Sprintf("the former copy of %q is kept as %q, because it may have your own "+
			"rows, columns or indexes; move what you need to the new copy, and drop it", table, replacement.OldName(table)))
	}
	return err
}

func replace(ctx context.Context, s Swapper, table string, r descriptor.Replacement) error {
	old, err := s.Inspect(ctx, table)
	if err != nil {
		return err
	}
	if len(old.Dependents) > 0 {
		return sdk.UnusableTarget(table, fmt.Sprintf("its new copy %q is ready, but the old one is used by %.500s; "+
			"move that to the new copy, or drop it", r.NewName(table), strings.Join(old.Dependents, ", ")))
	}
	oldName := r.OldName(table)
	if len(old.Columns) == 0 {
		oldName = ""
	}
	if err := defineMissing(ctx, s, table, r.NewName(table), true); err != nil {
		return err
	}
	missing, err := s.MissingIndexes(ctx, table, r.NewName(table))
	hasOwnIndexes := len(missing) > 0 || err != nil
	if err := s.Replace(ctx, table, oldName, r.NewName(table)); err != nil {
		return err
	}

	// The copy works without these drops, and Swap warns of an old one that stays.
	isForeign := func(column string) bool { return !slices.Contains(r.OwnedColumns, column) }
	if oldName != "" && !hasOwnIndexes && !old.HasOwnLayout && !slices.ContainsFunc(old.Columns, isForeign) {
		_ = s.Drop(ctx, oldName)
	}
	for _, id := range r.Abandoned {
		_ = s.Drop(ctx, descriptor.Replacement{ID: id}.NewName(table))
	}
	return nil
}
