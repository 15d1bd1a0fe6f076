// SPDX-License-Identifier: Apache-2.0

package fileconn_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/operator/connector"
)

// awaitGap waits for the nth gap, which must be the last and contain part.
func (k *keeper) awaitGap(n int, part string) {
	k.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		k.mu.Lock()
		gaps := k.gaps
		k.mu.Unlock()
		if len(gaps) == n && strings.Contains(gaps[n-1].Reason, part) {
			return
		}
		if len(gaps) >= n || time.Now().After(deadline) {
			k.Fatalf("gaps %v, want %d, the last with %q", gaps, n, part)
		}
	}
}

func TestEditsOfFollowedFiles(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"a.log", "*.log"} {
		w := newWorld(t)
		long := strings.Repeat("x", 50_000)
		w.write("a.log", "first\n"+long+"\n")
		k := w.keep(w.followPlan(path))
		take := func(want ...string) {
			for _, row := range w.took(k.src, want...) {
				k.src.Session.Acknowledge(row.Epoch, []byte(row.Position))
				k.plan.Position = []byte(row.Position)
			}
		}
		reopen := func() { // as an ingestor does when a single file ends
			if path == "a.log" {
				k.plan.Identity = k.src.State(connector.Open).Identity
				k.src.State(connector.Finished)
				defer k.src.Close()
				k.start()
			}
		}
		take("first", long)

		f, err := os.OpenFile(w.path("a.log"), os.O_WRONLY, 0)
		w.must(err)
		_, err = f.WriteAt([]byte("y"), 5000)
		w.must(err)
		w.must(f.Close())
		w.must(os.Chtimes(w.path("a.log"), time.Time{}, time.Now().Add(time.Second))) // file times are coarse
		reopen()
		k.awaitGap(1, "edited before line 2")

		// A new log is no gap, but a copy that repeats a line is.
		w.write("saved", "new\nold\n")
		w.rename("saved", "a.log")
		reopen()
		take("new", "old")
		w.write("saved", "new\nedited\n")
		w.rename("saved", "a.log")
		reopen()
		take("new", "edited")
		k.awaitGap(2, "replaced by an edited copy")
	}
}
