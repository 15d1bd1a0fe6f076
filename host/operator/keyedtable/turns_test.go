// SPDX-License-Identifier: Apache-2.0

package keyedtable_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/operator/keyedtable"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Files with gaps between their lines arrive one after another. Their floors rise in any order.
func TestLaterFileWins(t *testing.T) {
	for seed := range soak.Seeds(20, 2000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := nodetest.New(t, "CREATE SCHEMA unused (n I64);", 2)
			defer w.Close()
			statement, _ := parse.Statement(definition)
			compiled, errs := model.Check(nodetest.Domain, nil, []ast.Statement{statement}, model.CompileSQL(sql.Compiler()))
			if len(errs) > 0 {
				t.Fatal(errs)
			}
			w.Graph = compiled.Graph
			plan := model.Find[model.ResultTable](w.Graph, "t"+ast.RowsSuffix)
			s := &simulation{
				database: database{Rand: rand.New(rand.NewPCG(seed, 1)), rows: map[int]event{}}, t: t, plan: *plan,
				h:        statefultest.Vary(t, w, &plan.Node, keyedtable.Spec(plan), 2*seed),
				emitters: map[string]map[string]string{}, views: map[int]statefultest.Bag{},
			}
			defer s.h.Close()
			s.addReaders()

			files, lines := make([]origin.Writer, 6), make([]int, 6)
			raiseFloor := func(file int) {
				files[file].Raise(uint64(lines[file] + 1))
				s.h.Upstream.SetFloor(files[file].Stream, files[file].Floor())
				s.h.Settle()
			}
			for file := range files {
				files[file].Stream = origin.Stream(file + 1)
				raiseFloor(file) // its first lines may then be due while those of earlier files wait
				var rows []statefultest.Row
				for range 1 + s.IntN(20) {
					lines[file] += 1 + s.IntN(2)
					e := event{op: descriptor.OpUpsert, key: s.IntN(keys), small: file, large: lines[file]}
					s.rows[e.key] = e
					rows = append(rows, e.row(&files[file], lines[file]))
				}
				s.h.Feed(0, rows...)
				raiseFloor(s.IntN(file + 1))
				if s.IntN(3) == 0 {
					s.h.Restart(1)
				}
			}
			for _, file := range s.Perm(len(files)) {
				raiseFloor(file)
			}
			s.fold()
			s.requireRows()
		})
	}
}
