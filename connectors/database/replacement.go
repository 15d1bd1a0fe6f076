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
	"github.com/nervix-go/nervix/plugins/sdk"
)

// TableFacts is what decides whether a copy can be replaced and dropped.
type TableFacts struct {
	// Columns is empty if the table does not exist. It omits those that the sink adds itself, and
	// generated ones.
	Columns []string
	// Dependents names the objects that would stay with the table if it were renamed, such as triggers.
	Dependents []string
	// Uncopied names the properties of the table that MissingDefinitions cannot express.
	Uncopied []string
}

// Swapper runs the statements of Swap. Names are unquoted, and in the schema of the sink's table.
type Swapper interface {
	Inspect(ctx context.Context, table string) (TableFacts, error)
	// Protect returns nil once the new and the old name of a replacement show no rows to those from whom
	// table hides them. The new table exists. A failure to find that out is an error too.
	Protect(ctx context.Context, table string, r descriptor.Replacement) error
	// MissingDefinitions returns a statement for each part of the definition of table that newName
	// lacks: indexes beside the key, constraints, generated columns, and the options of the table and
	// its columns. Define runs one.
	MissingDefinitions(ctx context.Context, table, newName string) ([]string, error)
	Define(ctx context.Context, statement string) error
	// Replace renames table to oldName, unless that is empty, and newName to table. It returns
	// ErrTableInUse instead of making readers wait.
	Replace(ctx context.Context, table, oldName, newName string) error
	// Drop drops a table if it exists.
	Drop(ctx context.Context, table string) error
}

// CopyDefinitions prepares a replacement for its rows, which the sink must not write after an error.
//
// It protects the replacement and, while that is empty and indexing it is fast, copies the definition of
// the old table. It skips any definition that the server rejects, such as an index on a dropped column;
// Swap then keeps the old table.
func CopyDefinitions(ctx context.Context, s Swapper, r sdk.SinkRequest) error {
	if r.Target == nil || r.Target.OldCopy == "" {
		return nil
	}
	err := s.Protect(ctx, r.Target.OldCopy, r.Target.Replacement)
	if err != nil || !r.Target.MayCreate {
		return err
	}
	return defineMissing(ctx, s, r.Target.OldCopy, r.Target.Replacement.NewName(r.Target.OldCopy), false)
}

// defineMissing runs the statements of MissingDefinitions that are due before or after newName is filled.
// A NOT VALID constraint comes after, because existing rows may violate it.
func defineMissing(ctx context.Context, s Swapper, table, newName string, filled bool) error {
	statements, _ := s.MissingDefinitions(ctx, table, newName) // replace keeps the old table if this fails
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

// UnchangedColumns returns the columns of a replacement that get their types from the old copy.
func UnchangedColumns(t *descriptor.TargetTable) (names []string) {
	for _, c := range t.Columns {
		if len(c.FormerTypes) == 0 && slices.Contains(t.Replacement.UnchangedColumns, c.Name) {
			names = append(names, c.Name)
		}
	}
	return names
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
	path := descriptor.SplitTableName(r.Options[descriptor.TableOption])
	table, replacement := path[len(path)-1], r.Target.Replacement
	waiting, err := s.Inspect(ctx, replacement.NewName(table))
	if err == nil && len(waiting.Columns) > 0 {
		err = replace(ctx, s, table, replacement)
	}
	if err != nil {
		return err
	}
	kept, err := s.Inspect(ctx, replacement.OldName(table))
	if len(kept.Columns) == 0 {
		return err
	}
	warning := fmt.Sprintf("the former copy of %q is kept as %q, because it may have rows, columns or definitions "+
		"that the new copy lacks; move what you need, and drop it", table, replacement.OldName(table))
	missing, _ := s.MissingDefinitions(ctx, replacement.OldName(table), table) // they only add detail
	missing = append(kept.Uncopied, missing...)
	if len(missing) > 0 {
		warning += fmt.Sprintf("; not applied: %.500s", strings.Join(missing, "; "))
	}
	r.Warnings.Set("old copy", warning)
	return err
}

func replace(ctx context.Context, s Swapper, table string, r descriptor.Replacement) error {
	// The old table may have gained protection since the new one was created.
	if err := s.Protect(ctx, table, r); err != nil {
		return err
	}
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
	missing, err := s.MissingDefinitions(ctx, table, r.NewName(table))
	lacksDefinitions := len(missing) > 0 || err != nil
	if err := s.Replace(ctx, table, oldName, r.NewName(table)); err != nil {
		return err
	}

	// The copy works without these drops, and Swap warns of an old one that stays.
	isForeign := func(column string) bool { return !slices.Contains(r.OwnedColumns, column) }
	if oldName != "" && !lacksDefinitions && len(old.Uncopied) == 0 && !slices.ContainsFunc(old.Columns, isForeign) {
		_ = s.Drop(ctx, oldName)
	}
	for _, id := range r.Abandoned {
		_ = s.Drop(ctx, descriptor.Replacement{ID: id}.NewName(table))
	}
	return nil
}
