// SPDX-License-Identifier: Apache-2.0

package keep

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// storedRows describes what an existing operator can send: the rows of a core for which some conditions hold.
type storedRows struct {
	ast.Retained
	// index is its position in sqlapi.Keep.Operators.
	index      int
	core       id
	conditions []id
	// fallible has the operations in which a row can have failed before it was stored.
	fallible []id
	// hidesRows means that a PRIMARY KEY may hide rows that the new query needs.
	hidesRows bool
	// aggregates is set for an aggregator or window processor. It may also have groups that fail the conditions.
	aggregates bool
	scan       *plan.Scan
	// values reads the columns of scan. Its types are those of the release that has compiled the operator.
	values map[id]*plan.Expr
}

// describe returns the rows of one of sqlapi.Keep.Operators, or nil if they are unknown.
func (r *rewriter) describe(index int) *storedRows {
	var ignored fault.Diagnostics // an earlier query may read a column that is gone
	defer plan.Recover(&ignored)
	defer r.Pin()()
	rows := &storedRows{Retained: r.offer.Operators[index], index: index, values: map[id]*plan.Expr{}}
	tree, _ := parse.Statement(rows.Statement)
	view, ok := tree.(*ast.CreateView)
	operator := r.offer.Catalog.Find(rows.Operator.In(""))
	if !ok || operator == nil {
		return nil
	}
	old := newSpine(r.bind(view))
	fields := r.scanOperator(rows, operator)
	rows.aggregates = operator.DefKind() == ident.KindAggregator || operator.DefKind() == ident.KindWindow
	if rows.aggregates {
		ok = r.describeAggregation(rows, old, operator)
	} else {
		ok = r.describeResult(rows, old, view, fields)
	}
	if !ok {
		return nil
	}
	rows.Partial = r.remainingCalls(old, rows.Partial)
	return rows
}

// scanOperator sets rows.scan, and returns its fields.
func (r *rewriter) scanOperator(rows *storedRows, operator ast.Definition) []plan.Field {
	source := &plan.Source{Name: r.view.DefName(), Relay: ast.ProcessorOf(operator).Routes[0].To.Name}
	declared := sqlapi.RelayFields(r.offer.Catalog, source.Relay)
	if sqlapi.HasFeed(operator) {
		feed := sqlapi.FeedOf(r.offer.Catalog, operator)
		source.Relay, source.Readers, source.Weighted = feed.Relay, feed.Readers, feed.Weighted
		declared = feed.Columns
	} else if source.Relay == source.Name {
		source.Relay = operator.DefName() + ast.ChangesSuffix
	}
	rows.scan = &plan.Scan{Place: plan.Place{Span: r.Span()}, Source: source}
	fields := plan.FieldsOf(declared)
	for _, f := range fields {
		source.Fields = append(source.Fields, plan.SourceField{Field: f.Name, Stored: f.Type})
		rows.scan.Columns = append(rows.scan.Columns, r.NewColumn(f.SQLName(), f.Type))
	}
	return fields
}

// describeResult completes the rows of the last operator of a view.
func (r *rewriter) describeResult(rows *storedRows, old *spine, view *ast.CreateView, fields []plan.Field) bool {
	rows.fallible = r.numberFallible(old.nodes[0])

	// A PRIMARY KEY hides all but one row of each key. After a further condition, a hidden one could win.
	sameName := func(a, b ast.SQLName) bool { return a.Text == b.Text }
	if len(view.Key) > 0 && !slices.EqualFunc(view.Key, r.view.Key, sameName) {
		return false
	}
	rows.hidesRows = len(view.Key) > 0 && r.rows(r.formOf(old.nodes[0])) != r.rows(r.formOf(r.next.nodes[0]))

	f, layout, source := r.formOf(old.nodes[0]), cmp.Or(rows.Layout, &ast.Layout{}), rows.scan.Source
	rows.core, rows.conditions = f.core, f.conditions
	source.Detail, source.Lateness = "kept: its former result", layout.Lateness
	for i, field := range fields {
		at := slices.IndexFunc(old.query.Outputs, func(o plan.Output) bool { return o.Name == field.SQLName() })
		if at >= 0 {
			rows.values[f.values[old.query.Outputs[at].Column]] = plan.Read(rows.scan.Columns[i])
		}
		if t, ok := layout.Times[field.Name]; ok {
			source.Fields[i].Time = new(plan.EventTime(t))
		}
		source.Fields[i].ProcessingTime = slices.Contains(layout.ProcessingTimes, field.Name)
	}
	return true
}

// describeAggregation completes the rows of an operator that computes the last Aggregate of a query.
//
// It relies on what all releases have generated: the fields for keys and those for aggregates are each in the order
// of the query, and only the latter have their SQL recorded.
func (r *rewriter) describeAggregation(rows *storedRows, old *spine, operator ast.Definition) bool {
	at := old.lastAggregate()
	if at < 0 {
		return false
	}
	a := old.nodes[at].(*plan.Aggregate)
	isCumulate := func(node plan.Node) bool { // its last stage has other keys
		w, ok := node.(*plan.TimeWindow)
		return ok && w.Kind == plan.Cumulate
	}
	if a.Sets != nil || slices.ContainsFunc(old.nodes[at:], isCumulate) {
		return false
	}
	rows.fallible = r.numberFallible(a)
	r.formOf(old.nodes[0])
	f, source := r.formOf(a), rows.scan.Source
	rows.core = f.core
	for _, condition := range old.keyConditions(at) {
		rows.conditions = append(rows.conditions, r.knownValue(f.values, condition))
	}
	source.Detail = "kept: its groups"

	// A feed has all keys. Another relay has only those that were read, which are all in a join.
	needed := old.neededOf(at)
	keys := slices.DeleteFunc(slices.Clone(a.Keys), func(key plan.Definition) bool {
		return !source.Weighted && rows.AddedCalls == nil && !needed.Has(key.Column)
	})
	results := map[string][]*plan.Column{}
	for i, field := range source.Fields {
		column := rows.scan.Columns[i]
		if text := operator.Head().Generated.Expressions[field.Field]; text != "" {
			results[callText(text)] = append(results[callText(text)], column)
			continue
		}
		if len(keys) == 0 || len(results) > 0 && isCount(column) { // a session has counted the rows that pass WHERE
			return false
		}
		rows.values[f.values[keys[0].Column]] = plan.Read(column)
		source.Fields[i].Time = windowBound(a.Input, keys[0].Value)
		keys = keys[1:]
	}

	calls := map[string][]*plan.Call{}
	for i, call := range a.Calls {
		if needed.Has(call.Result) && (rows.AddedCalls == nil || slices.Contains(rows.AddedCalls, i)) {
			calls[callText(call.SQL)] = append(calls[callText(call.SQL)], call)
		}
	}
	found := false
	for text, alike := range calls {
		for i, value := range r.storedResults(alike, results[text]) {
			rows.values[f.values[alike[i].Result]] = value
			found = true
		}
	}
	return found && len(keys) == 0
}

// callText returns the SQL of an aggregate without what only some releases record.
var callText = strings.NewReplacer("(DISTINCT ", "(", "(*)", "()").Replace

// functionOf returns the function after which the field of an aggregate is named.
func functionOf(column *plan.Column) string {
	return column.Name[:max(strings.LastIndexByte(column.Name, '_'), 0)]
}

func isCount(column *plan.Column) bool { return functionOf(column) == "count" }

// storedResults returns the values of calls with the same callText, given the fields with that text. It returns nil
// unless they correspond exactly. The second of two stages has sums of counts, and the two sums of an average.
func (r *rewriter) storedResults(calls []*plan.Call, fields []*plan.Column) (values []*plan.Expr) {
	for _, call := range calls {
		if len(fields) == 0 {
			return nil
		}
		stored, value := functionOf(fields[0]), plan.Read(fields[0])
		fields = fields[1:]
		switch {
		case stored == call.Function, stored == "first" && call.Function == "any_value":
		case stored == "sum" && call.Function == "count":
			value = plan.Coalesce(value, plan.Integer(0))
		case stored == "sum" && call.Function == "avg" && len(fields) > 0:
			value = r.scalar.Operator("/", value, plan.Read(fields[0]))
			fields = fields[1:]
		default:
			return nil
		}
		values = append(values, value)
	}
	if len(fields) > 0 {
		return nil
	}
	return values
}

// windowBound returns how a key bounds the event time of its group, if it is a bound of a window, or nil.
func windowBound(input plan.Node, key *plan.Expr) *plan.EventTime {
	base, shift := key.Unshift()
	if base.Op != plan.OpColumn {
		return nil
	}
	bound := func(offset int64) *plan.EventTime { return &plan.EventTime{Offset: offset - shift, Window: 1} }
	for _, node := range plan.Nodes(input) {
		switch node := node.(type) {
		case *plan.TimeWindow:
			if base.Column == node.End {
				return bound(-1)
			}
			if base.Column == node.Start && node.End == nil {
				return bound(node.Size - 1)
			}
		case *plan.Scan:
			at := slices.Index(node.Columns, base.Column)
			if at >= 0 && node.Source.Fields[at].Time != nil && node.Source.Fields[at].Time.Window != 0 {
				return bound(node.Source.Fields[at].Time.Offset)
			}
		}
	}
	return nil
}
