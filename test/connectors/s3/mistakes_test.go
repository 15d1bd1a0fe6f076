// SPDX-License-Identifier: Apache-2.0

package s3

import (
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestEmptyPrefixIsReported(t *testing.T) {
	t.Parallel()
	m, p := newMock(t), startNode(t)
	m.put("input/1", rows(9, 9))
	p.Do(program(config(m.URL), reader("mock", "FOLLOW"), toFile, "START"))
	nodes.Contains(t, p.AwaitDescribed("INGESTOR reader", "no object has this prefix"), "s3://mock/in/")
	nodes.Contains(t, p.Do("LIST DOMAINS").Data, "starved")
	m.put("in/1", rows(1, 1))
	awaitOutput(t, p, rows(1, 1))
	m.put("in/1", "")
	m.awaitListings(t)
	if shown := p.Ingestor("reader").Text; strings.Contains(shown, "no object") {
		t.Errorf("the prefix is reported although it had an object:\n%s", shown)
	}
}

func TestRejectedUploadsAreLoggedOnce(t *testing.T) {
	t.Parallel()
	m, p := newMock(t), startNode(t)
	var uploads atomic.Int64
	m.handle(func(w http.ResponseWriter, _ *http.Request) {
		uploads.Add(1)
		http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
	})
	nodes.WriteFile(t, p.Node.Root+"/in", []byte(rows(1, 1)))
	p.Do(program(config(m.URL), fromFile, writer("mock", "10ms"), "START"))
	nodes.Eventually(t, "the upload is retried", func() bool { return uploads.Load() >= 4 })
	if log := p.Node.Log(); strings.Count(log, "publishing failed") != 1 || strings.Count(log, "is unavailable") != 1 {
		t.Errorf("want each message once:\n%s", log)
	}
}

func TestRunFailsWhileTheServiceIsDown(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the run to give up")
	}
	t.Parallel()
	m := newMock(t)
	m.handle(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	done := run(t, t.TempDir(), program(config(m.URL), reader("mock", ""), toFile))
	if done.Code != 1 {
		t.Fatalf("%+v", done)
	}
	nodes.Contains(t, done.Stderr, "the pipeline has stalled: INGESTOR reader", "503")
}

// The signal arrives while START waits for the first response of the service.
func TestRunIsInterruptedWhileStarting(t *testing.T) {
	t.Parallel()
	m, dir := newMock(t), t.TempDir()
	requested := make(chan struct{}, 1)
	m.handle(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case requested <- struct{}{}:
		default:
		}
		<-r.Context().Done()
	})
	nodes.WriteFile(t, dir+"/p.nspl", []byte(program(config(m.URL), reader("mock", ""), toFile, "START")))
	var stderr strings.Builder
	c := exec.CommandContext(t.Context(), nodes.Built().Daemon, "run", "p.nspl")
	c.Dir, c.Stderr = dir, &stderr
	nodes.NoError(t, c.Start())
	nodes.Eventually(t, "the source is opening", func() bool { return len(requested) > 0 })
	nodes.NoError(t, c.Process.Signal(os.Interrupt))
	if err := c.Wait(); c.ProcessState.ExitCode() != 1 || strings.Contains(stderr.String(), "control.") {
		t.Fatalf("%v\n%s", err, &stderr)
	}
	nodes.Contains(t, stderr.String(), "interrupted while the program was starting")
}
