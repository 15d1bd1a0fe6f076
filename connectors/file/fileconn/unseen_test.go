// SPDX-License-Identifier: Apache-2.0

package fileconn_test

import (
	"os"
	"testing"
	"time"
)

// Between two looks of an open source an empty log is written, copied and cut: all that shows is the copy and the time of the log.
func TestCopyOfAFileThatWasSeenEmpty(t *testing.T) {
	w := newWorld(t)
	w.write("a.log", "")
	f, k := w.follow("a.log"), w.keep(w.followPlan("*.log"))
	w.awaitTick("a.log")
	w.write("a.log.1", "1\n")
	w.must(os.Chtimes(w.path("a.log"), time.Time{}, time.Now()))
	k.took("1")
	f.quietTurn()
	f.quietTurn("1")
	w.grow("a.log", "2\n")
	k.took("2")
	f.took("2")
}
