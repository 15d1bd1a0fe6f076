// SPDX-License-Identifier: Apache-2.0

package model

import (
	"math"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/losses"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Retention is the plan of a RETENTION clause. The result table that has it deletes its own rows; see
// package versioned.
type Retention struct {
	// Field is an index into the stored fields. It is a date or a timestamp, and one of ResultTable.Indexes
	// has it as its only field.
	Field  int
	Period temporal.Interval
}

// Deadline returns the domain time in nanoseconds at which a row expires. It is the first whole second
// at which `rowTime < now() - Period` holds, so a table deletes rows at most once a second. Beyond the
// range of the clock, it is math.MinInt64 or math.MaxInt64.
//
// The time of the row is a date and the nanoseconds since its midnight, because a DATE has a wider
// range than the clock.
func (r *Retention) Deadline(date temporal.Date, sinceMidnight int64) int64 {
	// A subtraction takes the months first, so its inverse adds them last.
	fixed := temporal.Interval{Days: r.Period.Days, Nanoseconds: r.Period.Nanoseconds}
	day, nanos := fixed.Shift(date, sinceMidnight)
	if day > math.MaxInt32 {
		return math.MaxInt64
	}
	if r.Period.Months != 0 {
		start := temporal.Date(day)
		day, _ = temporal.Interval{Months: r.Period.Months}.Shift(start, 0)
		if day > math.MaxInt32 {
			return math.MaxInt64
		}
		// January 31 plus a month is February 28, but that minus a month is only January 28.
		if temporal.Date(day).Time().Day() != start.Time().Day() {
			day, nanos = day+1, 0
		}
	}

	const second = int64(time.Second)
	at, ok := temporal.Join(day, nanos-nanos%second)
	switch {
	case !ok && day < 0:
		return math.MinInt64
	case !ok || at > math.MaxInt64-second:
		return math.MaxInt64
	default:
		return at + second
	}
}

// retentionPeriod returns the interval of a clause. ok is false unless that is valid and positive.
func retentionPeriod(r *ast.Retention) (period temporal.Interval, ok bool) {
	period, err := sqltime.ParseInterval([]byte(strings.TrimSpace(r.Amount+" "+r.Unit)), true)
	isNegative := period.Months < 0 || period.Days < 0 || period.Nanoseconds < 0
	return period, err == nil && !isNegative && period != temporal.Interval{}
}

// ShortensRetention reports whether next may delete a row that old would keep. Either may be nil.
func ShortensRetention(old, next *ast.Retention) bool {
	if old == nil || next == nil {
		return next != nil
	}
	if old.Column.Text != next.Column.Text {
		return true
	}
	before, _ := retentionPeriod(old)
	after, _ := retentionPeriod(next)

	// The months that only one period has count with their least favorable length.
	gained := temporal.Interval{Days: after.Days, Nanoseconds: after.Nanoseconds}
	lost := temporal.Interval{Days: before.Days, Nanoseconds: before.Nanoseconds}
	gained.Days += 28 * max(after.Months-before.Months, 0)
	lost.Days += 31 * max(before.Months-after.Months, 0)
	return gained.Compare(lost) < 0
}

func isDateOrTime(t types.Type) bool {
	return t.Scalar.Timestamp() || t.Scalar == types.Date
}

// planRetention sets plan.Retention, and adds its index. It must follow planIndexes.
//
// A changed view may keep its former result table as the input of the new one. That table expires its
// rows too, since it would otherwise grow forever. A pending table does not, because the statement that
// it belongs to may have another clause.
func planRetention(n *node, plan *ResultTable) {
	definitions := n.b.c.now
	owner := definitions.Find(ast.OwnerOf(n.e.def).In(definitions.Domain))
	if owner == nil || owner.Head().Retention == nil || ast.IsPending(n.e.def) || plan.Updating() {
		return
	}
	clause := owner.Head().Retention
	field := fieldOfColumn(definitions, owner.DefName(), clause.Column.Text)
	period, isValid := retentionPeriod(clause)
	if field == nil || !isValid {
		return
	}
	at, ok := plan.Rows.Values.Index(field.Name.Name)
	if !ok || !isDateOrTime(plan.Rows.Values.Field(at).Type) {
		return
	}
	plan.Retention = &Retention{Field: at, Period: period}
	plan.Indexes = append(plan.Indexes, StoredIndex{Fields: []int{at}})
	plan.Fingerprint = plan.Fingerprint.with(*plan.Retention)
}

// checkRetention checks the clause of a table or view, whose result table must be planned already.
func checkRetention(c *candidate, g *Graph, r *report, e *entry) {
	clause, name := e.def.Head().Retention, e.ref.Name
	if clause == nil || c.sql.failed[e.ref] || g.Relay(name) == nil { // its columns are not known
		return
	}
	reject := func(code fault.Code, reason, hint string) {
		r.at(fault.StageCheck, code, clause.Span, "this RETENTION is not possible, because "+reason, hint)
	}
	stored, field := g.StoredRelation(name), fieldOfColumn(c.now, name, clause.Column.Text)
	_, isValid := retentionPeriod(clause)
	switch {
	case stored == nil:
		reject(fault.QueryNotStored, object(e.ref)+" stores no rows",
			"set it on a MATERIALIZED VIEW, or on a table that is writable or has a PRIMARY KEY")
	case stored.Table.Updating():
		reject(fault.SQLUnsupported, object(e.ref)+" is an updating view, which always equals its query",
			"set it on the tables that the view reads, or add a condition such as WHERE ts > now() - INTERVAL '30' DAY")
	case field == nil:
		r.nameAt(fault.StageResolve, fault.UnknownColumn, clause.Column.Span,
			"there is no column `"+clause.Column.Text+"` in "+object(e.ref)+" for its RETENTION",
			"name another column, or remove the retention with SET RETENTION NONE")
	case !isDateOrTime(field.Type):
		reject(fault.SQLType, "the column `"+clause.Column.Text+"` is not a time",
			"name a column of type TIMESTAMP, TIMESTAMPTZ or DATE, or remove the retention with SET RETENTION NONE")
	case !isValid:
		reject(fault.SQLType, "its interval is not valid and positive", "write INTERVAL '30' DAY, for example")
	}
}

// recordExpiry sets ast.Compiled.Expired in the outcome of a view. old is its former definition, or nil.
func recordExpiry(old ast.Definition, view *ast.CreateView, out *generations.Outcome) {
	if out.Compiled == nil {
		return
	}
	before, next := astutil.CompiledOf(old), out.Compiled
	keepsRows := next.Generation == before.Generation || next.FirstGeneration != 0
	next.Expired = view.Retention != nil || next.Expired || before.Expired && keepsRows
}

// retentionLosses returns an item for each changed table or view whose retention is set or shortened.
func retentionLosses(c *candidate, puts []Put) (list losses.List) {
	for _, put := range puts {
		old := c.base.Find(put.Ref)
		if old == nil || !ShortensRetention(formerRetention(old, put.Definition), put.Definition.Head().Retention) {
			continue
		}
		item := losses.Item{
			Object: put.Ref, Successor: put.Ref, State: losses.OldRows, Recovery: losses.Lost,
			Cause: "its retention is shortened", Obstacle: "expired rows are deleted",
		}
		if old.Head().Retention == nil {
			item.Cause = "it gets a retention"
		}
		if committed := c.committed.FindStored(put.Ref.Kind, old.Head().StoredAs()); committed != nil {
			item.Object = c.committed.Ref(committed)
		}
		list = append(list, item)
	}
	return list
}

// warnOfLongerRetentions warns where ending or lengthening a retention may surprise: a statement has
// ended it without naming it, or a table does not get the expired rows back from its source.
func warnOfLongerRetentions(c *candidate, puts []Put) {
	for _, put := range puts {
		old, next := c.base.Find(put.Ref), put.Definition
		if old == nil || !ShortensRetention(next.Head().Retention, old.Head().Retention) {
			continue
		}
		change := c.touched[put.Ref]
		span := nameSpan(c.changes[change])
		warn := func(warning fault.Diagnostic) { c.warnings = append(c.warnings, finding{change, put.Ref, warning}) }

		_, isAlter := c.changes[change].(*ast.Alter)
		if next.Head().Retention == nil && !isAlter {
			warn(RetentionEnded(put.Ref.Kind, put.Ref.Name, span))
		}
		table, _ := next.(*ast.CreateTable)
		if table == nil || table.Writable || c.allStarts() == 0 || c.sql.outcomes[put.Ref].StartsAgain() {
			continue
		}
		hint := "a row comes back with its next change in the source"
		if sqlparts.TakesSnapshot(table) || sqlparts.CanRewind(c.now, table) {
			hint = "if its source still has them, RESET INGESTOR " + string(put.Ref.Name) + " reads them again"
		}
		message := object(put.Ref) + " still lacks the rows that its former retention has deleted"
		warn(fault.At(fault.StagePlan, fault.SQLHistory, span, message, hint))
	}
}

// RetentionEnded returns the warning for a new definition that omits the retention of a table or view.
func RetentionEnded(kind ident.Kind, name ident.Name, span fault.Span) fault.Diagnostic {
	return fault.At(fault.StagePlan, fault.SQLUnbounded, span,
		object(ident.Ref{Kind: kind, Name: name})+" no longer has a retention, because its new definition has none",
		"to keep the retention, add the clause RETENTION to the definition")
}
