// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// OpenSink implements the control service.
func (s *Server) OpenSink(ctx context.Context, r *pluginv1.OpenSinkRequest) (*pluginv1.OpenSinkReply, error) {
	env, err := s.ready()
	if err != nil {
		return nil, err
	}
	if s.connector.Sink == nil {
		return &pluginv1.OpenSinkReply{Refusal: refusal(Definitive(fmt.Errorf("%s is not a sink", s.connector.Descriptor.Kind)))}, nil
	}
	sink := s.connector.Sink()
	if r.GetLease() != 0 {
		sink = leasedSink{s.lease(r.GetChannel(), r.GetLease(), sink.Close), sink}
	}
	err = sink.Open(ctx, SinkRequest{Client: r.GetClient(), Options: r.GetOptions(), Environment: env})
	if err == nil {
		err = ctx.Err() // the host gave up meanwhile
	}
	if err != nil {
		_ = sink.Close()
		return &pluginv1.OpenSinkReply{Refusal: refusal(err)}, nil
	}
	c := newSinkChannel(s.ctx, s.conn, r.GetChannel(), sink)
	if !s.add(r.GetChannel(), c) {
		_ = sink.Close()
		return nil, status.Error(codes.FailedPrecondition, "the channel is in use, or the process is stopping")
	}
	go c.run()
	return &pluginv1.OpenSinkReply{}, nil
}
