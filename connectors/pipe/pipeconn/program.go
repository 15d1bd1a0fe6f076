// SPDX-License-Identifier: Apache-2.0

package pipeconn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// program is a command in a process group of its own, so that all of it can be ended.
type program struct {
	pipe *os.File // our end of its standard input or output
	// keeper leads the group, and kills it when its own input ends: also when this process was killed.
	keeper  *exec.Cmd
	leash   io.Closer
	exited  chan struct{}
	failure error // valid after exited
	reads   bool  // it has taken a byte of its input
}

// start runs a command, to be written to or else to be read. All else that it prints goes to the log.
func start(command string, env sdk.Environment, written bool) (_ *program, err error) {
	if err := env.Lease.Check(); err != nil {
		return nil, err
	}
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p := &program{keeper: exec.Command("/bin/sh", "-c", "trap '' TERM; read -r line; kill -KILL 0"), exited: make(chan struct{})}
	c := exec.Command("/bin/sh", "-c", command)
	c.Dir, c.Stderr = env.FileRoot, os.Stderr
	c.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "PLUGIN_") || strings.HasPrefix(v, "NERVIX_") })
	if written {
		p.pipe, c.Stdin, c.Stdout = w, r, os.Stderr
		defer r.Close()
	} else {
		p.pipe, c.Stdout = r, w
		defer w.Close()
	}
	p.keeper.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if p.leash, err = p.keeper.StdinPipe(); err == nil {
		err = p.keeper.Start()
	}
	if err != nil {
		return nil, errors.Join(err, p.pipe.Close())
	}
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: p.keeper.Process.Pid}
	if err := c.Start(); err != nil {
		close(p.exited)
		p.end(0, nil)
		return nil, errors.Join(err, p.pipe.Close())
	}
	go func() {
		defer close(p.exited)
		if err := c.Wait(); err != nil {
			p.failure = fmt.Errorf("the command ended with %w", err)
		}
	}()
	return p, nil
}

func (p *program) signal(s syscall.Signal) { _ = syscall.Kill(-p.keeper.Process.Pid, s) }

func (p *program) running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// end waits for the command while grace and lease last, and kills what is left of its group. It says whether the command ended by itself.
func (p *program) end(grace time.Duration, lease *sdk.Lease) bool {
	for began := osclock.Mono(); p.running() && lease.Check() == nil && osclock.Mono().Sub(began) < grace; {
		_ = osclock.Wait(context.Background(), 5*time.Millisecond)
	}
	ended := !p.running()
	p.signal(syscall.SIGKILL)
	_ = p.keeper.Wait()
	return ended
}

// fionread asks Linux how many bytes lie in a pipe.
const fionread = 0x541b

// awaitReading waits until the command has taken some of the first bytes written to it. A pipe takes them also for a command that is misspelt.
func (p *program) awaitReading(written int) error {
	raw, err := p.pipe.SyscallConn()
	for err == nil && !p.reads {
		ran := p.running()
		err = raw.Control(func(fd uintptr) {
			left, unknown := unix.IoctlGetInt(int(fd), fionread)
			p.reads = unknown != nil || left < written
		})
		switch {
		case p.reads:
		case !ran:
			return syscall.EPIPE
		default:
			_ = osclock.Wait(context.Background(), 5*time.Millisecond)
		}
	}
	return err
}
