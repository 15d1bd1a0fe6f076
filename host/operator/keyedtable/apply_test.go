// SPDX-License-Identifier: Apache-2.0

package keyedtable_test

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/operator/keyedtable"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

func TestLastChangeSent(t *testing.T) {
	first := event{descriptor.OpUpsert, 3, 1, 10, 10}
	for name, c := range map[string]struct {
		events     []event
		recordKeys string // one letter for each event, if any
		want       string
	}{
		"a repeated change does not replace a newer read": {
			events: []event{first, {descriptor.OpRead, 0, 1, 20, 20}, first},
			want:   "update|1|20|20",
		},
		"an omitted value is not taken from a stale row": {
			events: []event{first, {op: descriptor.OpBeginSnapshot}, {descriptor.OpPatch, 5, 1, 20, none}},
			want:   "insert|1|10|10",
		},
		"another snapshot repeats no row of a table that has had no change": {
			events: []event{
				{op: descriptor.OpBeginSnapshot}, {descriptor.OpRead, 0, 1, 10, 10}, {op: descriptor.OpEndSnapshot},
				{op: descriptor.OpBeginSnapshot}, {descriptor.OpRead, 0, 1, 10, 10}, {op: descriptor.OpEndSnapshot},
			},
			want: "insert|1|10|10",
		},
		"the first snapshot repeats no row of its backlog": {
			events: []event{{op: descriptor.OpBeginSnapshot}, first, {op: descriptor.OpBeginSnapshot}, {descriptor.OpRead, 0, 1, 10, 10}},
			want:   "insert|1|10|10",
		},
		"a tombstone deletes the last row with its record key": {
			events: []event{
				first, {descriptor.OpUpsert, 5, 2, 20, 20}, {descriptor.OpUpsert, 7, 1, 30, 30}, {op: descriptor.OpTombstone},
			},
			recordKeys: "aaba",
			want:       "delete|2|20|20",
		},
		"the tombstone after a delete spares another row with its record key": {
			events: []event{
				first, {descriptor.OpUpsert, 5, 2, 20, 20}, {op: descriptor.OpDelete, key: 1}, {op: descriptor.OpTombstone},
			},
			recordKeys: "aaaa",
			want:       "delete|1|10|10",
		},
		"a record key moves to a primary key that exists": {
			events:     []event{first, {descriptor.OpReplace, 5, 2, 20, 20}, {descriptor.OpReplace, 7, 2, 20, 20}},
			recordKeys: "aba",
			want:       "delete|1|10|10",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := nodetest.New(t, "CREATE SCHEMA unused (n I64);", 1)
			defer w.Close()
			statement, _ := parse.Statement(definition)
			compiled, errs := model.Check(nodetest.Domain, nil, []ast.Statement{statement},
				model.CompileSQL(sql.Compiler()))
			if len(errs) > 0 {
				t.Fatal(errs)
			}
			w.Graph = compiled.Graph
			plan := model.Find[model.ResultTable](w.Graph, "t"+ast.RowsSuffix)
			h := statefultest.New(t, w, &plan.Node, keyedtable.Spec(plan), 0)
			defer h.Close()
			writer := &origin.Writer{Stream: 7}
			for i, e := range c.events {
				row := e.row(writer, i)
				if c.recordKeys != "" {
					row.Values = strings.TrimSuffix(row.Values, nodetest.Null) + c.recordKeys[i:i+1]
				}
				h.Feed(0, row)
				h.Settle()
			}
			sent := h.Take("t")
			if len(sent) == 0 || sent[len(sent)-1].Values != c.want {
				t.Errorf("sent %v, want %s last", sent, c.want)
			}
		})
	}
}
