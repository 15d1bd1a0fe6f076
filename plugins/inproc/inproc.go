// SPDX-License-Identifier: Apache-2.0

// Package inproc runs connectors of the SDK in the host's process, for built-in connectors and for
// tests. Control calls are function calls, and the data connection is a wire.Pipe. Frames, credit,
// epochs and sessions use the same code as real processes, so the semantics are the same. Under
// testing/synctest it follows the fake clock.
//
// As in a process, a panic in a method fails only its source or sink. If a call never returns, the host
// stops waiting and abandons its goroutine.
package inproc

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/plugins/wire"
)

// Launcher launches SDK connectors without a process.
type Launcher struct {
	connectors map[string]sdk.Connector
	log        *slog.Logger

	mu      sync.Mutex
	running map[string]*incarnation
}

// New makes a launcher and the catalogue for supervise.Options. log may be nil.
func New(log *slog.Logger, connectors ...sdk.Connector) (*Launcher, map[string]supervise.Installed) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	l := &Launcher{connectors: make(map[string]sdk.Connector), log: log, running: make(map[string]*incarnation)}
	installed := make(map[string]supervise.Installed)
	for _, c := range connectors {
		l.connectors[c.Descriptor.Kind] = c
		installed[c.Descriptor.Kind] = supervise.Installed{Descriptor: c.Descriptor}
	}
	return l, installed
}

// Launch implements supervise.Launcher.
func (l *Launcher) Launch(_ context.Context, c supervise.Installed) (supervise.Running, error) {
	connector, ok := l.connectors[c.Descriptor.Kind]
	if !ok {
		return nil, fault.New(fault.PluginUnknown, "inproc.Launch", ident.Ref{}, c.Descriptor.Kind, nil)
	}
	host, plugin := wire.Pipe()
	i := &incarnation{data: host, exited: make(chan struct{}), killed: make(chan struct{})}
	i.server = sdk.NewServer(connector, plugin, l.log.With("connector", c.Descriptor.Kind))
	go i.run()
	l.mu.Lock()
	l.running[c.Descriptor.Kind] = i
	l.mu.Unlock()
	return i, nil
}

// Crash ends the running incarnation of a kind as the death of a process would: nothing is flushed or answered.
func (l *Launcher) Crash(kind string) {
	l.mu.Lock()
	i := l.running[kind]
	l.mu.Unlock()
	if i != nil {
		i.Kill()
	}
}

type incarnation struct {
	server *sdk.Server
	data   net.Conn
	exited chan struct{}
	killed chan struct{}
	kill   sync.Once
}

// killGrace is how long the calls of a killed connector may take to return. With the graces of a stop it stays within 5 s.
const killGrace = 2 * time.Second

// run serves until the server has let go of everything, or until it was killed and does not.
func (i *incarnation) run() {
	defer close(i.exited)
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = i.server.Run()
	}()
	select {
	case <-served:
		return
	case <-i.killed:
	}
	grace := osclock.NewAlarm(killGrace)
	defer grace.Stop()
	select {
	case <-served:
	case <-grace.C():
	}
}

// Control and the other methods implement supervise.Running.
func (i *incarnation) Control() supervise.Control { return control{i.server} }

// Data is the host's end of the pipe.
func (i *incarnation) Data() net.Conn { return i.data }

// PID is 0: there is no process.
func (i *incarnation) PID() int { return 0 }

// Exited is closed when the server ended.
func (i *incarnation) Exited() <-chan struct{} { return i.exited }

// Reason is the same for every end.
func (i *incarnation) Reason() string { return "ended" }

// Killed reports whether Kill has ended the server.
func (i *incarnation) Killed() bool {
	select {
	case <-i.killed:
		return true
	default:
		return false
	}
}

// LastLines is empty: logs go to the logger directly.
func (i *incarnation) LastLines() []string { return nil }

// Terminate ends the server.
func (i *incarnation) Terminate() { i.server.Abort() }

// Quit ends the server. The stacks are those of the host, so it prints none.
func (i *incarnation) Quit() { i.Kill() }

// Kill ends the server.
func (i *incarnation) Kill() {
	i.kill.Do(func() { close(i.killed) })
	i.server.Abort()
}

// Release has nothing to free.
func (i *incarnation) Release() {}

// control calls the server directly.
type control struct{ s *sdk.Server }

// bounded makes a call that runs the connector's code. As over gRPC, the caller waits no longer than ctx lasts.
func bounded[Request, Reply any](ctx context.Context, call func(context.Context, Request) (*Reply, error), in Request) (*Reply, error) {
	var reply *Reply
	done := make(chan error, 1)
	go func() {
		var err error
		reply, err = call(ctx, in)
		done <- err
	}()
	select {
	case err := <-done:
		return reply, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (c control) Configure(ctx context.Context, in *pluginv1.ConfigureRequest, _ ...grpc.CallOption) (*pluginv1.ConfigureReply, error) {
	return c.s.Configure(ctx, in)
}

func (c control) OpenSource(ctx context.Context, in *pluginv1.OpenSourceRequest, _ ...grpc.CallOption) (*pluginv1.OpenSourceReply, error) {
	return bounded(ctx, c.s.OpenSource, in)
}

func (c control) OpenSink(ctx context.Context, in *pluginv1.OpenSinkRequest, _ ...grpc.CallOption) (*pluginv1.OpenSinkReply, error) {
	return bounded(ctx, c.s.OpenSink, in)
}

func (c control) Reject(ctx context.Context, in *pluginv1.RejectRequest, _ ...grpc.CallOption) (*pluginv1.RejectReply, error) {
	return c.s.Reject(ctx, in)
}

func (c control) Close(ctx context.Context, in *pluginv1.CloseRequest, _ ...grpc.CallOption) (*pluginv1.CloseReply, error) {
	return c.s.Close(ctx, in)
}

func (c control) Ping(ctx context.Context, in *pluginv1.PingRequest, _ ...grpc.CallOption) (*pluginv1.PingReply, error) {
	return c.s.Ping(ctx, in)
}

func (c control) Stop(ctx context.Context, in *pluginv1.StopRequest, _ ...grpc.CallOption) (*pluginv1.StopReply, error) {
	return c.s.Stop(ctx, in)
}

func (c control) Describe(
	ctx context.Context, in *pluginv1.DescribeRequest, _ ...grpc.CallOption,
) (*pluginv1.DescribeReply, error) {
	return bounded(ctx, c.s.Describe, in)
}

func (c control) Checksum(
	ctx context.Context, in *pluginv1.ChecksumRequest, _ ...grpc.CallOption,
) (*pluginv1.ChecksumReply, error) {
	return bounded(ctx, c.s.Checksum, in)
}
