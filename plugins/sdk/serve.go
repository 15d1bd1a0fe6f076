// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// Serve runs the connector process. It should be the only call in main, and does not return.
//
// The host starts the program without arguments. With --descriptor, it prints its descriptor. With
// --attach DIRECTORY, it waits for a host that has this connector directory, and serves in place of the
// installed build. The host then waits for each call without a timeout, so a debugger can stop it.
func Serve(c Connector) {
	switch {
	case len(os.Args) > 1 && os.Args[1] == "--descriptor":
		printDescriptor(c)
		os.Exit(0)
	case len(os.Args) == 3 && os.Args[1] == "--attach":
		fail("--attach: %v", serveAttached(c, os.Args[2]))
	case os.Getenv(pluginv1.CookieVariable) != pluginv1.Cookie:
		fail("this is the Nervix connector %q; it is started by nervixd. `%s --descriptor` prints its descriptor, "+
			"and `--attach DIRECTORY` serves a node from a debugger.", c.Descriptor.Kind, os.Args[0])
	}
	fail("%v", serveHost(c))
}

// serveHost serves the host that has started this process. It returns only after an error.
func serveHost(c Connector) error {
	signal.Notify(make(chan os.Signal, 1), os.Interrupt) // the host decides when to stop
	stdout, err := divertStdout()
	if err != nil {
		return fmt.Errorf("standard output: %w", err)
	}
	defer stdout.Close()
	if err := watchGuard(); err != nil {
		return fmt.Errorf("guard pipe: %w", err)
	}
	data, err := wire.FromFile(os.NewFile(pluginv1.DataFD, "nervix-data"))
	if err != nil {
		return fmt.Errorf("data socket: %w", err)
	}
	mutualTLS, certificate, err := setUpTLS()
	if err != nil {
		return fmt.Errorf("control connection: %w", err)
	}
	listener, err := listenForControl(os.Getenv(pluginv1.SocketDirectoryVariable))
	if err != nil {
		return fmt.Errorf("control connection: %w", err)
	}

	level := new(slog.LevelVar)
	log := slog.New(slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: level}))
	server := NewServer(c, joinShared(data), log)
	go func() {
		_ = server.Run()
		leave(server.Stopped())
	}()
	if err := writeHandshake(stdout, listener, certificate); err != nil {
		return fmt.Errorf("handshake: %w", err)
	}
	return newControlServer(&processServer{server, level}, mutualTLS).Serve(listener)
}

// processServer applies the host's log level.
type processServer struct {
	*Server
	level *slog.LevelVar
}

// Configure implements the control service.
func (s *processServer) Configure(ctx context.Context, r *pluginv1.ConfigureRequest) (*pluginv1.ConfigureReply, error) {
	s.level.Set(slog.Level(r.GetLogLevel()))
	return s.Server.Configure(ctx, r)
}

func newControlServer(service pluginv1.ConnectorServer, options ...grpc.ServerOption) *grpc.Server {
	const maxCallBytes = 2 * MaxPartitions * MaxPartitionBytes // an open call holds all partitions
	s := grpc.NewServer(append(options, grpc.MaxRecvMsgSize(maxCallBytes))...)
	pluginv1.RegisterConnectorServer(s, service)
	return s
}

// listenForControl creates the control socket in a new private directory below parent, or below the
// temporary directory if parent is empty.
func listenForControl(parent string) (net.Listener, error) {
	directory, err := os.MkdirTemp(parent, "")
	if err != nil {
		return nil, err
	}
	return net.Listen("unix", filepath.Join(directory, "grpc"))
}

// writeHandshake writes the address of the control service, in the format of go-plugin.
// certificate is in DER.
func writeHandshake(w io.Writer, control net.Listener, certificate []byte) error {
	encoded := base64.RawStdEncoding.EncodeToString(certificate)
	_, err := fmt.Fprintf(w, "1|%d|unix|%s|grpc|%s\n", pluginv1.Version, control.Addr(), encoded)
	return err
}

// divertStdout redirects file descriptor 1 to standard error, so that other output cannot corrupt
// the handshake line. It returns the former standard output.
func divertStdout() (*os.File, error) {
	keep, err := unix.FcntlInt(1, unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(keep), "handshake"), unix.Dup3(2, 1, 0)
}

// setUpTLS returns the option with which the control service trusts only the host, and its certificate.
func setUpTLS() (_ grpc.ServerOption, certificate []byte, _ error) {
	config, err := pluginv1.NewTLSConfig()
	if err != nil {
		return nil, nil, err
	}
	if !config.ClientCAs.AppendCertsFromPEM([]byte(os.Getenv(pluginv1.HostCertificateVariable))) {
		return nil, nil, errors.New(pluginv1.HostCertificateVariable + " does not hold the host's certificate")
	}
	return grpc.Creds(credentials.NewTLS(config)), config.Certificates[0].Certificate[0], nil
}

// joinShared adds the host's memory file to the data socket. Without a usable one, the socket carries
// everything.
func joinShared(data net.Conn) net.Conn {
	fd, err := strconv.ParseUint(os.Getenv(wire.SharedVariable), 10, 16)
	if err != nil {
		return data
	}
	_ = os.Unsetenv(wire.SharedVariable)
	file := os.NewFile(uintptr(fd), "nervix-shared")
	defer file.Close()
	if shared, err := wire.JoinShared(data, file); err == nil {
		return shared
	}
	return data
}

// leave ends the process after the data socket has closed. After Stop, it exits normally, and the
// host kills the rest of the process group. Otherwise the host has died or disconnected. leave then
// kills the group itself, because watchGuard may not notice before this process exits.
func leave(stopped <-chan struct{}) {
	select {
	case <-stopped:
		os.Exit(0)
	default:
		killGroup()
	}
}

func killGroup() {
	if unix.Getpgrp() == os.Getpid() {
		_ = unix.Kill(-os.Getpid(), unix.SIGKILL)
	}
	_ = unix.Kill(os.Getpid(), unix.SIGKILL)
}

// watchGuard kills this process and its children as soon as the host exits for any reason. Nothing
// is flushed, because a connector must not write once its host is gone.
func watchGuard() error {
	unix.CloseOnExec(pluginv1.GuardFD)
	unix.CloseOnExec(pluginv1.DataFD)
	guard := os.NewFile(pluginv1.GuardFD, "nervix-guard")
	if guard == nil {
		return os.ErrInvalid
	}
	if _, err := guard.Stat(); err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(io.Discard, guard)
		killGroup()
	}()
	return nil
}

func printDescriptor(c Connector) {
	d := c.Descriptor
	self, err := os.Executable()
	if err != nil {
		fail("own path: %v", err)
	}
	f, err := os.Open(self)
	if err != nil {
		fail("own binary: %v", err)
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		fail("own binary: %v", err)
	}
	d.SHA256 = hex.EncodeToString(h.Sum(nil))
	if err := d.Check(); err != nil {
		fail("descriptor: %v", err)
	}
	b, err := d.Marshal()
	if err != nil {
		fail("descriptor: %v", err)
	}
	_, _ = os.Stdout.Write(b)
}

func fail(format string, args ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", args...)
	os.Exit(1)
}
