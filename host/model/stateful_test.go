// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/nspl/print"
)

const statefulBase = `
CREATE SCHEMA s (id I64, key STRING, small I32, at DATETIME);
CREATE RELAY a SCHEMA s UNBRANCHED;
CREATE RELAY b SCHEMA s UNBRANCHED;
CREATE RELAY o SCHEMA s UNBRANCHED;
CREATE RELAY lost SCHEMA s UNBRANCHED;
CREATE RELAY m SCHEMA s UNBRANCHED WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE JUNCTION j FROM a COLLECT FOR 1s TO b;
CREATE DEDUPLICATOR d FROM a DEDUPLICATE ON id MAX TIME 1h TO b;
CREATE REORDERER r FROM a BY at MAX TIME 2h TO b;
CREATE CORRELATOR c LEFT FROM a RIGHT FROM b CORRELATE WHERE left.id = right.id MATCH EARLIEST MAX TIME 3h
  ON CORRELATION TIMEOUT DROP, DROP TO o SET id = left.id, key = right.key, small = left.small, at = left.at;
CREATE EMITTER e FROM o TO STDOUT ENCODE JSON;
`

// Each ALTER must store what the program stores with old replaced by new. Exactly those that report
// a reset change the fingerprint of the state.
//
// req: R-017 half: materialized state; TestAlterEqualsCreate has the other operations
func TestAlterOfStatefulOperators(t *testing.T) {
	const dynamic, entity = model.LevelDynamic, model.LevelEntityPause
	const materialized = " WITH MATERIALIZED STATE LAST BY TIMESTAMP"
	for _, c := range []struct {
		alter, old, new string
		level           model.Level
		resetBy         string
	}{
		{"JUNCTION j SET COLLECT FOR 2s MAX BATCH SIZE 1KiB", "FOR 1s", "FOR 2s MAX BATCH SIZE 1KiB", dynamic, ""},
		{"JUNCTION j DROP COLLECT", "COLLECT FOR 1s", "", dynamic, ""},
		{"EMITTER e SET COLLECT FOR 1s", "e FROM o", "e FROM o COLLECT FOR 1s", entity, ""},
		{"RELAY m DROP MATERIALIZED STATE", materialized, "", entity, ""},
		{
			"RELAY o SET MATERIALIZED STATE LAST BY TIMESTAMP, SET CAPACITY 2",
			"o SCHEMA s UNBRANCHED", "o SCHEMA s UNBRANCHED CAPACITY 2" + materialized, entity, "",
		},
		{"DEDUPLICATOR d SET MAX TIME 1s", "1h", "1s", dynamic, ""},
		{"DEDUPLICATOR d SET DEDUPLICATE ON id, key", "ON id", "ON id, key", entity, "DEDUPLICATE ON"},
		{"REORDERER r SET MAX TIME 1s, SET FILTER WHERE id > 0", "BY at MAX TIME 2h", "FILTER WHERE id > 0 BY at MAX TIME 1s", dynamic, ""},
		{"REORDERER r SET BY id", "BY at", "BY id", entity, "BY"},
		{"CORRELATOR c SET MATCH LATEST, SET MAX TIME 1s", "EARLIEST MAX TIME 3h", "LATEST MAX TIME 1s", dynamic, ""},
		{"CORRELATOR c SET CORRELATION TIMEOUT DROP, SEND TO lost", "DROP, DROP", "DROP, SEND TO lost", entity, ""},
		{"CORRELATOR c SET DETACHED", "CORRELATOR", "DETACHED CORRELATOR", entity, ""},
		{"CORRELATOR c SET CORRELATE WHERE left.key = right.key", "left.id = right.id", "left.key = right.key", entity, "CORRELATE WHERE"},
	} {
		t.Run(c.alter, func(t *testing.T) {
			d := newDomain(t, statefulBase)
			before := build(t, d)
			change := mustCheck(t, d.list(), nspltest.Parse[ast.Statement](t, "ALTER "+c.alter))
			put := change.Puts[0]
			var got string
			if losses := change.StateLosses(); len(losses) > 0 && put.Ref.Kind != ident.KindRelay {
				got = strings.TrimSuffix(losses[0].Reason, " changes")
			}
			if got != c.resetBy || change.Level(true) != c.level {
				t.Errorf("reset by %q at level %s, want %q at %s", got, change.Level(true), c.resetBy, c.level)
			}
			if put.Ref.Kind != ident.KindRelay {
				old, next := before.Node(put.Ref.Kind, put.Ref.Name), change.Graph.Node(put.Ref.Kind, put.Ref.Name)
				if (old.State != next.State) != (c.resetBy != "") {
					t.Errorf("the state's fingerprint went from %s to %s", old.State, next.State)
				}
			}
			d.apply(change)
			if got, want := d.texts(), newDomain(t, strings.Replace(statefulBase, c.old, c.new, 1)).texts(); !slices.Equal(got, want) {
				t.Errorf("got  %q\nwant %q", got, want)
			}
		})
	}
}

// The fingerprints are stored with the state, which a different value would reset after an upgrade.
func TestStateFingerprintsAreStable(t *testing.T) {
	g := build(t, newDomain(t, statefulBase))
	var got []string
	for _, n := range []*model.Node{g.Node(ident.KindDeduplicator, "d"), g.Node(ident.KindReorderer, "r"), &model.Find[model.Correlator](g, "c").Node} {
		got = append(got, n.State.String()[:12])
	}
	if want := []string{"1db855d34495", "d1abbb68be16", "c049c5ebab7f"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCorrelatorIndex(t *testing.T) {
	for _, c := range []struct {
		predicate, index string
		residual         bool
	}{
		{"right.id = left.id + 1", "right.id = left.id + 1", false},
		{"left.id = right.id AND (left.at < right.at AND lower(left.key) = right.key)", "left.id = right.id; lower(left.key) = right.key", true},
		{"left.small AS I64 = right.id", "left.small AS I64 = right.id", false},
		{"left.id = right.id OR left.key = right.key", "", true},
		{"NOT (left.id = right.id)", "", true},
		{"left.id = 1 AND left.id = left.id AND left.id + right.id = right.id", "", true},
		{"left.at = greatest(right.at, now())", "", true},
	} {
		plan := model.Find[model.Correlator](build(t, newDomain(t, strings.Replace(statefulBase, "left.id = right.id", c.predicate, 1))), "c")
		var index []string
		for _, equality := range plan.Index {
			index = append(index, print.Expr(equality))
		}
		if got := strings.Join(index, "; "); got != c.index || (plan.Residual != nil) != c.residual {
			t.Errorf("%s: index %q, residual %t", c.predicate, got, plan.Residual != nil)
		}
	}
}
