// SPDX-License-Identifier: Apache-2.0

package process

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestASecondSignalEndsANodeWhoseLogIsNotRead(t *testing.T) {
	if os.Getenv("NERVIX_TEST_SIGNALS") == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run="+t.Name())
		child.Env = append(os.Environ(), "NERVIX_TEST_SIGNALS=1")
		if out, err := child.CombinedOutput(); child.ProcessState.ExitCode() != ExitFailure || len(out) > 0 {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	reader, writer, err := os.Pipe()
	require.NoError(t, err)
	defer func() { _ = reader.Close() }()
	Stderr = writer
	go func() { _, _ = writer.Write(make([]byte, 4<<20)) }()
	_, _ = reader.Read(make([]byte, 1)) // that write has begun, and never ends
	ctx, stop := StopSignals()
	defer stop()
	_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
	<-ctx.Done()
	time.Sleep(signalDebounce)
	_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
	<-time.After(30 * time.Second)
	t.Fatal("the process goes on")
}

func TestARepeatedSignalCountsOnce(t *testing.T) {
	for _, c := range []struct {
		second os.Signal
		after  time.Duration
		exits  bool
	}{
		{syscall.SIGTERM, 199 * time.Millisecond, false},
		{syscall.SIGTERM, 201 * time.Millisecond, true},
		{syscall.SIGINT, 0, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			signals, done := make(chan os.Signal), make(chan struct{})
			time.AfterFunc(c.after, func() {
				signals <- c.second
				close(done)
			})
			if got := awaitSignal(signals, syscall.SIGTERM, osclock.After(signalDebounce), done); got != c.exits {
				t.Errorf("%v after %v forces an exit: %v, want %v", c.second, c.after, got, c.exits)
			}
		})
	}
}
