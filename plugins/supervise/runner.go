// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// childEnvironment is what every connector inherits. It gets other variables, which may hold secrets,
// only if its descriptor names them.
var childEnvironment = []string{"PATH", "HOME", "TMPDIR", "TZ", "LANG", "LC_ALL", "SSL_CERT_FILE", "SSL_CERT_DIR", "GODEBUG"}

// inherited returns the host's variables of these names, as NAME=value.
func inherited(names []string) (env []string) {
	for _, name := range names {
		if value, ok := os.LookupEnv(name); ok {
			env = append(env, name+"="+value)
		}
	}
	return env
}

// runner starts one connector process for go-plugin: in a process group of its own, with the data socket and the guard pipe, and with
// its output read by us. It implements go-plugin's runner.Runner.
type runner struct {
	cmd  *exec.Cmd
	path string
	log  *outputLog

	guard          *os.File // our end; closing it ends the process
	stdout, stderr outputPipe
	handshake      *io.PipeReader
	stderrStub     io.ReadCloser

	pid    int
	exited chan struct{}
	output sync.WaitGroup
	mu     struct {
		sync.Mutex
		started bool
		aborted bool
		reason  string
		strays  []string
	}
}

// newRunner prepares a start. data is the child's end of the data socket; Start closes it. env comes from go-plugin.
func newRunner(path string, env []string, data *os.File, log *slog.Logger) (*runner, error) {
	guardChild, guard, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(path)
	cmd.Env = append(env, inherited(childEnvironment)...)
	cmd.ExtraFiles = []*os.File{data, guardChild}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return &runner{
		cmd: cmd, path: path, log: newOutputLog(log), guard: guard, stderrStub: io.NopCloser(strings.NewReader("")),
		exited: make(chan struct{}),
	}, nil
}

// Start implements runner.Runner.
func (r *runner) Start(context.Context) error {
	outR, outW, err := os.Pipe()
	if err != nil {
		return err
	}
	errR, errW, err := os.Pipe()
	if err != nil {
		return errors.Join(err, outR.Close(), outW.Close())
	}
	r.cmd.Stdout, r.cmd.Stderr = outW, errW
	err = r.spawn()
	for _, f := range append([]*os.File{outW, errW}, r.cmd.ExtraFiles[:2]...) { // further ones are lent
		_ = f.Close()
	}
	if err != nil {
		_, _ = outR.Close(), errR.Close()
		_ = r.guard.Close()
		close(r.exited)
		return err
	}
	var lines *io.PipeWriter
	r.handshake, lines = io.Pipe()
	r.output.Add(2)
	r.stdout.file, r.stderr.file = outR, errR
	go r.readStdout(lines)
	go func() {
		defer r.output.Done()
		defer errR.Close()
		readLines(&r.stderr, r.log.line)
	}()
	go r.reap()
	return nil
}

// spawn starts the process unless abort came first.
func (r *runner) spawn() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.aborted {
		return errors.New("the start was canceled")
	}
	// A stopped connector cannot see its guard pipe close, and would keep its locks after the node
	// died. SIGCONT lets it kill its process group. Unlike SIGKILL, it is harmless when the kernel
	// sends it because only the starting thread has exited.
	r.cmd.SysProcAttr.Pdeathsig = syscall.SIGCONT
	if err := r.cmd.Start(); err != nil {
		return err
	}
	r.mu.started, r.pid = true, r.cmd.Process.Pid
	return nil
}

// abort kills the process, or keeps it from being started.
func (r *runner) abort() {
	r.mu.Lock()
	r.mu.aborted = true
	r.mu.Unlock()
	r.signal(true, unix.SIGKILL)
}

// readStdout passes the handshake line on and treats everything else as output of the connector.
func (r *runner) readStdout(handshake *io.PipeWriter) {
	defer r.output.Done()
	defer r.stdout.file.Close()
	defer handshake.Close()
	passed := false
	readLines(&r.stdout, func(line []byte) {
		if !passed && isHandshake(line) {
			passed = true
			line = bytes.TrimRight(line, "=") // go-plugin rejects the padding of the certificate's base64
			_, _ = handshake.Write(append(line, '\n'))
			return
		}
		if !passed {
			r.mu.Lock()
			if len(r.mu.strays) < 3 {
				r.mu.strays = append(r.mu.strays, printable(line, 200))
			}
			r.mu.Unlock()
		}
		r.log.line(line)
	})
}

// maxHandshake is the longest handshake line. go-plugin stops reading within a line of 64 KiB, and its writer would wait for ever.
const maxHandshake = 32 << 10

// isHandshake recognizes `core|version|unix|path|grpc|cert`.
func isHandshake(line []byte) bool {
	parts := strings.SplitN(string(line[:min(len(line), 64)]), "|", 4)
	if len(line) > maxHandshake || len(parts) < 4 || parts[2] != "unix" && parts[2] != "tcp" {
		return false
	}
	_, err := strconv.Atoi(parts[0])
	return err == nil
}

// reap waits for the process, takes its group along while the number is still its own, and then reaps it.
func (r *runner) reap() {
	var info unix.Siginfo
	for {
		err := unix.Waitid(unix.P_PID, r.pid, &info, unix.WEXITED|unix.WNOWAIT, nil)
		if !errors.Is(err, unix.EINTR) {
			break
		}
	}
	_ = unix.Kill(-r.pid, unix.SIGKILL)
	_ = r.cmd.Wait()
	_ = r.guard.Close()
	r.stdout.end()
	r.stderr.end()
	r.output.Wait()
	head := r.log.finish(crashed(r.cmd.ProcessState))
	reason := r.cmd.ProcessState.String()
	if head != "" {
		reason += ": " + head
	}
	r.mu.Lock()
	r.mu.reason = reason
	r.mu.Unlock()
	close(r.exited)
}

// crashed reports whether a process failed by itself instead of exiting cleanly or being killed.
func crashed(state *os.ProcessState) bool {
	signal := signalOf(state)
	return state != nil && !state.Success() && signal != unix.SIGKILL && signal != unix.SIGTERM
}

// signalOf returns the signal that has ended a process, or -1.
func signalOf(state *os.ProcessState) unix.Signal {
	if state == nil {
		return -1
	}
	status, _ := state.Sys().(syscall.WaitStatus)
	return status.Signal()
}

// quit sends SIGQUIT, at which a Go program prints the stacks of its goroutines and exits.
func (r *runner) quit() {
	select {
	case <-r.exited:
		return
	default:
	}
	// Other programs would dump their core, which holds secrets and payloads.
	_ = unix.Prlimit(r.pid, unix.RLIMIT_CORE, &unix.Rlimit{}, nil)
	r.log.expectStacks()
	r.signal(false, unix.SIGQUIT)
}

func (r *runner) reasonText() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.reason
}

// signal reaches the process or, negative, its group. After the end it does nothing.
func (r *runner) signal(group bool, sig unix.Signal) {
	r.mu.Lock()
	started := r.mu.started
	r.mu.Unlock()
	if !started {
		return
	}
	select {
	case <-r.exited:
		return
	default:
	}
	pid := r.pid
	if group {
		pid = -pid
	}
	_ = unix.Kill(pid, sig)
}

// Kill implements runner.Runner.
func (r *runner) Kill(context.Context) error {
	r.signal(true, unix.SIGKILL)
	return nil
}

// Wait implements runner.Runner.
func (r *runner) Wait(ctx context.Context) error {
	select {
	case <-r.exited:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Diagnose implements runner.Runner: what a person needs when the handshake failed.
func (r *runner) Diagnose(context.Context) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.mu.strays) == 0 {
		return "nothing was written to standard output of " + r.path
	}
	return fmt.Sprintf("standard output of %s began with %q; a connector must leave standard output to the SDK", r.path, r.mu.strays)
}

// Stdout, Stderr, Name, ID and the address translation implement runner.Runner.
func (r *runner) Stdout() io.ReadCloser { return r.handshake }

// Stderr is empty: outputLog reads the real one.
func (r *runner) Stderr() io.ReadCloser { return r.stderrStub }

// Name is the path.
func (r *runner) Name() string { return r.path }

// ID is the process number.
func (r *runner) ID() string { return strconv.Itoa(r.pid) }

// PluginToHost translates nothing.
func (r *runner) PluginToHost(network, addr string) (string, string, error) {
	return network, addr, nil
}

// HostToPlugin translates nothing.
func (r *runner) HostToPlugin(network, addr string) (string, string, error) {
	return network, addr, nil
}
