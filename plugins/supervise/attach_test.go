// SPDX-License-Identifier: Apache-2.0

package supervise_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/test/kit/require"
)

// startByHand runs the faulty connector with --attach, and waits until it listens.
func startByHand(t *testing.T, dir string) (*os.Process, *logBook) {
	t.Helper()
	output := &logBook{t: t.Output()}
	cmd := exec.Command(filepath.Join(built, "faulty"), "--attach", ".")
	cmd.Dir, cmd.Stderr, cmd.Env = dir, output, []string{"TMPDIR=" + built}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	output.await(t, "waiting for a node")
	return cmd.Process, output
}

func TestAttachedProcessIsNotPingedAndOutlivesItsHost(t *testing.T) {
	dir := filepath.Join(t.TempDir(), strings.Repeat("longer than the path of a socket ", 4))
	require.NoError(t, os.Mkdir(dir, 0o700))
	installBuild(t, dir, "1", nil)
	process, output := startByHand(t, dir)
	for hosts := 1; hosts <= 2; hosts++ {
		output.awaitMatch(t, regexp.MustCompile(fmt.Sprintf("(?s)(waiting for a node.*){%d}", hosts)))
		h := supervise.New(supervise.FailingPings(supervise.Options{Directory: dir}))
		sink := openSinkIn(t, h, "d")
		for range 20 {
			sink.Write("x")
		}
		status := statusOf(h, "faulty")
		require.Equal(t, status.PID, process.Pid)
		require.Equal(t, status.Restarts, 0)
		sink.Close()
		require.NoError(t, h.Close(context.Background()))
	}
}

func TestInstalledBuildServesWhenTheAttachedOneCannot(t *testing.T) {
	dir := t.TempDir()
	installBuild(t, dir, "1", nil)
	process, _ := startByHand(t, dir)
	h := hostOf(t, supervise.Options{Directory: dir})
	first := openSinkIn(t, h, "a")
	defer first.Close()
	second := openSinkIn(t, h, "b")
	defer second.Close()
	both := running(h)
	if len(both) != 2 || both[0].PID != process.Pid || both[1].PID == process.Pid {
		t.Fatalf("the process %d should serve the first domain alone: %+v", process.Pid, both)
	}

	require.NoError(t, process.Kill())
	first.State(connector.Lost)
	first.State(connector.Open)
	first.Write("x")
}

func TestSocketWithoutAHandshakeIsPassedOver(t *testing.T) {
	dir := t.TempDir()
	installBuild(t, dir, "1", nil)
	t.Chdir(dir)
	listener, err := net.Listen("unix", "faulty.sock")
	require.NoError(t, err)
	var answering sync.WaitGroup
	defer answering.Wait()
	defer listener.Close()
	answering.Go(func() {
		if c, err := listener.Accept(); err == nil {
			_, _ = c.Write([]byte("hello\n"))
			_ = c.Close()
		}
	})

	log := &logBook{t: t.Output()}
	h := hostOf(t, supervise.Options{Directory: dir, Log: slog.New(slog.NewTextHandler(log, nil))})
	openSinkIn(t, h, "d").Close()
	log.await(t, "cannot attach", "is not a handshake")
}
