// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/nervix-go/nervix/plugins/descriptor"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// OpenSink implements the control service.
func (s *Server) OpenSink(ctx context.Context, r *pluginv1.OpenSinkRequest) (*pluginv1.OpenSinkReply, error) {
	env, err := s.ready()
	if err != nil {
		return nil, err
	}
	if s.connector.Sink == nil {
		return &pluginv1.OpenSinkReply{
			Refusal: refusal(Definitive(fmt.Errorf("%s is not a sink", s.connector.Descriptor.Kind))),
		}, nil
	}
	env.Log = env.Log.With(pluginv1.SinkLogKey, r.GetName())
	recovery := recovery{env.Log, s.panicked}
	request := sinkRequest(r, env)
	request.Warnings = newWarnings(env.Log)
	var sink Sink
	var reply *pluginv1.OpenSinkReply
	err = recovery.run(func() (err error) {
		plain := s.connector.Sink()
		sink = plain
		if r.GetLease() != 0 {
			closeNow := func() error { return recovery.run(plain.Close) } // the lease calls it on its own goroutine
			sink = leasedSink{s.lease(r.GetChannel(), r.GetLease(), closeNow), plain}
		}
		reply, err = openSink(ctx, sink, plain, request, r)
		return err
	})
	if err != nil {
		if sink != nil {
			_ = recovery.run(sink.Close)
		}
		return &pluginv1.OpenSinkReply{Refusal: refusal(err)}, nil
	}
	c := newSinkChannel(s.ctx, s.conn, r.GetChannel(), sink)
	c.exactlyOnce, c.recovery = r.GetExactlyOnce(), recovery
	if r.GetNotices() {
		c.warnings = request.Warnings
	}
	if !s.add(r.GetChannel(), c) {
		_ = recovery.run(sink.Close)
		return nil, status.Error(codes.FailedPrecondition, "the channel is in use, or the process is stopping")
	}
	go c.run()
	return reply, nil
}

// openSink opens sink, and reads what the host wants to know about its target. plain is the same sink
// without its lease, which shows the interfaces that it implements.
func openSink(
	ctx context.Context, sink, plain Sink, request SinkRequest, r *pluginv1.OpenSinkRequest,
) (*pluginv1.OpenSinkReply, error) {
	_, stages := plain.(Stager)
	_, checksRows := plain.(RowChecker)
	reply := &pluginv1.OpenSinkReply{Stages: stages || r.GetExactlyOnce(), ExactlyOnce: r.GetExactlyOnce()}
	err := sink.Open(ctx, request)
	if err == nil && r.GetExactlyOnce() {
		reply.Token, err = readToken(ctx, sink, r.GetExpectedToken())
	}
	if t := request.Target; err == nil && t != nil && t.Mirrored && t.MayCreate {
		reply.TargetHasRows, err = hasRows(ctx, sink)
	}
	if t := request.Target; t != nil && t.Mirrored && !checksRows {
		request.Warnings.Set(uncheckedRowsWarning, uncheckedRowsWarning)
	}
	if err == nil && checksRows && r.GetCheckEmpty() {
		// The login may lack the privilege to read. That does not keep the sink from writing.
		found, unknown := hasRows(ctx, sink)
		reply.TargetIsEmpty = !found && unknown == nil
	}
	if err == nil {
		err = ctx.Err() // the host gave up meanwhile
	}
	return reply, err
}

func sinkRequest(r *pluginv1.OpenSinkRequest, env Environment) SinkRequest {
	f := r.GetFormat()
	request := SinkRequest{
		Client: r.GetClient(), Options: r.GetOptions(), Environment: env, ID: r.GetId(),
		Format: Format{Name: f.GetName(), Framing: f.GetFraming(), Layout: f.GetLayout(), Message: f.GetMessage()},
		Mode:   descriptor.Mode(r.GetMode()), Window: r.GetWindow(), AckTimeout: time.Duration(r.GetAckTimeout()),
		Pool: Pool{Name: r.GetPool(), Max: r.GetPoolMax()}, ExactlyOnce: r.GetExactlyOnce(),
		Target: targetTable(r.GetTarget()),
	}
	if request.Target != nil {
		request.Target.Source.Client = cutSourceClient(request.Client)
	}
	for _, c := range r.GetValues() {
		request.Values = append(request.Values, descriptor.Column{Name: c.GetName(), Type: c.GetType()})
	}
	return request
}
