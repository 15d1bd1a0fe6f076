// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"encoding/binary"
	"math/bits"
	"strconv"
	"testing"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestUpdateReachesAffectedReadersOnce(t *testing.T) {
	// The reader with the serial i+1 uses only column i.
	const columns = 7
	plan := &model.ViewFeed{UsedColumns: map[int][]int{}}
	for i := range columns {
		plan.Columns = append(plan.Columns, types.Field{Name: ident.Name("c" + strconv.Itoa(i)), Type: types.Of(types.I8)})
		plan.Readers = append(plan.Readers, model.FeedReader{Serial: i + 1})
		plan.UsedColumns[i+1] = []int{i}
	}
	filter := newUpdateFilter(plan)
	for changed := range uint(1 << columns) {
		old, next := make([]byte, 1+columns), make([]byte, 1+columns)
		for i := range columns {
			next[1+i] = byte(changed >> i & 1)
		}
		addresses, err := filter.recipients(old, next)
		require.NoError(t, err)
		for serial := int64(1); serial <= columns; serial++ {
			var got byte
			for _, address := range addresses {
				if value := int64(binary.LittleEndian.Uint64(address[1:])); value >= serial || value == -serial {
					got++
				}
			}
			mayBeNeedless := bits.OnesCount(changed) > maxUpdateAddresses
			if got != next[serial] && (got != 1 || !mayBeNeedless) {
				t.Errorf("reader %d gets an update of the columns %07b %d times", serial, changed, got)
			}
		}
	}
}

func TestUpdateOfUnusedColumnIsNotSent(t *testing.T) {
	w := nodetest.New(t, "CREATE SCHEMA s (n I64)", 1)
	defer w.Close()
	const letters = "ON MESSAGE ERROR SEND TO letters "
	for view, sent := range map[string]bool{
		"AS SELECT x.k FROM t x JOIN t y ON x.a = y.k WHERE y.a > 0": false,
		"AS SELECT count(*) AS n FROM t":                             false,
		"AS SELECT x.k FROM t x JOIN t y ON x.a = y.b":               true,
		"AS SELECT k FROM t WHERE b IS NOT NULL":                     true,
		"AS SELECT sum(a * 2) AS may_overflow FROM t":                false,
		letters + "AS SELECT k FROM t WHERE a > 0":                   false,
		letters + "AS SELECT k, a * 2 AS may_overflow FROM t":        true,
		letters + "AS SELECT k, -a AS may_overflow FROM t":           true,
		letters + "AS SELECT k, abs(a) AS may_overflow FROM t":       true,
		letters + "AS SELECT k, a::TINYINT AS may_overflow FROM t":   true,
	} {
		script := "CREATE TABLE t (k BIGINT PRIMARY KEY, a BIGINT, b BIGINT); CREATE VIEW v " + view + ";"
		change, errs := model.Check("test", nil, nspltest.Parse[ast.Statement](t, script), model.CompileSQL(sql.Compiler()))
		require.Equal(t, len(errs), 0)
		state, err := keyed.Load(keyed.Config{Layouts: make([]keyed.Layout, tableFeed+1)})
		require.NoError(t, err)
		s := &stateful.Step{State: state, Bench: w.Benches[0]}
		f := New(&model.Find[model.ResultTable](change.Graph, "t"+ast.RowsSuffix).Relational, 3)

		// A row is inserted, and then its column b changes.
		row := func(b uint64) Row { return Row{Head: binary.LittleEndian.AppendUint64(make([]byte, 17), b), Copies: 1} }
		f.Replace(s, state.Open(nil), nil, Row{}, row(1))
		f.Replace(s, state.Open(nil), nil, row(1), row(2))
		f.Flush(s)
		require.NoError(t, s.Err)
		if rows := s.Results[0].Rows; rows > 1 != sent {
			t.Errorf("%s gets %d rows", view, rows)
		}
		for _, column := range s.Results[0].Columns[expr.RecordInput] {
			column.Release()
		}
	}
}

func TestReaderWithoutColumnListGetsEveryUpdate(t *testing.T) {
	filter := newUpdateFilter(&model.ViewFeed{
		Columns:     []types.Field{{Name: "c", Type: types.Of(types.I8)}},
		Readers:     []model.FeedReader{{Serial: 1}, {Serial: 2}},
		UsedColumns: map[int][]int{1: nil},
	})
	addresses, err := filter.recipients([]byte{0, 1}, []byte{0, 2})
	require.NoError(t, err)
	require.Equal(t, len(addresses), 1)
	require.Equal(t, string(addresses[0]), string(encodeAddress(-2)))
}
