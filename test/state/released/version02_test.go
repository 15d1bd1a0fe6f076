// SPDX-License-Identifier: Apache-2.0

package released

import (
	"encoding/json"
	"fmt"
	"math"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// installation is what the release reported about a single node or cluster before it was archived.
type installation struct {
	Domains map[string]struct {
		Rows   int            // in out.ndjson
		Counts map[string]int // rows that the guest has counted, by location
	}
	Answers []struct{ Args, Lines []string }
}

// unpack412e039 returns the directory of one archived installation and what it must report.
func unpack412e039(t *testing.T, name string) (string, installation) {
	t.Helper()
	var all map[string]installation
	nodes.NoError(t, json.Unmarshal(nodes.ReadFile(t, "testdata/412e039.expected.json"), &all))
	if len(all[name].Domains) == 0 || len(all[name].Answers) == 0 {
		t.Fatalf("no expected results for %s", name)
	}
	return filepath.Join(filepath.Dir(unpack(t, "testdata/412e039.tar.zst").Data), name), all[name]
}

// awaitAnswers verifies that the CLI still prints the recorded lines, in order.
func awaitAnswers(t *testing.T, n *nodes.Node, answers []struct{ Args, Lines []string }) {
	t.Helper()
	cli := nodes.Must(nodes.CLI())
	for _, answer := range answers {
		args := append([]string{"--context", filepath.Join(n.Data, "context.json")}, answer.Args...)
		// Sources report their files only once they have opened them.
		nodes.Eventually(t, fmt.Sprintf("nervix %q prints %q", answer.Args, answer.Lines), func() bool {
			missing := answer.Lines
			for line := range strings.Lines(nodes.RunCommand(t, t.TempDir(), exec.Command(cli, args...)).Stdout) {
				if len(missing) > 0 && strings.TrimSpace(line) == missing[0] {
					missing = missing[1:]
				}
			}
			return len(missing) == 0
		})
	}
}

// checkAnswers verifies the recorded answers, and that the restricted user keeps its password and
// privileges.
func (in installation) checkAnswers(t *testing.T, n *nodes.Node) {
	t.Helper()
	awaitAnswers(t, n, in.Answers)
	config := n.Config()
	config.User, config.Password = "clerk", "fixture password"
	clerk := n.DialWith(t, config)
	clerk.Use("plant")
	clerk.Do("SHOW CREATE SCHEMA reading")
	if reason := clerk.Refused("STOP"); !strings.Contains(reason, "user.denied") {
		t.Errorf("STOP with only READ: %s", reason)
	}
}

// trend is an output row of the counting guest.
type trend struct {
	Location string
	Days     int
	Temp     struct{ Max, Mean float64 }
}

// checkResumes appends a line to the followed file, to a file of the glob and to a new file of each
// domain. Only those rows may be emitted, and the guest must continue from its stored state. It
// leaves the domains stopped and updates the expected counts.
func (in installation) checkResumes(t *testing.T, n *nodes.Node, newFile string) {
	t.Helper()
	const temperature = 40
	files := map[string]string{"Oslo": "in.ndjson", "Lima": "parts/a.ndjson", "Tromsø": "parts/" + newFile}
	s := n.Dial()
	for name, want := range in.Domains {
		dir := filepath.Join(n.Root, name)
		for location, file := range files {
			line := fmt.Sprintf(`{"@timestamp":1767226000000,"station":{"id":%q},`+
				`"readings":[{"place":{"name":%q},"temp":{"max":%d}}]}`+"\n", newFile, location, temperature)
			nodes.AppendFile(t, filepath.Join(dir, file), line)
		}
		total := want.Rows + len(files)
		nodes.Eventually(t, name+" emits the new rows", func() bool { return len(nodes.ReadRows[trend](t, filepath.Join(dir, "out.ndjson"))) >= total })
		s.Use(name)
		s.Do("STOP")
		rows := nodes.ReadRows[trend](t, filepath.Join(dir, "out.ndjson"))
		if len(rows) != total {
			t.Fatalf("%s emitted %d rows, want %d", name, len(rows), total)
		}
		history := map[string][]float64{}
		for _, row := range rows {
			history[row.Location] = append(history[row.Location], row.Temp.Max)
		}
		for location := range files {
			days := want.Counts[location] + 1
			mean := 0.0 // the guest averages the last seven rows
			for _, value := range history[location][len(history[location])-7:] {
				mean += value / 7
			}
			if !slices.ContainsFunc(rows[want.Rows:], func(row trend) bool {
				return row.Location == location && row.Days == days && math.Abs(row.Temp.Mean-mean) < 1e-9
			}) {
				t.Errorf("%s: got %v, want %s with %d days and mean %g", name, rows[want.Rows:], location, days, mean)
			}
			want.Counts[location] = days
		}
		want.Rows = total
		in.Domains[name] = want
	}
}

func TestSingleNodeOf412e039(t *testing.T) {
	t.Parallel()
	dir, want := unpack412e039(t, "single")
	o := nodes.Options{Data: dir + "/data", Root: dir + "/files", Flags: []string{"--allow-exec"}}
	n := nodes.Start(t, o)
	want.checkAnswers(t, n)
	n.Dial().Do("USE resting;", "START;")
	want.checkResumes(t, n, "c.ndjson")
	n.Stop()

	// The second start reads what both versions wrote.
	n = nodes.Start(t, o)
	n.Dial().Do("USE resting;", "START;", "USE weather;", "START;")
	want.checkResumes(t, n, "d.ndjson")
	n.Stop()
}

// The archived Raft log fixes the link addresses: UDP ports 27391 to 27393 on 127.0.0.1.
func TestClusterOf412e039(t *testing.T) {
	t.Parallel()
	dir, want := unpack412e039(t, "cluster")
	var cluster []*nodes.Node
	for _, name := range []string{"n1", "n2", "n3"} {
		cluster = append(cluster, nodes.Launch(t, nodes.Options{Data: filepath.Join(dir, name), Root: dir + "/files"}))
	}
	for _, n := range cluster {
		nodes.NoError(t, n.AwaitReady())
	}
	want.checkAnswers(t, cluster[0])
	cluster[0].AwaitReplicas()
	want.checkResumes(t, cluster[0], "c.ndjson")

	// The migrated positions and guest state also survive a failover.
	for name := range want.Domains {
		cluster[0].Dial().Do("USE "+name+";", "START;")
	}
	cluster[0].AwaitReplicas()
	cluster[1].Kill()
	want.checkResumes(t, cluster[0], "d.ndjson")
}
