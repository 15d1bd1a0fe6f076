// SPDX-License-Identifier: Apache-2.0

package write

import (
	"cmp"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
)

// planRestore plans RESTORE TABLE, whose source is the only element of p.points.
func (p *planner) planRestore(s *ast.RestoreTable) {
	name := string(s.Table.Name)
	reject := func(code fault.Code, reason string) {
		p.fail(s.Table.Span, code, "TABLE "+name+" cannot be restored in place, because "+reason,
			"restore a copy with RESTORE TABLE "+name+" AS other FROM RESTORE POINT '"+s.Point.Value+"'")
	}
	switch def := p.graph.Catalog().Relation(s.Table.Name); {
	case def == nil:
		reject(fault.QueryRelation, "it does not exist")
	case def.DefKind() == ident.KindView:
		p.fail(s.Table.Span, fault.WriteTarget, "`"+name+"` is a view", "use RESTORE VIEW")
	case ast.AsWritableTable(def) == nil:
		reject(fault.WriteTarget, "its rows come from a source")
	case len(p.points) != 1:
		reject(fault.SQLUnsupported, "no restore points are kept here")
	}
	if p.err != nil {
		return
	}
	p.planWrite(restoreCommand, ast.Write{Interactive: s.Interactive, Table: s.Table}, func() {
		p.restored, p.columns = p.points[0], p.target.declared
		p.reads = append(p.reads, p.target.name())
		p.planUniques(p.target.all)
		marked := restorepoint.SensitiveSince(p.restored.Point.Graph(), p.graph.Catalog(), p.dialect.Postgres, p.restored.Name)
		if reason := p.target.differenceFrom(p.restored, marked); reason != "" {
			reject(fault.SQLType, reason)
			return
		}
		past := p.restored.Point.Graph().Catalog().Relation(p.restored.Name)
		if model.ShortensRetention(past.Head().Retention, p.target.definition.Retention) {
			p.fail(s.Table.Span, fault.WriteTarget,
				"TABLE "+name+" has a shorter retention than at that point, which would delete the restored rows again",
				"first run ALTER TABLE "+name+" SET RETENTION NONE, or restore a copy with AS")
		}
	})
}

// differenceFrom returns why the rows of a relation at a restore point do not fit the table, or "". The
// keys and constraints may differ, because the rows are checked against those of the table. marked is
// the result of restorepoint.SensitiveSince.
func (t *table) differenceFrom(r query.PointRelation, marked []ident.Name) string {
	past, _ := r.Point.Graph().Catalog().Relation(r.Name).(*ast.CreateTable)
	if past == nil {
		return "it was a view at that point"
	}
	fields := r.Point.Graph().StoredRelation(r.Name).Schema.Fields()[:len(past.DeclaredColumns())]
	for i, f := range fields {
		column := "the column `" + f.External() + "`"
		switch {
		case t.column(f.External()) < 0:
			return "it no longer has " + column
		case t.column(f.External()) != i:
			return column + " has another position now"
		case !t.fields[i].Type.Equal(f.Type) || !sameRefinement(t.definition.Columns[i], past.Columns[i]):
			return column + " has another type now"
		case (f.Sensitive || slices.Contains(marked, f.Name)) && !t.fields[i].Sensitive:
			return column + " is no longer SENSITIVE"
		}
	}
	if len(t.declared) > len(fields) {
		return "it has gained the column `" + t.fields[len(fields)].External() + "`"
	}
	return ""
}

// sameRefinement reports whether two columns of one stored type allow the same values, as VARCHAR(5) and
// JSON do not.
func sameRefinement(a, b ast.TableColumn) bool {
	sameNames := slices.Equal(a.TypeNames, b.TypeNames) || !refinesType(a.TypeNames) && !refinesType(b.TypeNames)
	return sameNames && a.Spelling == b.Spelling && a.Zoned == b.Zoned
}

// restore evaluates RESTORE TABLE.
func (x *execution) restore() error {
	sortMemory := memaccount.FromContext(x.ctx).Open()
	defer sortMemory.Close()
	sortBytes := x.file.memoryBytes() / 2
	if !sortMemory.TryReserveSpare(int64(sortBytes)) {
		sortBytes /= 8
		if err := sortMemory.Reserve(x.ctx, int64(sortBytes)); err != nil {
			return err
		}
	}
	d := newTableDiff(x.table, x.file, sortBytes)
	defer d.sorter.Reset()

	// The point may know the fields by other names, so they are matched by position.
	past := x.restored.Point.Graph().StoredRelation(x.restored.Name).Schema
	scan := query.Scan{Relation: x.restored.Name}
	for _, column := range x.table.declared {
		scan.Fields = append(scan.Fields, past.Field(column).Name)
	}
	rows, err := x.restored.Point.Scan(x.ctx, scan)
	if err != nil {
		return err
	}
	greatest := map[int]int64{}
	err = each(x.ctx, rows, func(columns []arrow.Array, n int) error {
		x.table.noteGreatestIdentities(greatest, columns)
		return d.add(restoredSide, columns, n)
	})
	if err != nil {
		return err
	}
	rows, err = x.snapshot.Scan(x.ctx, query.Scan{Relation: x.table.name(), Fields: x.table.fieldNames(x.table.all)})
	if err != nil {
		return err
	}
	err = each(x.ctx, rows, func(columns []arrow.Array, n int) error { return d.add(currentSide, columns, n) })
	if err != nil {
		return err
	}

	// The differences are kept apart from the changes of the transaction, but share its limits.
	grow := func() error {
		return x.file.grow(x.ctx, x.size()+d.puts.size()+d.deletions.size(), &d.puts.blockList, &d.deletions.blockList)
	}
	if err := d.compare(x.ctx, grow); err != nil {
		return err
	}
	d.sorter.Reset()
	sortMemory.Close()
	if err := each(x.ctx, d.deletions.reader(), x.delete); err != nil {
		return err
	}
	if err := each(x.ctx, d.puts.reader(), x.putRestored); err != nil {
		return err
	}
	x.overwritten += d.updated
	if err := x.checkDisplaced(); err != nil { // before the sequences change, which no rollback undoes
		return err
	}
	return x.restoreSequences(greatest)
}

// putRestored writes rows that have the declared columns, whether or not the table has their keys.
func (x *execution) putRestored(declared []arrow.Array, n int) error {
	t, op := x.table, writelog.Put
	columns := x.widen(declared, t.declared, n)
	if t.HiddenKey {
		op = writelog.PutNew
		columns[t.key[0]] = x.provisionalIDs(n)
	}
	if err := x.completeRows(columns); err != nil {
		return err
	}
	uniques, err := x.lookUpUniques(columns)
	keys, rows := newEncoder(pick(columns, t.key)), newEncoder(columns)
	for i := 0; i < n && err == nil; i++ {
		row := rows.row(i)
		x.record(op, keys.key(i), row)
		x.count(row)
		err = x.claimValues(uniques, i)
	}
	return cmp.Or(err, x.checkLimits())
}

// noteGreatestIdentities raises greatest, by column, to the values that some rows have in identity columns.
func (t *table) noteGreatestIdentities(greatest map[int]int64, declared []arrow.Array) {
	for column, values := range declared {
		for i := 0; i < values.Len() && t.definition.Columns[column].Identity != nil; i++ {
			var value int64
			switch values := values.(type) {
			case *array.Int16:
				value = int64(values.Value(i))
			case *array.Int32:
				value = int64(values.Value(i))
			case *array.Int64:
				value = values.Value(i)
			}
			if old, ok := greatest[column]; values.IsValid(i) && (!ok || value > old) {
				greatest[column] = value
			}
		}
	}
}

// restoreSequences advances each sequence that is behind its value at the point. If the point has no such
// value, the sequence continues after the greatest one in the restored rows.
func (x *execution) restoreSequences(greatest map[int]int64) error {
	for column, c := range x.table.definition.Columns {
		if c.Identity == nil {
			continue
		}
		wanted, known, err := x.restored.Point.NextValue(x.ctx, x.restored.Name, column)
		if err != nil {
			return err
		}
		if last, hasRows := greatest[column]; !known && hasRows {
			wanted, known = min(last, math.MaxInt64-c.Identity.Increment)+c.Identity.Increment, true
		}
		if !known {
			continue
		}

		// Other sessions may draw values meanwhile, so the sequence is advanced instead of set.
		q := Sequence{Log: x.log, Domain: x.domain, Table: x.table.definition, Column: column}
		change := q.unchanged()
		next, err := x.transaction.changeSequence(x.ctx, q, change)
		if err == nil && next < wanted {
			change.Advance = int64(min(uint64(wanted)-uint64(next), math.MaxInt64))
			_, err = x.transaction.changeSequence(x.ctx, q, change)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
