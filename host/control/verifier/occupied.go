// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/rowsum"
)

var errOccupied = errors.New("the column has a value")

// OccupiedColumn returns a column that next adds to a table, and in which its target has values
// already, or "". The mirror has not written those, and would overwrite them.
//
// A user may prepare the target for a migration. So a column does not count if it is blank, or
// if the target has renamed it just as the source has.
//
// A column also counts while the target cannot be read. That delays only this change of the table.
func (v *Inspection) OccupiedColumn(ctx context.Context, ref ident.Ref, next *descriptor.SourceTable) string {
	t, err := v.resolve(ref)
	if err != nil || !t.canReadTarget() || next.History.Replacement.Filling() {
		return ""
	}
	added := slices.DeleteFunc(slices.Clone(next.Columns), func(c descriptor.SourceColumn) bool {
		sameName := func(old descriptor.SourceColumn) bool { return strings.EqualFold(old.Name, c.Name) }
		return c.CopyOf != "" || slices.ContainsFunc(t.scan.Columns, sameName)
	})
	if len(added) == 0 {
		return ""
	}
	page, err := t.probe(ctx, 0, &v.catalogWait)
	if err != nil {
		return added[0].Name
	}

	// Rows are read only for the columns that the target has already.
	check := func(ctx context.Context) error { return v.probeRows(ctx, t) }
	find := func(name string) int {
		return slices.IndexFunc(page.Columns, func(c descriptor.ExistingColumn) bool { return strings.EqualFold(c.Name, name) })
	}
	for _, c := range added {
		at := find(c.Name)
		renamed := len(c.FormerNames) > 0 && find(c.FormerNames[len(c.FormerNames)-1]) < 0
		if at < 0 || renamed {
			continue
		}
		var occupied bool
		scan := func(ctx context.Context) (err error) {
			occupied, err = t.hasValuesIn(ctx, c.Name, page.Columns[at].HasDefault)
			return err
		}
		err := v.supervise(ctx, scan, check)
		if occupied || err != nil {
			return c.Name
		}
	}
	return ""
}

// hasValuesIn reports whether a column of the target is not blank. A blank column is null in all
// rows or, if it has a default, empty in all or zero in all. It needs no lock.
func (t *table) hasValuesIn(ctx context.Context, column string, hasDefault bool) (bool, error) {
	probe := t.onlyKey()
	probe.scan.Columns = append(probe.scan.Columns, descriptor.SourceColumn{Name: column, Type: "VARCHAR"})
	probe.state = new(tableState)
	probe.state.urgent.Add(1)

	blanks := [][]byte{nil} // those that all rows so far have
	if hasDefault {
		blanks = append(blanks, []byte{}, []byte("0"))
	}
	encoder := rowsum.NewEncoder(probe.scan)
	_, err := probe.readAll(ctx, sideTarget, func(_ side, entries []byte) error {
		return eachEntry(entries, func(key []byte, checksum uint64) error {
			values, err := rowsum.SplitKey(key, len(t.scan.Key))
			if err != nil {
				return err
			}
			blanks = slices.DeleteFunc(blanks, func(blank []byte) bool {
				_, expected, _, _ := rowsum.CutEntry(encoder.AppendTexts(nil, append(values, blank))) // it is whole
				return checksum != expected
			})
			if len(blanks) == 0 {
				return errOccupied
			}
			return nil
		})
	})
	if errors.Is(err, errOccupied) {
		return true, nil
	}
	return false, err
}
