// SPDX-License-Identifier: Apache-2.0

package supervise_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/test/kit/require"
)

// gone says whether a process has ended; a zombie that nobody reaps has.
func gone(pid int) bool {
	s := processState(pid)
	return s == 0 || s == 'Z' || s == 'X'
}

// processState is the letter the kernel shows for a process, 0 if there is none.
func processState(pid int) byte {
	b, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return 0
	}
	return b[strings.LastIndexByte(string(b), ')')+2]
}

// freeze stops a process and waits until it stands still.
func freeze(t *testing.T, pid int) {
	t.Helper()
	if !freezes(t, pid) {
		t.Fatal("it has ended")
	}
}

// freezes does that and says whether there was such a process.
func freezes(t *testing.T, pid int) bool {
	t.Helper()
	if pid == 0 || unix.Kill(pid, unix.SIGSTOP) != nil {
		return false
	}
	var stopped bool
	require.Eventually(t, "the process stops or ends", func() bool {
		stopped = processState(pid) == 'T'
		return stopped || gone(pid)
	})
	return stopped
}

func awaitGone(t *testing.T, what string, pid int) {
	t.Helper()
	// The promised bound is 5 s on an idle machine.
	require.Eventually(t, fmt.Sprintf("%s %d is gone", what, pid), func() bool { return gone(pid) })
}

// beHost is a host that a test kills: it opens a source and prints its connector's process.
func beHost(dir string) {
	installed, _ := supervise.Discover(dir)
	h := supervise.New(supervise.Options{Connectors: installed, Log: slog.New(slog.NewTextHandler(os.Stderr, nil))})
	_, err := h.OpenSource(context.Background(), plan("faulty", "child_open", ""), nothing{})
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Println("connector", statusOf(h, "faulty").PID)
	select {}
}

func TestHostKilled(t *testing.T) {
	// req: P-008
	// req: B01
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "SUPERVISE_TEST_HOST="+built)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	logs, err := cmd.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	child := 0
	for in := bufio.NewScanner(logs); child == 0 && in.Scan(); {
		if i := strings.Index(in.Text(), "child "); i >= 0 {
			_, _ = fmt.Sscanf(in.Text()[i:], "child %d", &child)
		}
	}
	var pid int
	if _, err := fmt.Fscanf(out, "connector %d", &pid); err != nil || child == 0 {
		t.Fatalf("child %d: %v", child, err)
	}
	if gone(pid) || gone(child) {
		t.Fatal("the connector does not run")
	}
	require.NoError(t, cmd.Process.Kill())
	_ = cmd.Wait()
	awaitGone(t, "connector", pid)
	awaitGone(t, "its child", child)
}

type nothing struct{}

func (nothing) SourceBatch(_ uint64, b arrow.RecordBatch, _ int64) { b.Release() }

func (nothing) SourceState(connector.SourceStatus) {}

func TestStubbornConnectorIsKilled(t *testing.T) {
	// req: P-008
	h, book := newHost(t)
	src := open(t, h, plan("faulty", "", ""))
	src.State(connector.Open)
	pid := statusOf(h, "faulty").PID
	freeze(t, pid) // hears neither the request nor TERM
	if err := h.Close(t.Context()); err != nil {
		t.Error(err)
	}
	if !gone(pid) {
		t.Error("it survived")
	}
	if st := statusOf(h, "faulty"); st.State != "stopped" {
		t.Errorf("%+v", st)
	}
	book.await(t, "connector stopped", "signal: killed")
	src.Close()
}

func TestHangingSourceHoldsNobodyUp(t *testing.T) {
	// req: P-008
	h, _ := newHost(t)
	src := open(t, h, plan("faulty", "hang_close", ""))
	src.State(connector.Open)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := src.Session.Close(ctx); err == nil {
		t.Error("the close of a source that hangs succeeded")
	}
	if err := h.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestOrderlyStopTakesChildrenAlong(t *testing.T) {
	// req: P-008
	h, book := hostWith(t, supervise.LongGrace)
	src := open(t, h, plan("faulty", "child_open", ""))
	src.State(connector.Open)
	book.await(t, "child ")
	var child int
	log := book.String()
	if _, err := fmt.Sscanf(log[strings.Index(log, "child "):], "child %d", &child); err != nil {
		t.Fatal(err)
	}
	src.Close()
	require.NoError(t, h.Close(t.Context()))
	awaitGone(t, "child", child)
	book.await(t, "exit status 0")
}

func TestNoSecretsInArgumentsOrEnvironment(t *testing.T) {
	// req: P-011
	t.Setenv("HOST_ONLY", "hunter2")
	h, book := newHost(t)
	p := plan("faulty", "", "")
	p.Options["secret"] = "swordfish"
	src := open(t, h, p)
	defer src.Close()
	src.State(connector.Open)
	proc := filepath.Join("/proc", strconv.Itoa(statusOf(h, "faulty").PID))
	for _, f := range []string{"environ", "cmdline"} {
		b, err := os.ReadFile(filepath.Join(proc, f))
		if err != nil || len(b) == 0 {
			t.Fatal(err)
		}
		if strings.Contains(string(b), "hunter2") || strings.Contains(string(b), "swordfish") {
			t.Errorf("a secret is in %s", f)
		}
	}
	if strings.Contains(book.String(), "swordfish") {
		t.Error("a secret is in the log")
	}
}

func TestLongTemporaryDirectory(t *testing.T) {
	// req: B06, B08
	long := filepath.Join(t.TempDir(), strings.Repeat("d", 150))
	require.NoError(t, os.Mkdir(long, 0o700))
	t.Setenv("TMPDIR", long)
	h, _ := newHost(t)
	src := open(t, h, plan("faulty", "", ""))
	defer src.Close()
	src.State(connector.Open)
}

func TestStoppedConnectorIsNoticed(t *testing.T) {
	// req: P-007
	h, book := newHostPinging(t)
	src := open(t, h, plan("faulty", "", ""))
	defer src.Close()
	for frozen := false; !frozen; { // a slow machine may have it ended for a late answer before
		src.State(connector.Open)
		frozen = freezes(t, statusOf(h, "faulty").PID)
	}
	src.State(connector.Lost)
	src.State(connector.Open)
	book.await(t, "the node killed it: no response to a ping")
}

func TestStopDuringStart(t *testing.T) {
	// req: P-008
	h, book := hostWith(t, supervise.EndlessStart)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := h.OpenSource(ctx, plan("silent", "", ""), nothing{}); !fault.Has(err, fault.PluginHung) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%v", err)
	}
	closeWhileStarting(t, h)
	if strings.Contains(book.String(), "could not be started") {
		t.Errorf("a start that was called off is logged as a failure:\n%s", book.String())
	}
}

// A helper in a session of its own outlives its connector and keeps its output, data socket and guard open, in silence or writing.
func TestHelperThatKeepsDescriptorsHoldsNobodyUp(t *testing.T) {
	// req: P-008
	for _, mode := range []string{"daemon_open", "babbler_open"} {
		t.Run(mode, func(t *testing.T) {
			h, book := hostWith(t, supervise.LongGrace)
			endHelpers := func() {
				for _, m := range regexp.MustCompile(`line="sleeper (\d+)"`).FindAllStringSubmatch(book.String(), -1) {
					if pid, err := strconv.Atoi(m[1]); err == nil {
						_ = unix.Kill(pid, unix.SIGKILL)
					}
				}
			}
			defer endHelpers() // one that writes ends with its pipe
			src := open(t, h, plan("faulty", mode, ""))
			src.State(connector.Open)
			require.NoError(t, unix.Kill(statusOf(h, "faulty").PID, unix.SIGKILL))
			src.State(connector.Lost)
			until(src, 2, "1000")
			src.Close()
			closesWithout(t, h, endHelpers)
			book.await(t, "connector stopped", "exit status 0") // asking was enough
		})
	}
}

func TestConnectorWithoutItsDataSocketIsReplaced(t *testing.T) {
	// req: P-007
	h, book := hostWith(t, supervise.PatientPings)
	sink := conformance.OpenSink(t, h, sinkPlan("shutdown_publish", filepath.Join(t.TempDir(), "once")))
	defer sink.Close()
	sink.State(connector.Open)
	sink.Offer("a")
	book.await(t, "closed its data socket")
	sink.State(connector.Open)
}

func TestDescriptorThatIsNoFileIsPassedOver(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, unix.Mkfifo(filepath.Join(dir, "file.json"), 0o600))
	if found, problems := supervise.Discover(dir); len(found) != 0 || !strings.Contains(fmt.Sprint(problems), "file.json is not a regular file") {
		t.Errorf("%v, %v", found, problems)
	}
}
