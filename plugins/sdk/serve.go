// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bufio"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-plugin"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// Serve runs the connector process. It should be the only call in main, and does not return.
//
// The host starts the program without arguments. With --descriptor, it prints its descriptor. With
// --attach DIRECTORY, it waits for a host that has this connector directory, and serves in place of the
// installed build. The host then waits for each call without a timeout, so a debugger can stop it.
func Serve(c Connector) {
	if len(os.Args) > 1 && os.Args[1] == "--descriptor" {
		printDescriptor(c)
		os.Exit(0)
	}
	if len(os.Args) == 3 && os.Args[1] == "--attach" {
		fail("--attach: %v", serveAttached(c, os.Args[2]))
	}
	if os.Getenv(pluginv1.Handshake.MagicCookieKey) != pluginv1.Handshake.MagicCookieValue {
		fail("this is the Nervix connector %q; it is started by nervixd. `%s --descriptor` prints its descriptor, "+
			"and `--attach DIRECTORY` serves a node from a debugger.", c.Descriptor.Kind, os.Args[0])
	}
	stderr := os.Stderr
	if err := divertStdout(); err != nil {
		fail("standard output: %v", err)
	}
	if err := watchGuard(); err != nil {
		fail("guard pipe: %v", err)
	}
	data, err := wire.FromFile(os.NewFile(pluginv1.DataFD, "nervix-data"))
	if err != nil {
		fail("data socket: %v", err)
	}
	config, err := setUpTLS()
	if err != nil {
		fail("control connection: %v", err)
	}
	level := new(slog.LevelVar)
	server := NewServer(c, joinShared(data), slog.New(slog.NewJSONHandler(stderr, &slog.HandlerOptions{Level: level})))
	go func() {
		_ = server.Run()
		leave(server.Stopped())
	}()
	plugin.Serve(&plugin.ServeConfig{
		HandshakeConfig:  pluginv1.Handshake,
		VersionedPlugins: pluginv1.Set(&processServer{server, stderr, level}),
		TLSProvider:      func() (*tls.Config, error) { return config, nil },
		GRPCServer:       newControlServer,
		Logger:           hclog.NewNullLogger(),
	})
	os.Exit(0)
}

func newControlServer(options []grpc.ServerOption) *grpc.Server {
	const maxCallBytes = 2 * MaxPartitions * MaxPartitionBytes // an open call holds all partitions
	return grpc.NewServer(append(options, grpc.MaxRecvMsgSize(maxCallBytes))...)
}

// processServer restores standard output and standard error, which go-plugin redirects to a gRPC
// stream that the host does not read. It also applies the host's log level.
type processServer struct {
	*Server
	stderr *os.File
	level  *slog.LevelVar
}

// Configure is the host's first call, and runs after go-plugin has redirected the two files.
func (s *processServer) Configure(ctx context.Context, r *pluginv1.ConfigureRequest) (*pluginv1.ConfigureReply, error) {
	os.Stdout, os.Stderr = s.stderr, s.stderr
	s.level.Set(slog.Level(r.GetLogLevel()))
	return s.Server.Configure(ctx, r)
}

// divertStdout redirects file descriptor 1 to standard error, so that other output cannot corrupt
// the handshake line.
func divertStdout() error {
	keep, err := unix.Dup(1)
	if err != nil {
		return err
	}
	unix.CloseOnExec(keep)
	if err := unix.Dup3(2, 1, 0); err != nil {
		return err
	}
	os.Stdout = os.NewFile(uintptr(keep), "handshake")
	return nil
}

// setUpTLS returns the configuration of the control service. go-plugin announces only a certificate
// that it has generated itself, so os.Stdout becomes a pipe that adds ours to the handshake line.
func setUpTLS() (*tls.Config, error) {
	config, err := pluginv1.NewTLSConfig()
	if err != nil {
		return nil, err
	}
	if !config.ClientCAs.AppendCertsFromPEM([]byte(os.Getenv(pluginv1.HostCertificateVariable))) {
		return nil, errors.New(pluginv1.HostCertificateVariable + " does not hold the host's certificate")
	}
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	stdout, certificate := os.Stdout, base64.RawStdEncoding.EncodeToString(config.Certificates[0].Certificate[0])
	os.Stdout = w
	go func() { // ends with the process
		lines := bufio.NewReader(r)
		for {
			line, err := lines.ReadString('\n')
			if strings.HasSuffix(line, "|grpc|\n") {
				line = line[:len(line)-1] + certificate + "\n"
			}
			_, _ = stdout.WriteString(line)
			if err != nil {
				return
			}
		}
	}()
	return config, nil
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
