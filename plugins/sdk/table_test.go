// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/test/kit/require"
)

func keyedTable(id, source string, columns ...descriptor.CapturedColumn) descriptor.CapturedTable {
	key := descriptor.CapturedColumn{Name: "id", Member: "id", Form: descriptor.FormNumber, Key: true}
	return descriptor.CapturedTable{ID: id, Source: source, Snapshot: true, Columns: append([]descriptor.CapturedColumn{key}, columns...)}
}

func openCapture(t *testing.T, reader Reader, r SourceRequest, tables ...descriptor.CapturedTable) *readerHost {
	text, err := json.Marshal(tables)
	require.NoError(t, err)
	r.Options, r.Ordered = map[string]string{descriptor.TablesOption: string(text)}, true
	return openConnector(t, Connector{}.WithCapture(func() Reader { return reader }), r)
}

// payloads returns what was sent, without the checkpoints and the first change, which is OpResume.
func (h *readerHost) payloads() (all []string) {
	for _, row := range h.sent {
		if row.word != "" {
			all = append(all, row.word)
		}
	}
	return all[1:]
}

func TestTableWritesOnlyItsColumns(t *testing.T) {
	text := descriptor.CapturedColumn{Name: "Full Name", Member: "c1", Form: descriptor.FormText}
	for row, want := range map[string]string{
		`{"id":1,"Full Name":"a"}`:                 `"id":1,"c1":"a"}`,
		` { "Full\u0020Name" : null , "id" : 1 } `: `"id":1,"c1":null}`,
		`{"full name":"a","ID":1,"Full Name":"b"}`: `"id":1,"c1":"b"}`,
		`{"id":1,"Full Name":{"a":[1]}}`:           `"id":1,"c1":"{\"a\":[1]}"}`,
		`{"id":1,"_change":7,"_table":2,"c1":"x"}`: `"id":1}`,
		`{"id":1,}`:  "!",
		`{"id":1} 2`: "!",
		`[1]`:        "!",
		``:           "!",
		`{"id":1,"Full Name":"` + strings.Repeat("a", 100) + `"}`: "!",
	} {
		synctest.Test(t, func(t *testing.T) {
			h := openCapture(t, readFunc(func(_ []byte, out *Output) error {
				out.Table("other").Upsert([]byte(row))
				out.Table("t").Upsert([]byte(row))
				return cmp.Or(out.Checkpoint([]byte("end")), io.EOF)
			}), SourceRequest{}, keyedTable("1", "t", text))
			require.Equal(t, h.readAll(10), io.EOF)
			require.Equal(t, strings.TrimPrefix(strings.Join(h.payloads(), " "), `{"_table":1,"_change":1,`), want)
		})
	}
}

func FuzzObjectParser(f *testing.F) {
	f.Add([]byte(`{"a":[1,{"b":"\n"}], "\u00e9": null}`))
	f.Fuzz(func(t *testing.T, row []byte) {
		members, err := new(objectParser).parse(row)
		var want map[string]json.RawMessage
		if isObject := json.Unmarshal(row, &want) == nil && want != nil; isObject != (err == nil) {
			t.Fatalf("got %v for %q", err, row)
		}
		for _, m := range members {
			if !json.Valid(m.value) {
				t.Fatalf("%q has the value %q", row, m.value)
			}
		}
	})
}

// pagedSnapshots reads the keys 1 to 3 of each table that needs them, with a checkpoint after each. Then it
// reads all tables once more, as after a lost cursor. Its cursor is the round and the last key.
func pagedSnapshots(cursor []byte, out *Output) error {
	var round, last int
	_, _ = fmt.Sscan(string(cursor), &round, &last)
	for ; round < 2; round++ {
		for _, t := range out.Tables() {
			if !t.NeedsSnapshot() {
				continue
			}
			if !t.InSnapshot() {
				t.BeginSnapshot()
				last = 0
			}
			for last < 3 {
				last++
				t.Upsert([]byte(`{"id":` + strconv.Itoa(last) + `}`))
				_ = out.Checkpoint(fmt.Append(nil, round, last))
			}
			t.EndSnapshot()
		}
		for _, t := range out.Tables() {
			if round == 0 {
				t.RequestSnapshot()
			}
		}
	}
	return cmp.Or(out.Checkpoint(fmt.Append(nil, 2, 0)), io.EOF)
}

// storedTables applies changes as the host does. It maps each table and key to whether its row is stale.
type storedTables map[[2]int]bool

func (s storedTables) apply(t *testing.T, rows []sentRow) {
	for _, row := range rows {
		var c struct {
			Table int `json:"_table"`
			Op    int `json:"_change"`
			ID    int `json:"id"`
		}
		if row.word != "" {
			require.NoError(t, json.Unmarshal([]byte(row.word), &c))
		}
		if c.Op == descriptor.OpRead {
			s[[2]int{c.Table, c.ID}] = false
		}
		for key, stale := range s {
			switch {
			case key[0] != c.Table:
			case c.Op == descriptor.OpBeginSnapshot:
				s[key] = true
			case c.Op == descriptor.OpEndSnapshot && stale && key[1] <= 3:
				t.Fatalf("table %d has lost the row %d", c.Table, key[1])
			case c.Op == descriptor.OpEndSnapshot && stale:
				delete(s, key)
			}
		}
	}
}

// A crash leaves some rows durable, and the tables may have applied any of those that were sent by then.
func TestSnapshotsOfTablesSurviveAnyCrash(t *testing.T) {
	tables := []descriptor.CapturedTable{keyedTable("1", "a"), keyedTable("2", "b"), keyedTable("3", "a")}
	synctest.Test(t, func(t *testing.T) {
		for durable, done := 0, false; !done; durable++ {
			first := openCapture(t, readFunc(pagedSnapshots), SourceRequest{}, tables...)
			for len(first.sent) < durable && !done {
				done = first.read(1) == io.EOF
				first.acknowledge()
			}
			stored := first.storedAfter(len(first.sent))
			applied := len(first.sent)
			for range 100 { // without acknowledgements
				_ = first.read(1)
			}
			for ; applied <= len(first.sent); applied++ {
				state := storedTables{{1, 9}: false, {2, 9}: false}
				state.apply(t, first.sent[:applied])
				r := SourceRequest{Partitions: stored}
				furthest := int64(-1)
				for _, row := range first.sent[:applied] {
					if row.word != "" {
						r.Verify, furthest = []Partition{{Number: rowPartition, Position: row.position}}, row.offset
					}
				}
				next := openCapture(t, readFunc(pagedSnapshots), r, tables...)
				require.Equal(t, next.readAll(100), io.EOF)
				require.Equal(t, next.sent[0].offset, furthest+1)
				state.apply(t, next.sent)
				keys := slices.SortedFunc(maps.Keys(state), func(a, b [2]int) int { return slices.Compare(a[:], b[:]) })
				require.Equal(t, fmt.Sprint(keys), "[[1 1] [1 2] [1 3] [2 1] [2 2] [2 3] [3 1] [3 2] [3 3]]")
			}
		}
	})
}

func TestOnlyNewTablesNeedASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var needed string
		reader := readFunc(func(_ []byte, out *Output) error {
			needed = ""
			for _, t := range out.Tables() {
				if t.NeedsSnapshot() {
					needed += t.Name()
					t.BeginSnapshot()
					t.EndSnapshot()
				}
			}
			return cmp.Or(out.Checkpoint(make([]byte, MaxCursorBytes)), io.EOF)
		})
		first := openCapture(t, reader, SourceRequest{}, keyedTable("1", "a"), keyedTable("2", "b"), keyedTable("3", "c"))
		require.Equal(t, first.readAll(10), io.EOF)
		require.Equal(t, needed, "abc")

		onlyChanges := keyedTable("5", "e")
		onlyChanges.Snapshot = false
		next := openCapture(t, reader, SourceRequest{Partitions: first.storedAfter(len(first.sent))},
			keyedTable("4", "d"), keyedTable("reset", "b"), keyedTable("1", "a"), onlyChanges,
			keyedTable("3", "c", descriptor.CapturedColumn{Name: "added"}))
		require.Equal(t, next.readAll(10), io.EOF)
		require.Equal(t, needed, "dbc")
	})
}

func TestLogPositionWaitsForItsRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openCapture(t, readFunc(func(cursor []byte, out *Output) error {
			if len(cursor) == 0 {
				out.Table("t").Delete([]byte(`{"id":1}`))
				out.SetLogPosition(7)
			}
			return out.Checkpoint([]byte("end"))
		}), SourceRequest{}, keyedTable("1", "t"))
		for _, want := range []uint64{0, 7} {
			require.NoError(t, h.read(10))
			require.Equal(t, h.source.capture.status.LogPosition, want)
			h.acknowledge()
		}
	})
}

// The host takes the notices of a batch before its rows, so the end of a snapshot would clear the gap.
func TestGapFollowsTheSnapshotBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openCapture(t, readFunc(func(_ []byte, out *Output) error {
			table := out.Table("t")
			table.BeginSnapshot()
			table.EndSnapshot()
			table.ReportUnread("denied")
			return cmp.Or(out.Checkpoint([]byte("end")), io.EOF)
		}), SourceRequest{}, keyedTable("1", "t"))
		var before []string
		for err := error(nil); err == nil; h.acknowledge() {
			err = h.read(10)
			for _, notice := range h.batch.notices {
				if len(notice.Gaps) > 0 {
					require.Equal(t, len(before), 2)
					return
				}
			}
			before = h.payloads()
		}
		t.Fatal("no gap was reported")
	})
}

func TestMissingTableIsReportedUntilItExists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var exists atomic.Bool
		var mu sync.Mutex
		lookups, snapshots, unread := map[string]int{}, map[string]int{}, map[string]string{}
		describe := func(_ context.Context, r DescribeRequest) (catalog descriptor.Catalog, err error) {
			mu.Lock()
			defer mu.Unlock()
			name := r.Options[descriptor.TableOption]
			lookups[name]++
			if name == "empty" || name == "filled" || name == "late" && exists.Load() {
				catalog.Tables = []descriptor.SourceTable{{Name: name}}
			}
			if name == "failing" || name == "" {
				err = io.ErrUnexpectedEOF
			}
			return catalog, err
		}
		reader := readFunc(func(_ []byte, out *Output) error {
			mu.Lock()
			defer mu.Unlock()
			for _, table := range out.Tables() {
				unread[table.name] = table.unread
				if table.NeedsSnapshot() {
					snapshots[table.name]++
					table.BeginSnapshot()
					if table.name == "filled" {
						table.Upsert([]byte(`{"id":1}`))
					}
					table.EndSnapshot()
				}
			}
			return out.Checkpoint(nil)
		})
		mirrored, changesOnly := keyedTable("5", "mirrored"), keyedTable("6", "changes")
		mirrored.Mirrored, changesOnly.Snapshot = true, false
		text, err := json.Marshal([]descriptor.CapturedTable{
			keyedTable("1", "filled"), keyedTable("2", "empty"), keyedTable("3", "late"), keyedTable("4", "failing"),
			mirrored, changesOnly,
		})
		require.NoError(t, err)
		request := SourceRequest{Options: map[string]string{descriptor.TablesOption: string(text)}, Ordered: true}
		h := openConnector(t, Connector{Describe: describe}.WithCapture(func() Reader { return reader }), request)
		require.NoError(t, h.read(100))
		stateAfter := func(d time.Duration) string {
			time.Sleep(d)
			mu.Lock()
			defer mu.Unlock()
			maps.DeleteFunc(unread, func(_, reason string) bool { return reason == "" })
			return fmt.Sprint(lookups, slices.Sorted(maps.Keys(unread)), snapshots["late"])
		}
		require.Equal(t, stateAfter(lookupInterval+time.Second),
			"map[:2 changes:2 empty:2 failing:2 filled:2 late:2] [changes late] 1")
		exists.Store(true)
		require.Equal(t, stateAfter(2*lookupInterval), "map[:4 changes:4 empty:4 failing:4 filled:4 late:4] [changes] 2")
	})
}
