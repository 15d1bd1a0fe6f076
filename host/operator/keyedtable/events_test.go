// SPDX-License-Identifier: Apache-2.0

package keyedtable_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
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
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// record is a change in a topic. An upsert without a body omits it, and a key of none is null.
// Without a time, a partition of -1 gives a change of partition 0 as release 0.4 sends it.
type record struct {
	op, partition, time, position, key int
	kind                               changecodec.EventKind
	decimals, recordKey, body          string
}

// topicTable is a table over a topic, and the rows that its emitter has.
type topicTable struct {
	*statefultest.Harness
	writers [4]origin.Writer
	offsets [4]uint64
	rows    map[string]string
	losses  []string
}

type sequencer interface {
	stateful.Sequencer
	versioned.Machine
}

type lossRecorder struct {
	sequencer
	causes *[]string
}

func (r lossRecorder) Finish(s *stateful.Step) {
	r.sequencer.Finish(s)
	for _, event := range s.Losses {
		*r.causes = append(*r.causes, event.Cause)
	}
}

func newTopicTable(t *testing.T, constraint string) *topicTable {
	w := nodetest.New(t, "CREATE SCHEMA unused (n I64);", 1)
	t.Cleanup(w.Close)
	statement, _ := parse.Statement("CREATE TABLE t (k BIGINT PRIMARY KEY, body VARCHAR " + constraint +
		") FROM FILE 'in' DECODE DEBEZIUM;")
	compiled, errs := model.Check(nodetest.Domain, nil, []ast.Statement{statement}, model.CompileSQL(sql.Compiler()))
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	w.Graph = compiled.Graph
	plan := model.Find[model.ResultTable](w.Graph, "t"+ast.RowsSuffix)
	plan.Changes.Partitioned = true
	table := &topicTable{rows: map[string]string{}}
	for i := range table.writers {
		table.writers[i].Stream = origin.Stream(i + 7)
	}
	spec := keyedtable.Spec(plan)
	newMachine := spec.New
	spec.New = func() stateful.Machine { return lossRecorder{newMachine().(sequencer), &table.losses} }
	table.Harness = statefultest.New(t, w, &plan.Node, spec, 0)
	t.Cleanup(table.Close)
	return table
}

func (table *topicTable) read(records ...record) {
	var rows []statefultest.Row
	for _, r := range records {
		omitted := ""
		if r.op == descriptor.OpUpsert && r.body == "" {
			omitted = "body"
		}
		if r.kind != 0 {
			omitted += fmt.Sprintf(";%c%s%d;", r.kind, r.decimals, r.time)
		}
		if r.position != 0 {
			omitted += fmt.Sprintf("a%05d", r.position)
		}
		values := fmt.Sprintf("%s|%s|%d|%d|%s|%s", statefultest.Optional(r.key), cmp.Or(r.body, nodetest.Null), r.op,
			r.time<<changecodec.PartitionBits+r.partition+1, cmp.Or(omitted, nodetest.Null),
			cmp.Or(r.recordKey, fmt.Sprint(r.key)))
		stream := max(r.partition, 0)
		rows = append(rows, statefultest.Row{
			Values: values, Writer: &table.writers[stream], Sequence: table.offsets[stream],
		})
		table.offsets[stream]++
	}
	table.Feed(0, rows...)
	table.Settle()
	for _, change := range table.Take("t") {
		fields := strings.Split(change.Values, "|")
		table.rows[fields[1]] = fields[2]
		if fields[0] == model.OpDelete {
			delete(table.rows, fields[1])
		}
	}
}

// idle lets time pass without records.
func (table *topicTable) idle(d time.Duration) {
	table.SetNow(1)
	table.SetNow(int64(d))
}

// randomTopic returns the partitions of a topic that may grow twice, and the rows of its source. Debezium's
// events have positions and useless timestamps.
func randomTopic(random *rand.Rand, debezium, grows, changesKeys bool) (partitions [4][]record, rows map[string]string) {
	rows = map[string]string{}
	for n := 1; n < 90; n++ {
		write := func(op, key int, kind changecodec.EventKind, body string) {
			r := record{op: op, partition: key % 4, time: n, key: key, body: body}
			if grows {
				r.partition = key % (2 + n/30)
			}
			if debezium {
				r.kind, r.position, r.time = kind, n, 1+random.IntN(3)
			}
			partitions[r.partition] = append(partitions[r.partition], r)
			if op == descriptor.OpDelete {
				r.op, r.position = descriptor.OpTombstone, 0
				partitions[r.partition] = append(partitions[r.partition], r)
			}
		}
		key, other := random.IntN(keys), random.IntN(keys)
		name, body := fmt.Sprint(key), fmt.Sprint("v", n)
		switch choice := random.IntN(40); {
		case !debezium && choice < 12:
			delete(rows, name)
			write(descriptor.OpTombstone, key, 0, "")
		case !debezium:
			rows[name] = body
			write([]int{descriptor.OpUpsert, descriptor.OpReplace}[key%2], key, 0, body)
		case choice == 0:
			clear(rows)
			write(descriptor.OpTruncate, key, changecodec.OtherEvent, "")
		case rows[name] == "":
			rows[name] = body
			write(descriptor.OpUpsert, key, changecodec.Creation, body)
		case choice < 8:
			rows[name] = body
			write(descriptor.OpUpsert, key, changecodec.OldKeyUnknown, body)
		case choice < 16:
			delete(rows, name)
			write(descriptor.OpDelete, key, changecodec.OtherEvent, "")
		case changesKeys && choice < 32 && rows[fmt.Sprint(other)] == "":
			rows[fmt.Sprint(other)] = rows[name]
			delete(rows, name)
			write(descriptor.OpDelete, key, changecodec.OtherEvent, "")
			write(descriptor.OpUpsert, other, changecodec.Creation, "")
		default:
			write(descriptor.OpUpsert, key, changecodec.OldKeyUnknown, "")
		}
	}
	return partitions, rows
}

func TestPartitionsInAnyOrder(t *testing.T) {
	for seed := range soak.Seeds(60, 2000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 2))
			grows, changesKeys := seed%4 != 2, seed%4 >= 2
			partitions, want := randomTopic(random, seed%4 > 0, grows, changesKeys)
			table := newTopicTable(t, []string{"", "NOT NULL"}[seed/4%2])
			for len(slices.Concat(partitions[:]...)) > 0 {
				p := &partitions[random.IntN(len(partitions))]
				n := min(len(*p), 1+random.IntN(20))
				table.read((*p)[:n]...)
				*p = (*p)[n:]
				if random.IntN(8) == 0 {
					table.Restart(1)
				}
			}
			table.idle(time.Minute)
			if grows && changesKeys && len(table.losses) > 0 { // large values may be wrong, but not unreported
				return
			}
			if !maps.Equal(table.rows, want) || len(table.losses) > 0 {
				t.Errorf("got %v, want %v; losses: %q", table.rows, want, table.losses)
			}
		})
	}
}

// After a crash, Debezium repeats its latest events. Truncations then go to any partition.
func TestRepeatedEvents(t *testing.T) {
	for seed := range soak.Seeds(60, 2000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 3))
			var log []record
			var partitions [4][]record
			want := map[string]string{}
			for n := 1; n < 40; n++ {
				r := record{op: descriptor.OpUpsert, kind: changecodec.OtherEvent, time: 1 + n/4, position: n}
				r.key = random.IntN(keys)
				switch choice := random.IntN(10); {
				case choice == 0:
					r.op = descriptor.OpTruncate
					clear(want)
				case choice < 3:
					r.op = descriptor.OpDelete
					delete(want, fmt.Sprint(r.key))
				default:
					r.body = fmt.Sprint("v", n)
					want[fmt.Sprint(r.key)] = r.body
				}
				log = append(log, r)
				sent := log[len(log)-1:]
				if random.IntN(6) == 0 {
					sent = slices.Concat(sent, log[random.IntN(len(log)):])
				}
				for _, r := range sent {
					r.partition = r.key % len(partitions)
					if r.op == descriptor.OpTruncate {
						r.partition = random.IntN(len(partitions))
					}
					partitions[r.partition] = append(partitions[r.partition], r)
				}
			}
			table := newTopicTable(t, "")
			for len(slices.Concat(partitions[:]...)) > 0 {
				p := &partitions[random.IntN(len(partitions))]
				n := min(len(*p), 1+random.IntN(20))
				table.read((*p)[:n]...)
				*p = (*p)[n:]
			}
			if !maps.Equal(table.rows, want) || len(table.losses) > 0 {
				t.Errorf("got %v, want %v; losses: %q", table.rows, want, table.losses)
			}
		})
	}
}

func TestEventsWithDoubts(t *testing.T) {
	const (
		upsert, truncate          = descriptor.OpUpsert, descriptor.OpTruncate
		creation, unknown, others = changecodec.Creation, changecodec.OldKeyUnknown, changecodec.OtherEvent
	)
	first := record{op: upsert, kind: creation, key: 1, recordKey: "x", body: "a", time: 1}
	for name, c := range map[string]struct {
		records    []record
		rows, loss string
	}{
		"equal timestamps": {
			[]record{{op: upsert, body: "a"}, {op: upsert, partition: 1, body: "b"}}, "0:b", "several partitions",
		},
		"equal timestamps and rows": {[]record{{op: upsert, body: "a"}, {op: upsert, partition: 1, body: "a"}}, "0:a", ""},
		"a partition overrules timestamps": {
			[]record{{op: upsert, body: "a", time: 9}, {op: upsert, body: "b"}}, "0:b", "",
		},
		"an unordered truncation": {[]record{first, {op: truncate, partition: 1, time: 1}}, "1:a", "truncation"},
		"the log starts again": {
			[]record{
				{op: truncate, kind: others, partition: 1, time: 1, position: 900},
				{op: upsert, kind: creation, body: "a", time: 1e6, position: 1},
			}, "0:a", "",
		},
		"a value that no change has": {[]record{{op: upsert, kind: unknown}}, "0:(null)", "omits"},
		"the same key columns":       {[]record{{op: upsert, kind: creation, recordKey: `{"K":0}`, body: "a"}}, "0:a", ""},
		"other key columns": {
			[]record{{op: upsert, kind: creation, recordKey: `{"schema":{},"payload":{"id":1}}`, body: "a"}}, "0:a", `"id"`,
		},
		"a tombstone after the key has changed its type": {
			[]record{
				{op: upsert, kind: others, recordKey: `{"schema":{"type":"int32"},"payload":{"k":0}}`, body: "a"},
				{op: descriptor.OpTombstone, recordKey: `{"schema":{"type":"int64"},"payload":{"k":0}}`},
			}, "", "",
		},
		"a tombstone for a row from before an upgrade": {
			[]record{
				{op: upsert, partition: -1, recordKey: `{"schema":{},"payload":{"k":0}}`, body: "a"},
				{op: descriptor.OpTombstone, recordKey: `{"schema":{},"payload":{"k":0}}`},
			}, "", "",
		},
		"a value that is read after its key has changed": {
			[]record{
				{op: upsert, kind: creation, key: 1, body: "a", position: 1},
				{op: descriptor.OpDelete, kind: others, key: 1, partition: 2, position: 3},
				{op: upsert, kind: creation, key: 2, partition: 2, position: 3},
				{op: upsert, kind: others, key: 1, body: "b", partition: 1, position: 2},
			}, "2:a", "may be outdated",
		},
		"an update of the declared key": {
			[]record{first, {op: upsert, kind: unknown, key: 2, recordKey: "x"}}, "2:a", "PRIMARY KEY (k)",
		},
		"a delete without the declared key": {
			[]record{first, {op: descriptor.OpDelete, kind: unknown, key: none, recordKey: "x"}}, "", "PRIMARY KEY (k)",
		},
		"a delete with a placeholder for it": {
			[]record{first, {op: descriptor.OpDelete, kind: unknown, recordKey: "x"}}, "", "PRIMARY KEY (k)",
		},
		"a declared key that is not unique": {
			[]record{first, {op: upsert, kind: creation, key: 1, recordKey: "y", body: "b"}}, "1:b", "replace each other",
		},
	} {
		t.Run(name, func(t *testing.T) {
			table := newTopicTable(t, "")
			table.read(c.records...)
			table.idle(time.Minute)
			losses := strings.Join(table.losses, "\n")
			if fmt.Sprint(table.rows) != "map["+c.rows+"]" || !strings.Contains(losses, c.loss) || c.loss == "" && losses != "" {
				t.Errorf("got %v and the losses %q; want %s and %q", table.rows, losses, c.rows, c.loss)
			}
		})
	}
}

// Otherwise the next batch would undo an acknowledgement.
func TestOtherKeyColumnsAreReportedOnce(t *testing.T) {
	table := newTopicTable(t, "")
	for key := range 3 {
		recordKey := fmt.Sprintf(`{"id":%d}`, key)
		table.read(record{op: descriptor.OpUpsert, kind: changecodec.Creation, key: key, recordKey: recordKey, body: "a"})
		if key == 1 {
			table.Restart(1)
		}
	}
	if len(table.losses) != 1 {
		t.Errorf("got the losses %q", table.losses)
	}
}

func TestEachNewSnapshotIsReportedOnce(t *testing.T) {
	table := newTopicTable(t, "")
	for _, snapshot := range []struct{ time, losses int }{{10, 0}, {10, 0}, {20, 1}, {30, 2}} {
		for key := range 3 {
			table.read(record{
				op: descriptor.OpUpsert, kind: changecodec.SnapshotRead, key: key, time: snapshot.time + key, body: "a",
			})
		}
		if len(table.losses) != snapshot.losses {
			t.Errorf("after the snapshot at %d, got the losses %q", snapshot.time, table.losses)
		}
	}
}

func TestDeletesAreForgottenWithoutABacklog(t *testing.T) {
	for wait, want := range map[time.Duration]int{time.Minute: 0, 2 * time.Hour: 1} {
		table := newTopicTable(t, "")
		table.read(record{op: descriptor.OpTombstone, time: 9})
		table.idle(wait)
		table.read(record{op: descriptor.OpUpsert, partition: 1, body: "older"})
		if len(table.rows) != want {
			t.Errorf("after %v the table has %v", wait, table.rows)
		}
	}
}

func TestDeletesAreKeptDuringABacklog(t *testing.T) {
	table := newTopicTable(t, "")
	table.Upstream.Backlog.Store(true)
	table.read(record{op: descriptor.OpTombstone, time: 9})
	table.idle(2 * time.Hour)
	table.read(record{op: descriptor.OpUpsert, partition: 1, body: "older"})
	if len(table.rows) != 0 {
		t.Errorf("the table has %v", table.rows)
	}
}

func TestAmbiguousDecimalsMarkATableUnlessTextCameFirst(t *testing.T) {
	for evidence, want := range map[string]int{"a a t": 1, "t a": 0} {
		table := newTopicTable(t, "")
		for decimals := range strings.FieldsSeq(evidence) {
			table.read(record{op: descriptor.OpUpsert, kind: changecodec.OtherEvent, key: 1, body: "x", decimals: decimals})
		}
		if len(table.losses) != want {
			t.Errorf("%s: got %q", evidence, table.losses)
		}
	}
}
