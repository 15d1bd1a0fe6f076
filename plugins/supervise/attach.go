// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// errNoDebuggee means that no connector waits for a host.
var errNoDebuggee = errors.New("no connector is waiting")

// debuggee is a connector that its author has started with --attach, usually in a debugger.
//
// It listens on the socket KIND.sock beside its descriptor, and accepts one connection. On that it writes
// its handshake line, without a certificate, and then uses it as the data socket. The process is not the
// host's, so it gets no signals: it counts as exited once the data socket is closed. Its calls have no
// timeouts, and it is not pinged.
type debuggee struct {
	net.Conn // the data socket
	control  *grpc.ClientConn
	pid      int

	closing sync.Once
	closed  chan struct{}
}

// attachDebuggee connects to the debuggee of a kind in a connector directory.
func attachDebuggee(ctx context.Context, directory, kind string) (*debuggee, error) {
	// The path of a socket has at most 107 bytes, so the directory is named by its file descriptor.
	opened, err := os.Open(directory)
	if err != nil {
		return nil, errNoDebuggee
	}
	defer opened.Close()
	path := filepath.Join(fmt.Sprintf("/proc/self/fd/%d", opened.Fd()), kind+pluginv1.AttachSuffix)
	data, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ECONNREFUSED) {
		return nil, errNoDebuggee
	}
	if err != nil {
		return nil, err
	}

	d := &debuggee{Conn: data, closed: make(chan struct{})}
	stop := context.AfterFunc(ctx, d.Kill)
	defer stop()
	d.pid, err = trustedPeer(data.(*net.UnixConn))
	if err == nil {
		d.control, err = dialControl(data)
	}
	if err != nil {
		d.Kill()
		return nil, err
	}
	return d, nil
}

// trustedPeer returns the process id of a peer. It fails for a process of another user, which must not get
// the secrets of clients.
func trustedPeer(c *net.UnixConn) (pid int, _ error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	var peer *unix.Ucred
	var peerErr error
	err = raw.Control(func(fd uintptr) {
		peer, peerErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err != nil || peerErr != nil {
		return 0, errors.Join(err, peerErr)
	}
	if int(peer.Uid) != os.Geteuid() {
		return 0, fmt.Errorf("it runs as user %d; run it as the node's user, %d", peer.Uid, os.Geteuid())
	}
	return int(peer.Pid), nil
}

// dialControl reads the handshake line of a debuggee, which sends nothing else before the first call.
func dialControl(data net.Conn) (*grpc.ClientConn, error) {
	line, err := bufio.NewReader(data).ReadSlice('\n')
	if err != nil {
		return nil, fmt.Errorf("no handshake received: %w", err)
	}
	path, begins := strings.CutPrefix(string(line), fmt.Sprintf("1|%d|unix|", pluginv1.Version))
	path, ends := strings.CutSuffix(path, "|grpc|\n")
	if !begins || !ends {
		return nil, fmt.Errorf("%q is not a handshake of protocol version %d", printable(line, shownBytes), pluginv1.Version)
	}
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}
	return grpc.NewClient("passthrough:///localhost",
		grpc.WithContextDialer(dial), grpc.WithNoProxy(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
}

// Close closes the data socket.
func (d *debuggee) Close() error {
	d.closing.Do(func() { close(d.closed) })
	return d.Conn.Close()
}

// Control implements Running.
func (d *debuggee) Control() Control { return pluginv1.NewConnectorClient(d.control) }

// Data implements Running.
func (d *debuggee) Data() net.Conn { return d }

// PID implements Running.
func (d *debuggee) PID() int { return d.pid }

// Exited implements Running.
func (d *debuggee) Exited() <-chan struct{} { return d.closed }

// Reason implements Running.
func (d *debuggee) Reason() string { return "the connection to the attached process has ended" }

// LastLines implements Running. The output goes to the author's terminal.
func (d *debuggee) LastLines() []string { return nil }

// Killed implements Running.
func (d *debuggee) Killed() bool { return false }

// Quit implements Running.
func (d *debuggee) Quit() { d.Kill() }

// Terminate implements Running.
func (d *debuggee) Terminate() { d.Kill() }

// Kill implements Running. It only disconnects.
func (d *debuggee) Kill() { _ = d.Close() }

// Release implements Running.
func (d *debuggee) Release() { _ = d.control.Close() }
