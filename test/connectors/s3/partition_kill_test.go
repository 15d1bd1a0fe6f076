// SPDX-License-Identifier: Apache-2.0

package s3

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestManyPartitionsSurviveAKill(t *testing.T) {
	t.Parallel()
	partitions := 300
	if os.Getenv("NERVIX_SOAK") != "" {
		partitions = 10_000
	}
	p := startNode(t)
	var input strings.Builder
	for n := 1; n <= 3*partitions; n++ {
		fmt.Fprintf(&input, `{"n":%d,"day":%d}`+"\n", n, n%partitions)
	}
	nodes.WriteFile(t, p.Node.Root+"/in", []byte(input.String()))
	p.Do(program(config("http://127.0.0.1:1"),
		"CREATE SCHEMA visit (n I64, day I64)",
		"CREATE BRANCH daily PARALLELISM 2 SCHEMA item TTL 1h",
		"CREATE RELAY visits SCHEMA visit BRANCHED BY daily",
		"CREATE INGESTOR reader FROM FILE 'in' FOLLOW DECODE JSON TO visits BRANCHED BY daily SET n = input.n % 7",
		"CREATE EMITTER writer PARALLELISM 2 FROM visits TO FILE 'out' PARTITION BY (day) ENCODE JSON", "START"))
	files := func(name string) []string {
		found, _ := filepath.Glob(p.Node.Root + "/out/day=*/" + name)
		return found
	}
	nodes.Eventually(t, "some partitions are written", func() bool { return len(files("*")) > 100 })
	p.Restart()
	for p.Ingestor("reader").Position.Line != int64(3*partitions) {
		before := len(files("*"))
		nodes.Eventually(t, "more is written", func() bool {
			return len(files("*")) > before+500 || p.Ingestor("reader").Position.Line == int64(3*partitions)
		})
	}
	open := map[string]bool{}
	for _, pid := range p.Node.Children() {
		descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
		for _, descriptor := range descriptors {
			if name, _ := os.Readlink(descriptor); strings.Contains(name, "/part-") {
				open[name] = true
			}
		}
	}
	if len(open) > 2*32 {
		t.Errorf("two subtasks keep %d files open", len(open))
	}
	var output strings.Builder
	for _, name := range files("*") {
		output.Write(nodes.ReadFile(t, name))
	}
	wantAll(t, output.String(), 3*partitions, 3*partitions)
	if len(files("part-0.ndjson")) == 0 || len(files("part-1.ndjson")) == 0 {
		t.Error("a subtask has no files of its own")
	}
	nodes.Contains(t, p.Do("SHOW CREATE EMITTER writer").Text, "PARTITION BY (day)")
	nodes.Contains(t, p.Do("DESCRIBE EMITTER writer").Text, "partition_by")
}
