// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestGaps(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	const row = `echo '{"n":2}'`
	for i, c := range []struct{ name, path, change, gap string }{
		{"truncated", "a.log", row + " >a.log", "a.log: records may have been removed"},
		{"rotated away", "a.log", "mkdir old; mv a.log old; " + row + " >a.log", "the one that was read is gone"},
		{"rotated", "a.log", "mv a.log a.log.1; " + row + " >a.log", ""},
		{"truncated in a glob", "*.log", row + " >a.log", "truncated or overwritten"},
		{"rotated away in a glob", "*.log", "mkdir old; mv a.log old; " + row + " >a.log", "disappeared"},
		{"rotated in a glob", "*.log", "mv a.log a.log.1; " + row + " >a.log", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			name := fmt.Sprint("d", i)
			dir := n.Root + "/" + name
			nodes.NoError(t, os.Mkdir(dir, 0o700))
			nodes.WriteFile(t, dir+"/a.log", []byte(strings.Repeat(`{"n":1}`+"\n", 2)))
			awaitRow := func(row string) {
				nodes.Eventually(t, "the output has "+row, func() bool {
					text, _ := os.ReadFile(dir + "/out")
					return strings.Contains(string(text), row)
				})
			}
			s := n.DialFor(t)
			s.CreateDomain(name)
			s.Do(fmt.Sprintf(`CREATE SCHEMA s (n I64);
CREATE RELAY r SCHEMA s UNBRANCHED;
CREATE RELAY firsts SCHEMA s UNBRANCHED;
CREATE INGESTOR feed FROM FILE '%[1]s/%[2]s' FOLLOW DECODE JSON TO r;
CREATE DEDUPLICATOR once FROM r DEDUPLICATE ON n MAX TIME 1h TO firsts;
CREATE EMITTER writer FROM firsts TO FILE '%[1]s/out' ENCODE JSON;`, name, c.path))
			s.Do("START")
			awaitRow(`{"n":1}`)
			s.Do("STOP")
			nodes.RunCommand(t, dir, exec.Command("sh", "-ec", c.change)).Must(t)
			s.Do("START")
			awaitRow(`{"n":2}`)

			var seen struct {
				Gaps int
				Last string `json:"last_gap"`
			}
			var operator struct{ Counting string }
			nodes.Eventually(t, "DESCRIBE shows the gap", func() bool {
				s.Describe("INGESTOR feed", &seen)
				s.Describe("DEDUPLICATOR once", &operator)
				return c.gap == "" || seen.Gaps > 0 && strings.Contains(operator.Counting, "has lost input")
			})
			if seen.Gaps != min(len(c.gap), 1) || !strings.Contains(seen.Last, c.gap) {
				t.Errorf("DESCRIBE shows %+v, want %q", seen, c.gap)
			}
			if c.gap == "" && operator.Counting != "exact" {
				t.Errorf("counting is %q", operator.Counting)
			}
			n.AwaitLog(t, seen.Last)

			counting := operator.Counting
			s.Script("STOP; START")
			s.Describe("DEDUPLICATOR once", &operator)
			if operator.Counting != counting {
				t.Errorf("after a restart, counting is %q, want %q", operator.Counting, counting)
			}
		})
	}
}
