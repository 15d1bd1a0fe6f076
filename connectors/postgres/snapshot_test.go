// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"bytes"
	"math"
	"testing"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/connectors/postgres/pgoutput"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

func TestVisibilityAcrossWraparound(t *testing.T) {
	v := parseVisibility([]byte("4294967290:4294967301:4294967290,4294967299"))
	for xid, want := range map[uint32]bool{4294967289: true, 4294967290: false, 3: false, 4: true, 5: false, 9: false} {
		if v.sees(xid) != want {
			t.Errorf("transaction %d: want %t", xid, want)
		}
	}
}

// tuple returns fields from their texts, in which "-" is an unchanged value.
func tuple(texts ...string) (fields []capture.Field) {
	for _, text := range texts {
		fields = append(fields, capture.Field{Kind: capture.Text, Text: []byte(text)})
		if text == "-" {
			fields[len(fields)-1].Kind = capture.Unchanged
		}
	}
	return fields
}

func TestChunkFollowsTheChangesThatItDidNotSee(t *testing.T) {
	definition := pgoutput.NewTable(1, "s", "t")
	table := &trackedSource{plan: &tablePlan{sourceTable: sourceTable{OID: 1}, keyPlan: keyPlan{keyNames: []string{"k"}}}}
	table.Snapshot, table.plan.definition = true, definition
	for _, name := range []string{"k", "n", "big"} {
		definition.AddColumn(name, oidInt4)
		table.Columns = append(table.Columns, descriptor.CapturedColumn{Name: name, Field: name, Member: name, Key: name == "k"})
	}
	definition.Columns[0].Key = true
	c := &snapshotChunk{table: table, definition: definition, key: []int{0}, visibility: visibility{next: 8}, horizon: 21}
	c.Page = new(capture.Page)
	for _, key := range []string{"1", "2", "3", "4"} {
		c.Add(asBytes([]string{key, "0", "99"}))
	}
	c.cursor.Ended = true
	in := &stream{maxPayload: 1000}
	in.snapshots = &snapshots{
		stream: in, keyed: true, tables: []*trackedSource{table}, targets: map[uint32]*relationTargets{}, waiting: []*snapshotChunk{c},
	}
	commit := func(xid uint32, lsn uint64, changes ...pgoutput.Change) {
		in.Begin(pgoutput.Transaction{LSN: lsn, XID: xid})
		for _, change := range changes {
			change.Table = definition
			in.Change(&change)
		}
		in.Commit(lsn + 1)
		if err := in.snapshots.step(); err != nil {
			t.Fatal(err)
		}
	}
	commit(7, 10, pgoutput.Change{Op: "delete", Old: tuple("1", "", "")}, pgoutput.Change{Op: "insert", Row: tuple("1", "0", "99")})
	commit(8, 20,
		pgoutput.Change{Op: "update", Row: tuple("2", "5", "-")},
		pgoutput.Change{Op: "update", Old: tuple("3", "", ""), Row: tuple("0", "0", "-")},
		pgoutput.Change{Op: "delete", Old: tuple("4", "", "")})

	// The moved row is yet to be read, so the snapshot does not end, and the position stays before the move.
	const want = `"k":4}{"_table":1,"_change":3,"k":1,"n":0,"big":99}{"_table":1,"_change":3,"k":2,"n":5,"big":99}`
	if !bytes.HasSuffix(in.chunk.Text, []byte(want)) || in.chunk.Last().Position != positionAt(20, 1, 3) {
		t.Errorf("got %s at %v", in.chunk.Text, in.chunk.Last().Position)
	}
}

func TestLargestStateFitsAPartition(t *testing.T) {
	const most = math.MaxUint64
	cursor := capture.Cursor{After: make([]byte, capture.MaxStoredKey), Limit: capture.MaxPageRows, Rows: most}
	use := columnUse{[4]uint64{most, most, most, most}, 1600}
	table := tableState{ID: most, Signature: most, Parts: most, LastPart: math.MaxUint32, Seek: most, Cursor: cursor}
	chunk := table
	chunk.Digest, chunk.ChunkRows = most, most
	table.Columns, table.Key, table.Declared = use, math.MaxUint32, math.MaxUint32
	if size := max(len(table.encode()), len(chunk.encode())); size > sdk.MaxPartitionBytes-len("the snapshot") {
		t.Errorf("it has %d bytes", size)
	}
}

func TestInexactValuesAreReported(t *testing.T) {
	money := descriptor.CapturedColumn{Name: "v", Form: descriptor.FormNumber, Scale: new(2), Required: true}
	date := descriptor.CapturedColumn{Form: descriptor.FormTime, Required: true}
	for _, c := range []struct {
		column       descriptor.CapturedColumn
		text         string
		fails, warns bool
	}{
		{money, "123.4500", false, false}, {money, "{1.25,NULL,300}", false, false}, {money, "1.239", false, true},
		{money, "NaN", true, false}, {date, "2026-01-02", false, false}, {date, "9999-12-31", true, false},
		{date, "-infinity", true, false}, {date, "2000-01-01 BC", true, false},
		{descriptor.CapturedColumn{Form: descriptor.FormTime}, "9999-12-31", false, false},
	} {
		var s snapshots
		layout := &tupleLayout{table: new(trackedSource), columns: []capture.Column{{CapturedColumn: &c.column}}}
		problem := s.checkValues(layout, descriptor.OpRead, tuple(c.text))
		if (problem != "") != c.fails || (s.warnings != nil) != c.warns {
			t.Errorf("%s: got %q and %d warnings", c.text, problem, len(s.warnings))
		}
	}
	precision, scale := sourceColumn{BaseType: 1700, TypeModifier: 655368}.numericLimits()
	if precision != 10 || scale != 4 {
		t.Errorf("numeric(10,4) is read as (%d,%d)", precision, scale)
	}
}

// A source can be reopened before its first checkpoint, and must still recognize a renamed column.
func TestColumnsAreStoredBeforeTheFirstRow(t *testing.T) {
	plan := &tablePlan{signature: 1}
	plan.use.add(2)
	table := &trackedSource{plan: plan}
	table.Snapshot = true
	in := &stream{maxPayload: 1000}
	s := &snapshots{stream: in, keyed: true, tables: []*trackedSource{table}}
	s.restore(nil, nil)
	table.partition = 2
	s.adopt(table, plan)
	s.restore(in.chunk.Entries[0].Notice.Announced, nil)

	renamed := &tablePlan{sourceTable: sourceTable{Columns: []sourceColumn{{Number: 2}}}, use: columnUse{Missing: 1}}
	if renamed.checkRenames(table) == "" {
		t.Error("the renamed column counts as dropped")
	}
}
