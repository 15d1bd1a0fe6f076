// SPDX-License-Identifier: Apache-2.0

package keyedtable_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/codec/changecodec"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/operator/keyedtable"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// lossDetector notes whether a machine has reported a loss or rejected a change.
type lossDetector struct {
	sequencer
	lost *bool
}

func (d lossDetector) Finish(s *stateful.Step) {
	d.sequencer.Finish(s)
	*d.lost = *d.lost || len(s.Losses) > 0
	for _, result := range s.Results {
		*d.lost = *d.lost || len(result.Failures) > 0
	}
}

// Each case sends one change for a key that the table lacks, as after its row has expired.
func TestChangeOfExpiredRow(t *testing.T) {
	const expired, recent = "2001-01-01T00:00:00Z", "2030-01-01T00:00:00Z"
	debeziumOmits := fmt.Sprintf("body;%c1;a1", changecodec.OtherEvent)
	for _, test := range []struct {
		name, format  string
		op            int
		time, omitted string
		sent          int
		lost          bool
	}{
		{"a snapshot skips an expired row", "JSON", descriptor.OpRead, expired, nodetest.Null, 0, false},
		{"a snapshot keeps a recent row", "JSON", descriptor.OpRead, recent, nodetest.Null, 1, false},
		{"an expired row needs no omitted value", "JSON", descriptor.OpUpsert, expired, "body", 0, false},
		{"a recent row needs it", "JSON", descriptor.OpUpsert, recent, "body", 0, true},
		{"an expired event needs no omitted value", "DEBEZIUM", descriptor.OpUpsert, expired, debeziumOmits, 0, false},
		{"a recent event needs it", "DEBEZIUM", descriptor.OpUpsert, recent, debeziumOmits, 1, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := nodetest.New(t, "CREATE SCHEMA unused (n I64);", 1)
			defer w.Close()
			statement, _ := parse.Statement("CREATE TABLE t (k BIGINT PRIMARY KEY, ts TIMESTAMP, body VARCHAR) " +
				"RETENTION INTERVAL '1' DAY ON ts FROM FILE 'in' DECODE " + test.format)
			compiled, errs := model.Check(nodetest.Domain, nil, []ast.Statement{statement}, model.CompileSQL(sql.Compiler()))
			if len(errs) > 0 {
				t.Fatal(errs)
			}
			w.Graph = compiled.Graph
			plan := model.Find[model.ResultTable](w.Graph, "t"+ast.RowsSuffix)
			lost := false
			spec := keyedtable.Spec(plan)
			newMachine := spec.New
			spec.New = func() stateful.Machine { return lossDetector{newMachine().(sequencer), &lost} }
			h := statefultest.New(t, w, &plan.Node, spec, 0)
			defer h.Close()
			h.SetNow(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())

			values := []string{"1", test.time, nodetest.Null, fmt.Sprint(test.op), "3", test.omitted, nodetest.Null}
			h.Feed(0, statefultest.Row{Values: strings.Join(values, "|"), Writer: &origin.Writer{Stream: 7}})
			h.Settle()
			sent := len(h.Take("t"))
			if sent != test.sent || lost != test.lost {
				t.Errorf("sent %d changes and lost=%v, want %d and %v", sent, lost, test.sent, test.lost)
			}
		})
	}
}
