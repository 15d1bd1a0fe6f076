// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
)

const parallelBase = `
CREATE SCHEMA s (k I64);
CREATE BRANCH b PARALLELISM 3 SCHEMA s TTL 1h MAX INSTANCES 10 EVICT LRU;
CREATE RELAY keyed SCHEMA s BRANCHED BY b;
CREATE RELAY latest SCHEMA s BRANCHED BY b WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE RELAY two PARALLELISM 2 SCHEMA s UNBRANCHED;
CREATE RELAY one SCHEMA s UNBRANCHED;
CREATE INGESTOR i PARALLELISM 2 FROM FILE 'part-*' DECODE JSON TO two TO keyed;
CREATE JUNCTION j FROM two TO one;
CREATE DEDUPLICATOR d FROM keyed DEDUPLICATE ON k MAX TIME 1h TO latest;
CREATE EMITTER e PARALLELISM 3 FROM latest TO FILE 'out-{{subtask}}' ENCODE JSON;
CREATE EMITTER all FROM one, keyed TO FILE 'all' ENCODE JSON;
CREATE PLACEMENT p FROM keyed, d, keyed TO e PREFER COLOCATION RANK 2;
`

func TestOperatorsTakeTheParallelismOfTheirInputs(t *testing.T) {
	g := build(t, newDomain(t, parallelBase))
	got := map[ident.Name]int{}
	for _, ref := range runtimeRefs(g) {
		got[ref.Name] = len(g.Tasks(ref))
	}
	if want := "map[all:1 d:3 e:3 i:2 j:2 keyed:3 latest:3 one:1 two:2]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
	second := ident.NewSubtask(1, 2)
	edges := fmt.Sprint(
		model.Writes(second, g.Relay("two"), false), model.Writes(second, g.Relay("one"), false),
		model.Writes(second, g.Relay("keyed"), g.Ingestor("i").BuildsKeys("keyed")),
		model.Reads(second, g.Relay("two")), model.Reads(ident.Subtask{}, g.Relay("two")))
	if want := "[1/2] [0/1] [0/3 1/3 2/3] [1/2] [0/2 1/2]"; edges != want {
		t.Errorf("got the edges %s, want %s", edges, want)
	}
	for i, want := range []uint64{4, 3, 3} {
		if got := g.Branch("b").InstancesOf(ident.NewSubtask(i, 3)); got != want {
			t.Errorf("subtask %d may have %d instances, want %d", i, got, want)
		}
	}
	if path := g.Emitter("e").Sink.For(ident.NewSubtask(2, 3)).Options["path"]; path != "out-2" {
		t.Errorf("subtask 2 writes to %q", path)
	}
	if p := g.Placement("p"); len(p.From) != 2 || p.To[0].Kind != ident.KindEmitter || p.Rank != 2 {
		t.Errorf("got the rule %+v", p)
	}
}

func TestInvalidParallelismAndPlacement(t *testing.T) {
	const parallelism, member = fault.ModelParallelism, fault.ModelMember
	const kafka = "CREATE CLIENT c TYPE KAFKA CONFIG {'bootstrap.servers' = 'b:1'};"
	d := newDomain(t, parallelBase)
	for _, c := range []struct {
		text string
		code fault.Code
		says string
	}{
		{"ALTER BRANCH b SET PARALLELISM 5", parallelism, "EMITTER e has parallelism 3 and reads RELAY latest, which has 5"},
		{"ALTER BRANCH b SET PARALLELISM 11", parallelism, "MAX INSTANCES 10 cannot be divided"},
		{"ALTER RELAY keyed SET PARALLELISM 2", parallelism, "has the parallelism of its branch"},
		{"ALTER RELAY two SET PARALLELISM 4", parallelism, "INGESTOR i has parallelism 2 and writes to RELAY two"},
		{"ALTER RELAY two SET MATERIALIZED STATE LAST BY TIMESTAMP", parallelism, "both parallel and materialized"},
		{"CREATE JUNCTION x FROM two, one TO one", parallelism, "has parallelism 2 and reads RELAY one"},
		{"CREATE REINGESTOR x FROM keyed TO two", parallelism, "has parallelism 3 and writes to RELAY two"},
		{"CREATE REORDERER x FROM two BY k MAX TIME 1s TO one", parallelism, "keeps state"},
		{"CREATE INGESTOR x PARALLELISM 2 FROM FILE 'single' DECODE JSON TO one", parallelism, "a single file"},
		{"CREATE INGESTOR x PARALLELISM 2 FROM STDIN DECODE JSON TO one", parallelism, "no partitions"},
		{"CREATE INGESTOR x PARALLELISM 2 FROM CLIENT SCHEMA s TO one", parallelism, "no partitions"},
		{"CREATE INGESTOR x FROM FILE 'x' DECODE JSON TO one ON MESSAGE ERROR SEND TO two SET k = 1", parallelism, "writes to RELAY two"},
		{kafka + "CREATE INGESTOR x PARALLELISM 2 FROM KAFKA c TOPIC t OFFSET BY DOMAIN DECODE JSON TO two", "", ""},
		{kafka + "CREATE EMITTER x PARALLELISM 2 FROM two TO KAFKA c TOPIC t ENCODE JSON", "", ""},
		{"CREATE EMITTER x PARALLELISM 2 FROM two TO FILE 'x' ENCODE JSON", parallelism, "the same path"},
		{"CREATE EMITTER x PARALLELISM 2 FROM two TO STDOUT ENCODE JSON", parallelism, "single stream"},
		{"CREATE EMITTER x FROM keyed USING MATERIALIZED STATE latest REQUIRED WAIT TO STDOUT ENCODE JSON", parallelism, "reads the state"},
		{"CREATE PLACEMENT q FROM keyd TO e NEUTRAL", fault.ResolveUnknown, "did you mean `keyed`"},
		{"CREATE PLACEMENT q FROM s TO e NEUTRAL", fault.ResolveUnknown, "no operator or relay s"},
		{"CREATE RELAY d SCHEMA s UNBRANCHED", member, "d is ambiguous"},
		{"DROP EMITTER e", fault.ObjectReferenced, "referenced by PLACEMENT p"},
		{"DROP EMITTER e; DROP PLACEMENT p", "", ""},
		{"CREATE PLACEMENT q FROM i TO e NEUTRAL; ALTER PLACEMENT p RENAME TO q", fault.ObjectExists, "PLACEMENT q exists"},
		{"CREATE VHOST v 'h'; CREATE ENDPOINT h ON v PATH '/' TYPE HTTP; CREATE INGESTOR x FROM ENDPOINT h DECODE JSON TO one;" +
			"CREATE PLACEMENT q FROM x TO one NEUTRAL", member, "listens on every node"},
	} {
		_, whole := model.Check("farm", d.list(), nspltest.Parse[ast.Statement](t, c.text))
		_, incremental := model.CheckChanges(catalog.New("farm", d.list()), nspltest.Parse[ast.Statement](t, c.text))
		for _, bad := range []fault.Diagnostics{whole, incremental} {
			found := slices.ContainsFunc(bad, func(f fault.Diagnostic) bool {
				return f.Code == c.code && f.Located && strings.Contains(f.Message+f.Hint, c.says)
			})
			if found != (c.code != "") || !found && len(bad) > 0 {
				t.Errorf("%s: got %v, want %s %q", c.text, bad, c.code, c.says)
			}
		}
	}
}

func TestAlterOfParallelismAndPlacement(t *testing.T) {
	for _, c := range []struct {
		alter, old, new string
		level           model.Level
	}{
		{"BRANCH b SET PARALLELISM 1; ALTER EMITTER e SET PARALLELISM 1", "PARALLELISM 3", "", model.LevelDomainPause},
		{"RELAY two SET PARALLELISM 4; ALTER INGESTOR i SET PARALLELISM 4", "PARALLELISM 2", "PARALLELISM 4", model.LevelDomainPause},
		{"PLACEMENT p SET POLICY NEUTRAL, DROP RANK", "PREFER COLOCATION RANK 2", "NEUTRAL", model.LevelDynamic},
		{"PLACEMENT p SET FROM i TO j, all, RENAME TO q", "p FROM keyed, d, keyed TO e", "q FROM i TO j, all", model.LevelDynamic},
	} {
		d := newDomain(t, parallelBase)
		change := mustCheck(t, d.list(), nspltest.Parse[ast.Statement](t, "ALTER "+c.alter))
		if change.Level(true) != c.level || len(change.StateLosses()) > 0 {
			t.Errorf("%s needs %s and loses %v", c.alter, change.Level(true), change.StateLosses())
		}
		d.apply(change)
		if got, want := d.texts(), newDomain(t, strings.ReplaceAll(parallelBase, c.old, c.new)).texts(); !slices.Equal(got, want) {
			t.Errorf("%s: got %q\nwant %q", c.alter, got, want)
		}
	}
}
