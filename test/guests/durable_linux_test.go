// SPDX-License-Identifier: Apache-2.0

package guests

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"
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
