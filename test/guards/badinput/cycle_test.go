// SPDX-License-Identifier: Apache-2.0

package badinput

import (
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func emitterTo(path string) string {
	return "CREATE EMITTER back FROM items TO FILE files PATH '" + path + `' MODE ACK RETRY POLICY BACKOFF 50ms MAX 200ms ENCODE USING item_codec
  INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG`
}

func TestCycleOverFiles(t *testing.T) {
	t.Parallel()
	b := newBench(t, goods(1, 3))
	refused := func(text string, words ...string) {
		t.Helper()
		nodes.Contains(t, b.s.Refused(text), words...)
		b.s.Do("BEGIN")
		nodes.Contains(t, b.s.Refused(text), words...)
		b.s.Do("REVERT")
	}
	refused(emitterTo("in.ndjson"), "model.cycle", `EMITTER back -> file "`+b.p.root+`/in.ndjson" -> INGESTOR feed -> RELAY items -> EMITTER back`)

	// A second domain may read what the first writes, but not write what the first reads.
	second := program{root: b.p.root, in: "out.ndjson", out: "end.ndjson", stopped: true}.text()
	b.s.Do(strings.NewReplacer(" d;", " second;", "damaged.ndjson", "damaged2.ndjson").Replace(second))
	refused(emitterTo("in.ndjson"), "INGESTOR feed of domain d", "out.ndjson")

	// A link closes the cycle behind the back of the node.
	b.s.Do(emitterTo("link.ndjson"))
	nodes.NoError(t, os.Symlink("in.ndjson", b.p.root+"/link.ndjson"))
	refused("START", "model.cycle", "link.ndjson")

	// The folder opens all the same, and the cycle can be taken apart.
	b.n.Stop()
	b.s = nodes.Start(t, nodes.Options{Data: b.n.Data, Root: b.p.root}).Dial()
	b.s.Do("USE second;", "CREATE SCHEMA other (n I64);", "DROP EMITTER back;", "USE d;")
	b.cycle("START")
	b.s.Do("USE second")
	b.cycle("START")
	sameLines(t, b.p.root+"/end.ndjson", lines(goods(1, 3))...)
}
