// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"

	"google.golang.org/grpc"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// serveAttached serves one host after another that uses the given connector directory. It logs to standard
// error at all levels, and returns only after an error.
func serveAttached(c Connector, directory string) error {
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	path := filepath.Join(directory, c.Descriptor.Kind+pluginv1.AttachSuffix)
	for {
		data, err := acceptHost(path, log)
		if err != nil {
			return err
		}
		log.Info("a node has attached")
		if err := serveConnection(c, data, log); err != nil {
			return err
		}
	}
}

// acceptHost returns the first connection to a new socket at path, and removes the socket.
func acceptHost(path string, log *slog.Logger) (net.Conn, error) {
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == fs.ModeSocket {
		_ = os.Remove(path) // left by an interrupted run; Listen reports a failure
	}
	listener, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("%w; give a short path to the directory of the node's --connectors", err)
	}
	defer listener.Close()
	log.Info("waiting for a node to start the connector", "socket", path)
	return listener.Accept()
}

// serveConnection serves a host until it closes data. The control service needs no TLS, because only this
// user can enter the directory of its socket.
func serveConnection(c Connector, data net.Conn, log *slog.Logger) error {
	defer data.Close()
	directory, err := os.MkdirTemp("", "")
	if err != nil {
		return err
	}
	defer os.RemoveAll(directory)
	listener, err := net.Listen("unix", filepath.Join(directory, "grpc"))
	if err != nil {
		return err
	}
	// This is the handshake line of go-plugin, without a certificate.
	if _, err := fmt.Fprintf(data, "1|%d|unix|%s|grpc|\n", pluginv1.Version, listener.Addr()); err != nil {
		log.Warn("the node has left before the handshake", "error", err)
		return listener.Close()
	}

	server := NewServer(c, data, log)
	control := newControlServer(nil)
	pluginv1.RegisterConnectorServer(control, server)
	served := make(chan error)
	go func() { served <- control.Serve(listener) }()
	_ = server.Run()
	control.Stop()
	if err := <-served; !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}
