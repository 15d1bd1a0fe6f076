// SPDX-License-Identifier: Apache-2.0

package casetest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/internal/casefile"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// tableFeed converts the plain rows of one step: JSON objects with the columns of a table.
type tableFeed struct {
	step  *step
	table *ast.CreateTable
	// plan is the ingestor, which the tables of a replication slot share. number is descriptor.ChangeTable, or 0.
	plan   *model.Ingestor
	number int
	// columns has the Name of each column that is read from the source, and its Member in a payload.
	columns []descriptor.CapturedColumn
}

// newTableFeed returns the feed of a step whose object is a table.
func newTableFeed(g *model.Graph, s *step) *tableFeed {
	t := &tableFeed{step: s, table: g.Catalog().Find(s.object).(*ast.CreateTable), plan: g.Ingestor(s.object.Name)}
	for _, plan := range model.Plans[model.Ingestor](g) {
		var captured []descriptor.CapturedTable
		_ = json.Unmarshal([]byte(plan.Source.Options[descriptor.TablesOption]), &captured) // most have none
		for i, route := range plan.Routes {
			if i < len(captured) && route.Relay.Ref.Name == s.object.Name+ast.ChangesSuffix {
				t.plan, t.number, t.columns = plan, i+1, captured[i].Columns
				return t
			}
		}
	}
	for _, f := range t.plan.Codec.Schema.Fields() {
		t.columns = append(t.columns, descriptor.CapturedColumn{Name: f.External(), Member: f.External()})
	}
	return t
}

// member returns the name of a column in a payload, or "". The exact spelling wins.
func (t *tableFeed) member(column string) (member string) {
	for _, c := range t.columns {
		if c.Name == column || member == "" && strings.EqualFold(c.Name, column) {
			member = c.Member
		}
	}
	return member
}

func (t *tableFeed) isKeyed() bool { return len(t.table.Key) > 0 }

// onlyPlain reports whether the step has no payloads. t may be nil.
func (t *tableFeed) onlyPlain() bool {
	return t != nil && (t.step.Verb == casefile.Delete || t.step.Kind == casefile.Rows)
}

// parseObject returns the members of a row, or nil if it is raw or no JSON object.
func parseObject(row casefile.Row) (members map[string]json.RawMessage) {
	if row.Raw || json.Unmarshal([]byte(row.Text), &members) != nil {
		return nil
	}
	return members
}

func isDelete(members map[string]json.RawMessage) bool {
	return string(members[string(ast.OpField)]) == quote(model.OpDelete)
}

// isPlain reports whether a row bypasses the format. Unless the step asks for that, a row does so only if
// it cannot be a payload. t may be nil.
func (t *tableFeed) isPlain(row casefile.Row) bool {
	if t == nil || t.onlyPlain() {
		return t != nil
	}
	members, c := parseObject(row), t.plan.Codec
	hasColumn, isEvent := false, false
	for name := range members {
		if t.member(name) != "" {
			hasColumn = true
		} else if slices.Contains([]string{"op", "before", "after", "payload"}, name) || strings.HasPrefix(name, "__") {
			isEvent = true
		}
	}
	switch {
	case members == nil:
		return false
	case t.number > 0:
		return members[descriptor.ChangeOp] == nil
	case t.table.Decode.Format == ast.InlineDebezium:
		return hasColumn && !isEvent
	case c.Payloads.Name == "csv":
		return hasColumn
	}
	return !isText(c) && c.NewEncoder == nil
}

// checkPayload warns of a payload that looks like a delete. t may be nil.
func (t *tableFeed) checkPayload(row casefile.Row) {
	if t != nil && t.isKeyed() && isDelete(parseObject(row)) {
		t.warn("the format of %s ignores %s; to delete a row, write `delete %[1]s`", t.step.Name, ast.OpField)
	}
}

// withoutPrefixes converts a change as release 0.4 has spelled it, which put the number and the name of its table
// before each column if several tables shared a slot. t may be nil.
func (t *tableFeed) withoutPrefixes(payload []byte) []byte {
	if t == nil || t.plan.Tables == nil {
		return payload
	}
	for i, route := range t.plan.Routes {
		table := strings.TrimSuffix(string(route.Relay.Ref.Name), ast.ChangesSuffix)
		for _, f := range t.plan.Tables[i].Schema.Fields() {
			former := fmt.Appendf(nil, `"t%d_%.40s_%s"`, i+1, table, f.Name)
			payload = bytes.ReplaceAll(payload, former, []byte(quote(string(f.Name))))
		}
	}
	return payload
}

func (t *tableFeed) warn(format string, args ...any) {
	warning := fmt.Sprintf("line %d: ", t.step.Line) + fmt.Sprintf(format, args...)
	if len(t.step.warnings) < maxLogLines && !slices.Contains(t.step.warnings, warning) {
		t.step.warnings = append(t.step.warnings, warning)
	}
}

// convert returns the input for a plain row.
func (t *tableFeed) convert(row casefile.Row) (input, error) {
	members := parseObject(row)
	if members == nil {
		return input{}, casefile.Errorf(row.Line, `the row is not a JSON object of columns, such as {"id":1}`)
	}
	values := map[string]json.RawMessage{}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if member := t.member(name); member != "" {
			values[member] = members[name]
		} else if ident.Name(name) != ast.OpField {
			t.warn("%s reads no column %.40q from its source", t.step.Name, name)
		}
	}
	op := descriptor.OpUpsert
	if t.step.Verb == casefile.Delete || isDelete(members) && t.member(string(ast.OpField)) == "" {
		op = descriptor.OpDelete
		if err := t.keepKey(values); err != nil {
			return input{}, casefile.Errorf(row.Line, "%v", err)
		}
	}
	var parts []string
	if t.number > 0 { // the ingestor looks for it at the start of a payload that fails
		parts = append(parts, fmt.Sprintf("%q:%d", descriptor.ChangeTable, t.number))
	}
	if t.isKeyed() {
		parts = append(parts, fmt.Sprintf("%q:%d", descriptor.ChangeOp, op))
	}
	for _, member := range slices.Sorted(maps.Keys(values)) {
		parts = append(parts, quote(member)+":"+string(values[member]))
	}
	payload := "{" + strings.Join(parts, ",") + "}"
	return input{line: row.Line, text: row.Text, payload: []byte(payload), layout: []byte(plainLayout)}, nil
}

// keepKey validates the values of a delete, and removes those that it does not need.
func (t *tableFeed) keepKey(values map[string]json.RawMessage) error {
	if !t.isKeyed() {
		return fmt.Errorf("%s has no PRIMARY KEY, so its rows cannot be deleted", t.step.Name)
	}
	var key []string
	for _, column := range t.table.Key {
		switch member := t.member(column.Text); {
		case member == "" && t.hasTombstones():
			return fmt.Errorf("the key of %s is computed, so only a tombstone deletes a row; "+
				"write `delete %[1]s with {\"key\":\"...\"}` without rows", t.step.Name)
		case member == "": // it is computed from other values
			return nil
		case values[member] == nil:
			return fmt.Errorf("a delete needs the key column %s", column.Text)
		default:
			key = append(key, member)
		}
	}
	maps.DeleteFunc(values, func(member string, _ json.RawMessage) bool { return !slices.Contains(key, member) })
	return nil
}

func (t *tableFeed) hasTombstones() bool {
	return t.plan.Source.Options[descriptor.UpsertsOption] != ""
}

// tombstone returns the input of a delete step without rows.
func (t *tableFeed) tombstone(metadata map[string]json.RawMessage) ([]input, error) {
	if !t.hasTombstones() || metadata["key"] == nil {
		return nil, casefile.Errorf(t.step.Line, "delete has no keys; write them below it, "+
			`or for a Kafka table with a key send a tombstone with {"key":"..."}`)
	}
	return []input{{line: t.step.Line, payload: []byte(descriptor.Tombstone)}}, nil
}
