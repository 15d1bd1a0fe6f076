// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/codec/arrowcodec"
)

var testSchema = arrow.NewSchema([]arrow.Field{
	{Name: "text", Type: arrow.BinaryTypes.String},
	{Name: "pair", Type: arrow.FixedSizeListOfNonNullable(2, arrow.PrimitiveTypes.Uint8), Nullable: true},
}, nil)

// testFile returns 100 rows in row groups of 40. Rows 10 to 13 and 70 are invalid.
func testFile(t testing.TB) []byte {
	schema := arrow.NewSchema([]arrow.Field{
		{Name: "text", Type: arrow.BinaryTypes.String, Nullable: true},
		{Name: "pair", Type: arrow.ListOf(arrow.PrimitiveTypes.Int64), Nullable: true},
	}, nil)
	rows := slices.Repeat([]string{`{"text":"abc","pair":[1,2]}`, `{"text":""}`}, 50)
	copy(rows[10:], []string{`{}`, `{"text":"","pair":[1]}`, `{"text":"","pair":[1,null]}`, `{"text":"","pair":[1,-1]}`})
	rows[50], rows[70] = `{"text":"`+strings.Repeat("x", 1600)+`"}`, `{"text":"`+strings.Repeat("x", 3000)+`"}`
	record, _, err := array.RecordFromJSON(memory.DefaultAllocator, schema, strings.NewReader("["+strings.Join(rows, ",")+"]"))
	var file bytes.Buffer
	if err == nil {
		err = pqarrow.WriteTable(array.NewTableFromRecords(schema, []arrow.RecordBatch{record}), &file, 40, nil,
			pqarrow.DefaultWriterProps())
	}
	if err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// memoryStore has one file, whose reads fail before an offset.
type memoryStore struct {
	store
	data   []byte
	broken int64
}

var errBroken = errors.New("broken")

func (m memoryStore) open(context.Context, object) (content, error) { return m, nil }
func (m memoryStore) Close() error                                  { return nil }
func (m memoryStore) readAhead() int64                              { return 0 }

func (m memoryStore) ReadAt(p []byte, offset int64) (int, error) {
	if offset < m.broken {
		return 0, errBroken
	}
	return bytes.NewReader(m.data).ReadAt(p, offset)
}

// cutFrom returns the pieces from a row on, and checks that the node would accept each.
func cutFrom(t testing.TB, m memoryStore, row int64) (positions []position, faults map[int64]string, _ error) {
	c, err := newCutter(t.Context(), m, &partition{object{size: int64(len(m.data))}, 1},
		arrowcodec.Layout{Schema: testSchema}, limits{16, 2000})
	reader, _ := arrowipc.NewReader(testSchema, arrowipc.Limits{})
	for faults = map[int64]string{}; err == nil && len(positions) < 1000; {
		var pieces []piece
		pieces, err = c.cut(row, false)
		for _, p := range pieces {
			if p.First != row {
				t.Fatalf("%+v follows row %d", p.position, row)
			} else if positions, row = append(positions, p.position), p.end(); p.message == nil {
				faults[p.First] = p.fault
			} else if _, err := reader.Decode(memory.NewBufferBytes(*p.message)); err != nil {
				t.Fatalf("%+v: %v", p.position, err)
			}
		}
	}
	return positions, faults, err
}

func TestPiecesDoNotDependOnTheStart(t *testing.T) {
	m := memoryStore{data: testFile(t)}
	all, faults, err := cutFrom(t, m, 0)
	if last := all[len(all)-1]; err != io.EOF || !last.Last || last.Group != 2 || last.Row != 20 || len(faults) != 5 {
		t.Fatal(all, faults, err)
	}
	for row, want := range map[int64]string{
		10: "is null", 11: "another length", 12: "element that is null", 13: "element that is out of range", 70: "limit is 2000",
	} {
		if !strings.Contains(faults[row], want) {
			t.Errorf("row %d: got %q, want %q", row, faults[row], want)
		}
	}
	for i, p := range all {
		if rest, _, _ := cutFrom(t, m, p.First); !slices.Equal(rest, all[i:]) {
			t.Errorf("from row %d: got %v, want %v", p.First, rest, all[i:])
		}
	}
	if rest, _, err := cutFrom(t, m, 3); err != io.EOF || !slices.Equal(rest[1:], all[1:]) {
		t.Errorf("from inside a piece: %v, %v", rest, err)
	}
}

// A failed download must be retried, not reported as a corrupt file.
func TestFailedReadIsNoFaultOfTheFile(t *testing.T) {
	data := testFile(t)
	for _, broken := range []int64{100, int64(len(data))} {
		_, _, err := cutFrom(t, memoryStore{data: data, broken: broken}, 0)
		if _, ok := errors.AsType[storeError](err); !ok || !errors.Is(err, errBroken) {
			t.Errorf("broken before %d: %v", broken, err)
		}
	}
}

func FuzzFile(f *testing.F) {
	data := testFile(f)
	for at := 4; at < len(data); at += len(data) / 100 {
		damaged := slices.Clone(data)
		damaged[at] ^= 0x15
		f.Add(damaged)
	}
	f.Fuzz(func(t *testing.T, data []byte) { _, _, _ = cutFrom(t, memoryStore{data: data}, 0) })
}

func TestInvalidValuesBecomeNull(t *testing.T) {
	m := memoryStore{data: testFile(t)}
	layout := arrowcodec.Layout{Schema: testSchema, Pushdown: arrowcodec.Pushdown{NullInvalid: []int{1}}}
	c, err := newCutter(t.Context(), m, &partition{object{size: int64(len(m.data))}, 1}, layout, limits{16, 2000})
	if err != nil {
		t.Fatal(err)
	}
	pieces, err := c.cut(10, false)
	if err != nil || pieces[0].fault == "" {
		t.Fatalf("got %+v and %v, want a failure of the required field", pieces, err)
	}
	for _, p := range pieces[1:4] {
		payloads := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
		payloads.Append(*p.message)
		got, err := arrowcodec.NewBatchDecoder(testSchema).Decode(memory.DefaultAllocator, payloads.NewBinaryArray(), nil)
		if err != nil || got.Len() != 1 || len(got.Nulled) != 1 || got.Columns[1].IsValid(0) {
			t.Errorf("row %d: got %+v and %v", p.First, got, err)
		}
	}
}
