// SPDX-License-Identifier: Apache-2.0

package renames

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestAlterRenamesEveryKindWhileRowsFlow(t *testing.T) {
	p := newRenamedProgram(t)
	p.Serve()
	p.Apply(p.text)
	p.feed()
	explained := p.Exec("d", "EXPLAIN ALTER DEDUPLICATOR a_once RENAME TO x")
	if !strings.Contains(explained, "renamed from a_once") || strings.Contains(explained, "created") {
		t.Errorf("EXPLAIN does not show a rename:\n%s", explained)
	}
	for _, m := range definition.FindAllStringSubmatch(p.text, -1) {
		p.addRound()
		p.Exec("d", fmt.Sprintf("ALTER %s %s RENAME TO b%s", m[1], m[2], m[2][1:]))
	}
	p.renameAll("a", "b")
	if plan := p.Apply(p.text, "--prune"); !strings.Contains(plan, "nothing to do") {
		t.Errorf("the definitions differ from the renamed file:\n%s", plan)
	}
	p.finish()
}

func TestApplyRenamesAcrossRestartsAndRestore(t *testing.T) {
	p := newRenamedProgram(t)
	p.Serve()
	p.Apply(p.text)
	p.feed()
	p.edit("a_by_key", "a_per_key", "a_key", "a_id")
	if plan := p.Apply(p.text); !strings.Contains(plan, "rename BRANCH") || strings.Contains(plan, "reset") {
		t.Errorf("without --prune, the renamed branch has the plan\n%s", plan)
	}
	p.feed()
	p.Apply(p.text, "--prune")
	p.expectRenames(p.renameAll("a", "b"), p.Apply(p.text, "--prune"))
	p.feed()
	if described := p.Exec("d", "DESCRIBE DEDUPLICATOR b_once"); strings.Contains(described, "=a_") {
		t.Errorf("an old name is shown:\n%s", described)
	}

	p.Node.Stop()
	p.Serve()
	p.feed()

	p.Exec("d", "STOP")
	p.addRound()
	p.expectRenames(p.renameAll("b", "c"), p.Apply(p.text, "--prune"))
	p.feed()
	p.expectRenames(p.renameAll("c", "e"), p.Apply(p.text, "--prune", "--restart"))
	p.feed()

	p.Nervix("backup", "domain", "d", "--output", "d.tar").Must(t)
	p.Node.Stop()
	nodes.NoError(t, os.RemoveAll(p.Path("data")))
	p.Serve()
	p.Nervix("restore", "domain", "d", "--input", "d.tar", "--resume").Must(t)
	p.feed()

	exported := p.Nervix("--domain", "d", "export").Stdout
	if plan := p.Apply(exported, "--prune"); !strings.Contains(plan, "nothing to do") || strings.Contains(exported, " a_") {
		t.Errorf("the export\n%s\nhas the plan\n%s", exported, plan)
	}
	p.expectRenames(p.renameAll("e", "a"), p.Apply(p.text, "--prune"))
	p.feed()
	p.finish()
}

func TestNamesPassToOtherObjects(t *testing.T) {
	p := newRenamedProgram(t)
	p.Serve()
	p.Apply(p.text)
	p.feed()

	// New objects with the old names get neither the position nor the state.
	p.Write("other.ndjson", "")
	p.edit("a_reader", "a_input", "a_once", "a_distinct", "START;", `
CREATE RELAY a_others SCHEMA a_event BRANCHED BY a_by_key;
CREATE RELAY a_unique_others SCHEMA a_event BRANCHED BY a_by_key;
CREATE INGESTOR a_reader FROM FILE 'other.ndjson' FOLLOW DECODE JSON TIMESTAMP AT at TO a_others;
CREATE DEDUPLICATOR a_once FROM a_others DEDUPLICATE ON udf::a_twice(id) MAX TIME 1d TO a_unique_others;
CREATE EMITTER a_other FROM a_unique_others TO FILE 'others.ndjson' ENCODE JSON;
START;`)
	p.expectRenames(2, p.Apply(p.text, "--prune"))
	others := 0
	feedBoth := func() {
		p.feed()
		others++
		const row = `{"k":"p","at":"2026-03-02T10:00:00Z","id":%d}`
		p.Append("other.ndjson", fmt.Sprintf(row, 1), fmt.Sprintf(row, others))
		p.AwaitRows("others.ndjson", others)
	}
	feedBoth()

	for _, names := range [][2]string{
		{"a_reader", "a_input"}, {"a_once", "a_distinct"}, {"a_firsts", "a_others"}, {"a_copier", "a_writer"},
	} {
		p.edit(names[0], names[1], names[1], names[0])
		p.expectRenames(2, p.Apply(p.text, "--prune"))
		feedBoth()
	}
	p.Node.Stop()
	p.Serve()
	feedBoth()
	if got := p.Fields("others.ndjson", "id"); got != "1 2 3 4 5 6" {
		t.Errorf("the second pipeline wrote %s", got)
	}

	// The objects of the second pipeline are dropped, and those of the first take their names.
	p.text = p.text[:strings.Index(p.text, "\nCREATE RELAY a_firsts SCHEMA a_event BRANCHED BY a_by_key;")] + "START;"
	p.edit("a_reader", "a_input", "a_once", "a_distinct", "a_others", "a_firsts")
	if plan := p.Apply(p.text, "--prune"); strings.Count(plan, "d: rename ") != 3 {
		t.Errorf("want 3 renames, got\n%s", plan)
	}
	p.feed()
	p.finish()
}

func TestRunRenames(t *testing.T) {
	p := newRenamedProgram(t)
	p.edit(" FOLLOW", "")
	run := func() string { return p.Run(p.text, "--data", "data", "--prune").Must(t) }
	p.addRound()
	run()
	p.addRound()
	p.expectRenames(p.renameAll("a", "b"), run())
	p.write("13:00:00", 0)
	p.expectRenames(0, run())
	p.check()
}

func TestRenamesInParallelPipelineOnThreeNodes(t *testing.T) {
	p := newRenamedProgram(t)
	cluster := nodes.StartCluster(t, 3, nodes.Options{Root: p.Dir})
	p.Node = cluster.Nodes[0]
	p.edit("BRANCH a_by_key", "BRANCH a_by_key PARALLELISM 3")
	p.Apply(p.text)
	p.feed()
	p.addRound()
	p.expectRenames(p.renameAll("a", "b"), p.Apply(p.text, "--prune"))
	p.feed()

	p.Exec("d", "ALTER WINDOW PROCESSOR b_hourly RENAME TO x_hourly")
	p.Exec("d", "ALTER INGESTOR b_reader RENAME TO x_reader")
	p.edit("b_hourly", "x_hourly", "b_reader", "x_reader")
	p.feed()

	p.Exec("d", "ALTER BRANCH b_by_key SET PARALLELISM 2")
	p.feed()
	p.Node.AwaitReplicas()
	cluster.Nodes[1].Stop()
	p.feed()
	p.finish()
}

func TestRenamesWithRepairOfFailingSink(t *testing.T) {
	p := newRenamedProgram(t)
	p.Serve()
	sink := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(sink.Close)
	const good, bad = "FILE a_files PATH 'copy.ndjson'", "HTTP a_api"
	p.edit(good, bad, "START;", "CREATE CLIENT a_api TYPE HTTP CONFIG {'endpoint' = '"+sink.URL+"'}; START;")
	p.Apply(p.text)
	p.addRound()
	nodes.Eventually(t, "the sink fails", func() bool {
		return strings.Contains(p.Exec("d", "DESCRIBE EMITTER a_copier"), "503")
	})
	p.edit(bad, good, "a_reader", "x_reader", "a_hourly", "x_hourly")
	if plan := p.Apply(p.text, "--prune"); strings.Count(plan, "d: rename ") != 2 {
		t.Errorf("want 2 renames, got\n%s", plan)
	}
	p.feed()
	p.finish()
}
