// SPDX-License-Identifier: Apache-2.0

package fileconn_test

import (
	"context"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/connectors/file/fileconn"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
)

// racingWorld returns a world in which each reading of the clock takes longer than the source waits for a writer.
func racingWorld(t *testing.T) world {
	w := newWorld(t)
	var clock atomic.Int64
	now := func() vtime.Mono { return vtime.MonoFromNS(clock.Add(int64(3 * time.Second))) }
	w.host = hostOf(t, w.root, fileconn.ConnectorAt(now, 100))
	return w
}

// gapWatcher passes on the reasons of the gaps that a source reports.
type gapWatcher struct {
	world
	connector.SourceEvents
	reasons chan string
}

func (g *gapWatcher) OpenSource(
	ctx context.Context, plan connector.SourcePlan, events connector.SourceEvents,
) (connector.SourceSession, error) {
	g.SourceEvents = events
	return g.host.OpenSource(ctx, plan, g)
}

func (g *gapWatcher) SourceNotice(_ uint64, n connector.Notice) {
	for _, gap := range n.Gaps {
		g.reasons <- gap.Reason
	}
}

func TestLateWriteToARotatedFileIsAGap(t *testing.T) {
	w := racingWorld(t)
	old := w.log("a")
	w.say(old, "one\n")
	f := w.follow("a")
	f.took("one")
	f.rotate(1)
	w.write("a", "two\n")
	f.src.State(connector.Finished)

	watcher := &gapWatcher{world: w, reasons: make(chan string, 10)}
	f.src.Close()
	next, err := conformance.OpenSource(t, watcher, f.plan)
	w.must(err)
	defer next.Close()
	w.took(next, "two")
	w.say(old, "late\n")
	select {
	case reason := <-watcher.reasons:
		if !strings.Contains(reason, "kept writing") {
			t.Errorf("got the gap %q", reason)
		}
	case <-time.After(time.Minute):
		t.Error("got no gap")
	}
}

func TestLateWriteToADeletedFileOfAGlobIsAGap(t *testing.T) {
	w := racingWorld(t)
	old := w.log("a.log")
	w.say(old, "one\n")
	k := w.keep(w.followPlan("*.log"))
	k.took("one")
	w.must(os.Remove(w.path("a.log")))
	w.write("b.log", "two\n")
	k.took("two")
	k.lists("b.log")
	w.say(old, "late\n")

	var gaps []connector.Gap
	for deadline := time.Now().Add(time.Minute); len(gaps) == 0 && time.Now().Before(deadline); {
		time.Sleep(5 * time.Millisecond)
		k.mu.Lock()
		gaps = k.gaps
		k.mu.Unlock()
	}
	if len(gaps) != 1 || !strings.Contains(gaps[0].Reason, "kept writing") {
		t.Errorf("got the gaps %v", gaps)
	}
}
