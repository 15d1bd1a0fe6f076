// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/connectors/postgres/pgoutput"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// streamDeferrable streams one transaction of a table (k, v) with a deferrable key, of which an earlier
// session has delivered some changes. It applies the result to rows, and returns the keys to read again.
func streamDeferrable(t *testing.T, rows map[string]string, changes []pgoutput.Change, delivered int) []reread {
	definition := pgoutput.NewTable(1, "s", "t")
	definition.FullIdentity = true
	plan := &tablePlan{definition: definition, keyPlan: keyPlan{keyNames: []string{"k"}, deferrable: true}}
	plan.OID = 1
	table := &trackedSource{plan: plan, state: tableState{Done: true}}
	for _, name := range []string{"k", "v"} {
		definition.AddColumn(name, oidText)
		table.Columns = append(table.Columns, descriptor.CapturedColumn{Name: name, Member: name, Key: name == "k"})
	}
	in := &stream{maxPayload: 1000, last: position{LSN: 10, Change: uint64(delivered)}}
	in.snapshots = &snapshots{stream: in, keyed: true, tables: []*trackedSource{table}, targets: map[uint32]*relationTargets{}}
	in.Begin(pgoutput.Transaction{LSN: 10})
	for _, c := range changes {
		c.Table = definition
		in.Change(&c)
	}
	for _, e := range in.chunk.Entries {
		var change struct {
			Op   int `json:"_change"`
			K, V string
		}
		text, _ := in.chunk.Content(&e)
		if err := json.Unmarshal(text, &change); err != nil {
			t.Fatal(err)
		}
		rows[change.K] = change.V
		if change.Op > descriptor.OpRead {
			delete(rows, change.K)
		}
	}
	return table.rereads
}

func TestShiftedKeysNeedNoQuery(t *testing.T) {
	rows := map[string]string{"1": "a", "2": "b"}
	rereads := streamDeferrable(t, rows, []pgoutput.Change{
		{Op: "update", Old: tuple("1", "a"), Row: tuple("2", "a")},
		{Op: "update", Old: tuple("2", "b"), Row: tuple("3", "b")},
	}, 0)
	if len(rereads) > 0 || fmt.Sprint(rows) != "map[2:a 3:b]" {
		t.Errorf("got %v and %d rereads", rows, len(rereads))
	}
}

func TestKeysCollideOnlyWithinATransaction(t *testing.T) {
	layout := &tupleLayout{table: &trackedSource{plan: &tablePlan{keyPlan: keyPlan{deferrable: true}}}}
	definition := pgoutput.NewTable(1, "s", "t")
	const insertLSN = 10
	for deleteLSN, want := range map[uint64]collision{insertLSN: keyUncertain, insertLSN + 1: noCollision} {
		var written writtenKeys
		written.observe(layout, &pgoutput.Change{Op: "insert", Table: definition}, insertLSN, "k", "k")
		got := written.observe(layout, &pgoutput.Change{Op: "delete", Table: definition}, deleteLSN, "k", "")
		if got != want {
			t.Errorf("a delete that commits at %d: got %v, want %v", deleteLSN, got, want)
		}
	}
}

func TestCollidingKeysConverge(t *testing.T) {
	for seed := range uint64(1000) {
		random := rand.New(rand.NewPCG(seed, 0))
		source := [][]string{{"0", "0"}, {"1", "0"}, {"2", "1"}}
		got, want := map[string]string{"0": "0", "1": "0", "2": "1"}, map[string]string{}

		// The transaction commits once its keys are unique again.
		var changes []pgoutput.Change
		for len(changes) < 4 || len(want) < len(source) {
			row := []string{fmt.Sprint(random.IntN(4)), fmt.Sprint(random.IntN(2))}
			switch i := random.IntN(len(source) + 1); {
			case i == len(source):
				changes = append(changes, pgoutput.Change{Op: "insert", Row: tuple(row...)})
				source = append(source, row)
			case random.IntN(3) == 0:
				changes = append(changes, pgoutput.Change{Op: "delete", Old: tuple(source[i]...)})
				source = slices.Delete(source, i, i+1)
			default:
				changes = append(changes, pgoutput.Change{Op: "update", Old: tuple(source[i]...), Row: tuple(row...)})
				source[i] = row
			}
			clear(want)
			for _, row := range source {
				want[row[0]] = row[1]
			}
		}

		delivered := random.IntN(len(changes))
		rereads := streamDeferrable(t, got, changes[:delivered], 0)
		for _, r := range append(rereads, streamDeferrable(t, got, changes, delivered)...) {
			if key := r.key.Values()[0]; want[key] != "" {
				got[key] = want[key]
			}
		}
		if !maps.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}
