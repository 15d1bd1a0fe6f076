// SPDX-License-Identifier: Apache-2.0

package keyedtable_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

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

// deleteCounter notes how many rows each step has deleted.
type deleteCounter struct {
	sequencer
	deleted *[]int64
}

func (c deleteCounter) Rows(s *stateful.Step, in *stateful.Input) {
	before := s.Held
	c.sequencer.Rows(s, in)
	if s.Held < before {
		*c.deleted = append(*c.deleted, before-s.Held)
	}
}

// A small batch of deletes can stand for more rows than fit in memory.
func TestDeletesOfLargeRowsTakeSeveralSteps(t *testing.T) {
	w := nodetest.New(t, "CREATE SCHEMA unused (n I64);", 1)
	defer w.Close()
	statement, _ := parse.Statement("CREATE TABLE t (k BIGINT PRIMARY KEY, body VARCHAR) FROM FILE 'in' DECODE JSON")
	compiled, errs := model.Check(nodetest.Domain, nil, []ast.Statement{statement}, model.CompileSQL(sql.Compiler()))
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	w.Graph = compiled.Graph
	plan := model.Find[model.ResultTable](w.Graph, "t"+ast.RowsSuffix)
	var deleted []int64
	spec := keyedtable.Spec(plan)
	newMachine := spec.New
	spec.New = func() stateful.Machine { return deleteCounter{newMachine().(sequencer), &deleted} }
	h := statefultest.New(t, w, &plan.Node, spec, 0)
	defer h.Close()

	writer, number := &origin.Writer{Stream: 7}, 0
	change := func(op int, body string) {
		var rows []statefultest.Row
		for key := range 10 {
			values := []string{fmt.Sprint(key), body, fmt.Sprint(op), nodetest.Null, nodetest.Null, nodetest.Null}
			rows = append(rows, statefultest.Row{Values: strings.Join(values, "|"), Writer: writer, Sequence: uint64(number)})
			number++
		}
		h.Feed(0, rows...)
		h.Settle()
	}
	change(descriptor.OpUpsert, strings.Repeat("x", 1<<20))
	change(descriptor.OpDelete, nodetest.Null)
	var total int64
	for _, rows := range deleted {
		total += rows
	}
	if total != 10 || slices.Max(deleted) > 2 {
		t.Errorf("the steps have deleted %v rows", deleted)
	}
}
