// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// overhead is the space that a frame needs in addition to its largest payload, for the metadata,
// position and columns of one row.
const overhead = 1 << 20

// maxFailureBytes limits the reason for which a channel has failed. The host shows 4 KiB of it, after
// it has removed the secrets.
const maxFailureBytes = 32 << 10

// Defaults for settings that the host omits.
const (
	defaultBatchBytes = 256 << 10
	defaultBatchRows  = 4096
)

// Server handles the control calls and the data connection of one connector. [Serve] uses it in a
// connector process, and the in-process adapter uses it directly. Connector authors do not need it.
type Server struct {
	pluginv1.UnimplementedConnectorServer

	connector Connector
	conn      *wire.Conn
	ctx       context.Context // the life of the process or of the adapter
	cancel    context.CancelFunc
	stopped   chan struct{}
	stopOnce  sync.Once
	panicked  func(any) // see RecoverSources

	mu struct {
		sync.Mutex
		configured  bool
		notices     bool
		env         Environment
		batchBytes  int
		batchRows   int
		channels    map[uint32]channel
		leases      map[uint32]*Lease // also of channels that are being opened
		unavailable bool              // no more channels: the data socket is gone
	}
}

// channel is one open source or sink.
type channel interface {
	// frame handles a frame and takes ownership of its body. It does not block.
	frame(h wire.Header, body *memory.Buffer)
	// end closes the source or sink and waits until that is done or ctx ends.
	end(ctx context.Context) error
}

// NewServer returns a server that uses the given data connection. The caller must call
// [Server.Run].
func NewServer(c Connector, data net.Conn, log *slog.Logger) *Server {
	s := &Server{connector: c, conn: wire.New(data, wire.DefaultMaxBody), stopped: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.mu.channels = make(map[uint32]channel)
	s.mu.leases = make(map[uint32]*Lease)
	s.mu.env.Log = cmp.Or(log, slog.New(slog.DiscardHandler))
	return s
}

// Run dispatches frames until the data connection ends. It then closes all sources and sinks and
// returns the read error.
func (s *Server) Run() error {
	var err error
	for {
		h, body, readErr := s.conn.Read(func(wire.Header) error { return nil })
		if readErr != nil {
			err = readErr
			break
		}
		s.mu.Lock()
		c, lease := s.mu.channels[h.Channel], s.mu.leases[h.Channel]
		s.mu.Unlock()
		switch {
		case h.Kind == wire.KindLease && lease != nil && body == nil:
			lease.renew(int64(h.Arg))
		case c != nil:
			c.frame(h, body)
		case body != nil:
			body.Release() // the channel ended while the frame was on its way
		}
	}
	_ = s.conn.Close()
	s.cancel()
	s.closeAll(context.Background())
	return err
}

// Stopped returns a channel that is closed once the host has asked the process to stop and all
// sources and sinks are closed.
func (s *Server) Stopped() <-chan struct{} { return s.stopped }

// Abort closes the data connection, which makes [Server.Run] return.
func (s *Server) Abort() { _ = s.conn.Close() }

func (s *Server) closeAll(ctx context.Context) {
	s.mu.Lock()
	s.mu.unavailable = true
	all := make([]channel, 0, len(s.mu.channels))
	for _, c := range s.mu.channels {
		all = append(all, c)
	}
	clear(s.mu.channels)
	s.mu.Unlock()
	for _, c := range all {
		_ = c.end(ctx)
	}
}

// Configure implements the control service.
func (s *Server) Configure(_ context.Context, r *pluginv1.ConfigureRequest) (*pluginv1.ConfigureReply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.configured {
		return nil, status.Error(codes.FailedPrecondition, "configured already")
	}
	s.mu.configured = true
	limit := int(r.GetMaxBodyBytes())
	if limit <= 0 || limit > wire.DefaultMaxBody {
		limit = wire.DefaultMaxBody
	}
	s.mu.env.FileRoot, s.mu.env.MaxPayload = r.GetFileRoot(), max(limit-overhead, limit/2)
	s.mu.env.Private, s.mu.notices = r.GetPrivateFolders(), r.GetNotices()
	s.mu.batchBytes, s.mu.batchRows = int(r.GetBatchBytes()), int(r.GetBatchRows())
	if s.mu.batchBytes <= 0 {
		s.mu.batchBytes = defaultBatchBytes
	}
	if s.mu.batchRows <= 0 {
		s.mu.batchRows = defaultBatchRows
	}
	d := s.connector.Descriptor
	return &pluginv1.ConfigureReply{
		Kind: d.Kind, Source: d.Source != nil, Sink: d.Sink != nil, Leases: true, SinkControl: true,
	}, nil
}

func (s *Server) ready() (Environment, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.mu.configured || s.mu.unavailable {
		return Environment{}, status.Error(codes.FailedPrecondition, "not configured, or stopping")
	}
	return s.mu.env, nil
}

// add registers a channel; the host sends on it only after the reply.
func (s *Server) add(id uint32, c channel) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.unavailable || s.mu.channels[id] != nil {
		return false
	}
	s.mu.channels[id] = c
	return true
}

func (s *Server) take(id uint32) channel {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.mu.channels[id]
	delete(s.mu.channels, id)
	return c
}

func refusal(err error) *pluginv1.Refusal {
	lost, _ := errors.AsType[gapError](err)
	return &pluginv1.Refusal{
		Message: err.Error(), Definitive: IsDefinitive(err), Gap: lost.reason, MissingTarget: IsTargetError(err),
	}
}

// Reject implements the control service.
func (s *Server) Reject(_ context.Context, r *pluginv1.RejectRequest) (*pluginv1.RejectReply, error) {
	c := s.source(r.GetChannel())
	if c == nil {
		return nil, status.Error(codes.NotFound, "no such source channel")
	}
	c.reject(r.GetPosition())
	return &pluginv1.RejectReply{}, nil
}

// Close implements the control service.
func (s *Server) Close(ctx context.Context, r *pluginv1.CloseRequest) (*pluginv1.CloseReply, error) {
	if c := s.source(r.GetChannel()); c != nil && r.GetAfterLast() {
		select { // the channel still has to receive frames
		case <-c.served:
		case <-ctx.Done():
		}
	}
	c := s.take(r.GetChannel())
	if c == nil {
		return nil, status.Error(codes.NotFound, "no such channel")
	}
	if err := c.end(ctx); err != nil {
		return &pluginv1.CloseReply{Failure: err.Error()}, nil
	}
	return &pluginv1.CloseReply{}, nil
}

// Ping implements the control service.
func (s *Server) Ping(context.Context, *pluginv1.PingRequest) (*pluginv1.PingReply, error) {
	return &pluginv1.PingReply{}, nil
}

// Stop implements the control service.
func (s *Server) Stop(ctx context.Context, _ *pluginv1.StopRequest) (*pluginv1.StopReply, error) {
	s.closeAll(ctx)
	s.stopOnce.Do(func() { close(s.stopped) })
	return &pluginv1.StopReply{}, nil
}
