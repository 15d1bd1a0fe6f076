// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// pipeline draws one form of the way from in.ndjson to the file of that number.
func pipeline(r *rand.Rand, n int) []string {
	either := func(a, b string) string { return []string{a, b}[r.IntN(4)/3] }
	schema, last, more := either("s#", "t#"), either("a#", "b#"), either("", ", note STRING OPTIONAL")
	flush := func() string {
		return either("FLUSH IMMEDIATE", "FLUSH EACH 5ms MAX BATCH SIZE 1MiB") + " ON MESSAGE ERROR LOG"
	}
	const retry = " RETRY POLICY BACKOFF 10ms MAX 1s "
	all := []string{
		"CREATE SCHEMA " + schema + " (n " + either("I64", "I32") + more + ")",
		"CREATE WIRE JSON SCHEMA w# MODE " + either("LOOSE", "STRICT") + " (n INTEGER" + more + ")",
		"CREATE CODEC c# FROM WIRE JSON SCHEMA w# TO SCHEMA " + schema,
		"CREATE RELAY a# SCHEMA " + schema + " UNBRANCHED CAPACITY " + either("4", "8"),
		"CREATE INGESTOR i# FROM FILE files PATH 'in.ndjson' MODE ACK PARALLEL MAX " + either("10", "20") + " ACK TIMEOUT 30s" + retry +
			"ON QUIESCE SUSPEND DECODE USING c# TO a# INHERIT ALL UNBRANCHED " + flush() + " ON GENERAL ERROR LOG",
		"CREATE EMITTER " + either("e#", "f#") + " FROM " + last + " TO FILE files PATH '#.ndjson' MODE ACK" + retry + "ENCODE USING c# INHERIT ALL " + flush() + " ON GENERAL ERROR LOG",
	}
	if last == "b#" {
		all = append(all, "CREATE RELAY b# SCHEMA "+schema+" UNBRANCHED", "CREATE JUNCTION j# FROM a# UNBRANCHED TO b# INHERIT ALL "+flush())
	}
	for i := range all {
		all[i] = strings.ReplaceAll(all[i], "#", fmt.Sprint(n))
	}
	return all
}

// program draws a domain in any order of statements, and tells which pipelines it has.
func program(r *rand.Rand, folder string) (text string, pipelines []int) {
	all := []string{fmt.Sprintf("CREATE CLIENT files TYPE FILE CONFIG {'root' = '%s', 'max_line_bytes' = %d}", folder, 1000+r.IntN(4)/3)}
	pipelines = r.Perm(3)[:2+r.IntN(2)]
	for _, n := range pipelines {
		all = append(all, pipeline(r, n)...)
	}
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return "CREATE DOMAIN d; USE d;\n" + strings.Join(all, ";\n") + ";\n", pipelines
}

func definitionsOf(t *testing.T, text string) (found []string) {
	t.Helper()
	statements, defects := parse.Text(text)
	if len(defects) > 0 {
		t.Fatal(defects)
	}
	for _, p := range statements {
		if _, ok := p.Stmt.(ast.Definition); ok {
			found = append(found, print.Statement(p.Stmt))
		}
	}
	slices.Sort(found)
	return found
}

// do runs nervix with an input and wants exit 0.
func do(t *testing.T, n *nodes.Node, input string, arguments ...string) string {
	t.Helper()
	c := nodes.NervixCommand(t, nil, append([]string{"--context", contextOf(n)}, arguments...)...)
	c.Stdin = strings.NewReader(input)
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%.4000s\n%.4000s", arguments, err, out, input)
	}
	return string(out)
}

// Each program is applied over the one before. An ingestor that both have must not read a line again.
func TestApplyRandomPairs(t *testing.T) {
	if testing.Short() {
		t.Skip("runs many commands")
	}
	t.Parallel()
	d, r := nodes.Start(t, nodes.Options{}), rand.New(rand.NewPCG(12, 2))
	nodes.WriteFile(t, filepath.Join(d.Root, "in.ndjson"), []byte(`{"n":1}`+"\n"))
	var before []int
	var lines [3]int
	for round := range soak.Count(12, 1020) {
		text, pipelines := program(r, d.Root)
		lifecycle := []string{"START;", "START AT NOW;", "", "STOP;"}[r.IntN(min(round+1, 4))]
		do(t, d, text+lifecycle, "apply", "--prune", "-")
		exported := do(t, d, "", "export")
		if diff := cmp.Diff(definitionsOf(t, text), definitionsOf(t, exported)); diff != "" || strings.HasSuffix(exported, "STOP;\n") != (lifecycle == "STOP;") {
			t.Fatalf("round %d, %q: the node differs: %s\n%s", round, lifecycle, diff, exported)
		}
		if out := do(t, d, text+lifecycle, "apply", "--prune", "-"); out != "nothing to do\n" {
			t.Fatalf("round %d, the second time:\n%s", round, out)
		}
		if lifecycle == "STOP;" {
			do(t, d, text+"START;", "apply", "-")
		}
		nodes.Eventually(t, "the sources finish", func() bool {
			return strings.Count(do(t, d, "", "graph", "--format", "dot"), "finished") == len(pipelines)
		})
		for _, n := range pipelines {
			if !slices.Contains(before, n) {
				lines[n]++
			}
			if got := strings.Count(string(nodes.ReadFile(t, filepath.Join(d.Root, fmt.Sprint(n, ".ndjson")))), "\n"); got != lines[n] {
				t.Fatalf("round %d: file %d has %d lines, want %d", round, n, got, lines[n])
			}
		}
		before = pipelines
	}
}

// So many definitions take several requests to send and several pages to read.
func TestApplyManyDefinitions(t *testing.T) {
	t.Parallel()
	d, text := nodes.Start(t, nodes.Options{}), []byte("CREATE DOMAIN d; USE d;")
	for i := range 9000 {
		text = fmt.Appendf(text, "CREATE SCHEMA s%d (a%0100d I64);", i, i)
	}
	for _, want := range []string{"\n9001 changes applied\n", "nothing to do\n"} {
		if out := do(t, d, string(text), "apply", "-"); !strings.HasSuffix(out, want) {
			t.Fatalf("want %q at the end of %.200s", want, out)
		}
	}
}
