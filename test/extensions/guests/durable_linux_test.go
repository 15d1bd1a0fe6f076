// SPDX-License-Identifier: Apache-2.0

package guests

import (
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/wasm/engine/watguest"
)

// A limit on the size of the node's files makes the write of a checkpoint fail.
func TestAFailedWriteEndsTheNode(t *testing.T) {
	// req: W-208, G-007
	t.Parallel()
	a := countingArena(t, 1)
	a.counter("a")
	if err := unix.Prlimit(a.w.node.PID(), unix.RLIMIT_FSIZE, &unix.Rlimit{}, nil); err != nil {
		t.Fatal(err)
	}
	a.feed(item{"a", ""})
	if exit, log := a.w.node.Exit(), a.w.node.Log(); exit != 1 || !strings.Contains(log, "the durable store failed") {
		t.Fatalf("exit %d\n%s", exit, log)
	}
	a.reopen()
	if n := a.counter("a"); n != 3 {
		t.Errorf("counted %d of 3 rows", n)
	}
	a.w.node.Stop()
}

// The source has no end, so only the failure of the store ends this run. The limit on files is below the guest's state and above all else.
func TestAFailedWriteEndsARun(t *testing.T) {
	// req: W-208
	t.Parallel()
	const fields = "at DATETIME, act STRING, n I64"
	folder := t.TempDir()
	large := watguest.Guest{Memory: "256", Bodies: map[string]string{
		"nervix_process_batch": "i32.const 0", "nervix_buffer_capacity": "i32.const 10000000", "nervix_dump_state": "i32.const 10000000",
	}}
	p := guestProgram{
		module: module(t, large), input: fields, relay: "out", output: fields, window: 1, follow: true,
		processors: guestOf("large", "rows_in", "out"), rows: `{"at":"2026-07-01T12:00:00Z","act":"","n":0}` + "\n",
	}
	nodes.WriteFile(t, folder+"/p.nspl", []byte(domainOf("once")+"UPLOAD RESOURCE modules VERSION '"+folder+"/modules';\n"+p.write(t, folder)))
	got := nodes.RunCommand(t, folder, exec.Command("sh", "-c", `ulimit -f 8192 && exec "$0" run p.nspl --data data`, nodes.Built().Daemon))
	if _, last, _ := strings.Cut(got.Stderr, "nervixd: store "); got.Code != 1 || !strings.Contains(last, "state.failed") {
		t.Errorf("exit %d\n%s", got.Code, got.Stderr)
	}
}
