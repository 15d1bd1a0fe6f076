// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/nervix-go/nervix/plugins/descriptor"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// guard calls the methods of one source under its lease.
type guard struct {
	source   Source
	lease    *Lease // nil on a node without peers
	recovery recovery
}

func (g *guard) call(ctx context.Context, method func(context.Context) error) error {
	if g.lease != nil {
		return g.lease.call(ctx, method)
	}
	return method(ctx)
}

func (g *guard) close() error {
	if g.lease != nil {
		return g.lease.close()
	}
	return g.closeNow()
}

func (g *guard) closeNow() error { return g.recovery.run(g.source.Close) }

// source returns an open source channel, or nil.
func (s *Server) source(id uint32) *sourceChannel {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, _ := s.mu.channels[id].(*sourceChannel)
	return c
}

// OpenSource implements the control service.
func (s *Server) OpenSource(ctx context.Context, r *pluginv1.OpenSourceRequest) (*pluginv1.OpenSourceReply, error) {
	env, err := s.ready()
	if err != nil {
		return nil, err
	}
	d := s.connector.Descriptor
	if s.connector.Source == nil {
		return &pluginv1.OpenSourceReply{Refusal: refusal(Definitive(fmt.Errorf("%s is not a source", d.Kind)))}, nil
	}
	env.Log = env.Log.With(pluginv1.SourceLogKey, r.GetName())
	g := &guard{recovery: recovery{env.Log, s.panicked}}
	err = g.recovery.run(func() error {
		g.source = s.connector.Source()
		return nil
	})
	if err != nil {
		return nil, err
	}
	if r.GetLease() != 0 {
		g.lease = s.lease(r.GetChannel(), r.GetLease(), g.closeNow)
	}
	env.Lease = g.lease
	s.mu.Lock()
	notices, batchBytes, batchRows := s.mu.notices, s.mu.batchBytes, s.mu.batchRows
	s.mu.Unlock()
	upgrading := new(atomic.Bool)
	upgrading.Store(r.GetUpgrading())
	request := sourceRequest(r, env)
	request.Upgrading = upgrading.Load
	opened, err := g.open(ctx, d.Source, request)
	_, polls := g.source.(Poller)
	switch {
	case err != nil:
	case opened.Partitioned && !notices:
		err = Definitive(fmt.Errorf(
			"this source of %s needs a position for each partition, which this version of the node cannot keep",
			d.Kind))
	case d.Source.Polled && !r.GetExtended():
		err = Definitive(fmt.Errorf("this version of the node cannot poll %s; upgrade the node", d.Kind))
	case d.Source.Polled && !polls:
		err = Definitive(fmt.Errorf("the descriptor of %s sets Polled, but its source does not implement sdk.Poller", d.Kind))
	default:
		err = ctx.Err() // the host gave up meanwhile
	}
	if err != nil {
		_ = g.close()
		if isPanic(err) {
			return nil, err
		}
		return &pluginv1.OpenSourceReply{Refusal: refusal(err)}, nil
	}
	omitted := func(name string) bool {
		_, constant := opened.Constants[name]
		return constant || r.GetExtended() && !slices.Contains(r.GetMetadata(), name)
	}
	batch := newBatch(d.Source.Metadata, omitted, batchBytes, batchRows)
	batch.status = newStatus(r.GetExtended())
	batch.bounds = newSnapshotBounds(d, request, opened, g.source)
	c := newSourceChannel(s.ctx, s.conn, r.GetChannel(), g, batch)
	c.terms, c.omitted, c.notices, c.upgrading = d.Source, omitted, notices, upgrading
	if !s.add(r.GetChannel(), c) {
		c.cancel()
		_ = g.close()
		return nil, status.Error(codes.FailedPrecondition, "the channel is in use, or the process is stopping")
	}
	go c.run()
	reply := &pluginv1.OpenSourceReply{
		Identity: opened.Identity, Restarted: opened.Restarted, Detail: opened.Detail, Constants: opened.Constants,
		Partitioned: opened.Partitioned, Partitions: partitionsToHost(opened.Partitions),
	}
	if r.GetExtended() {
		reply.Extended, reply.StoresPositions, reply.Changed = true, opened.StoresPositions, opened.Changed
		reply.AcceptsHandover = opened.AcceptsHandover
		_, reply.Fails = g.source.(Failer)
		_, reply.Shares = g.source.(Sharer)
		_, reply.Reports = g.source.(Reporter)
	}
	return reply, nil
}

// replyMargin is how long before the host's deadline the Open of a network source is cancelled.
const replyMargin = 2 * time.Second

// open calls Open. A server that does not respond must yield the source's own error, which the host
// shows and retries, instead of making the connector look hung. A finite source has no server, and
// may need all the time to seek.
func (g *guard) open(ctx context.Context, terms *descriptor.Source, r SourceRequest) (opened SourceOpened, err error) {
	if deadline, ok := ctx.Deadline(); ok && !terms.Finite {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-replyMargin))
		defer cancel()
	}
	err = g.call(ctx, func(ctx context.Context) (err error) {
		opened, err = recovered(ctx, g.recovery, g.source.Open, r)
		return err
	})
	return opened, err
}

func sourceRequest(r *pluginv1.OpenSourceRequest, env Environment) SourceRequest {
	f, q := r.GetFormat(), r.GetQuiesce()
	request := SourceRequest{
		Client: r.GetClient(), Options: r.GetOptions(), Identity: r.GetIdentity(), Position: r.GetPosition(),
		Environment: env, Partitions: partitionsFromHost(r.GetPartitions()), Framing: r.GetFraming(),
		// A host that names no format has only JSON.
		Format: Format{
			Name: cmp.Or(f.GetName(), "json"), Framing: r.GetFraming(), Layout: f.GetLayout(), Message: f.GetMessage(),
		},
		ID: r.GetId(), Name: r.GetName(), Instance: int(r.GetInstance()), Instances: max(int(r.GetInstances()), 1),
		Mode: descriptor.Mode(r.GetMode()), Window: r.GetWindow(), AckTimeout: time.Duration(r.GetAckTimeout()),
		Quiesce: Quiesce{
			Mode: cmp.Or(descriptor.Quiesce(q.GetMode()), descriptor.Suspend), RetryAfter: time.Duration(q.GetRetryAfter()),
			BufferBytes: q.GetBufferBytes(), DropOldest: q.GetDropOldest(),
		},
		Start: Start{Seek: r.GetStartSeek()}, Verify: partitionsFromHost(r.GetVerify()),
		Paths: r.GetPaths(), Metadata: r.GetMetadata(), HasRead: r.GetHasRead(),
		History: partitionsFromHost(r.GetHistory()), Ordered: r.GetOrdered(), Changes: r.GetChanges(),
	}
	if s := r.GetShare(); s.GetSubtask() < s.GetSubtasks() {
		request.Share = Share{int(s.GetSubtask()), int(s.GetSubtasks()), s.GetNumbersAbove()}
	}
	if h := r.GetHandover(); h != nil {
		request.Handover = Handover{h.GetId(), h.GetRewound(), partitionsFromHost(h.GetPartitions()), h.GetFormerGroups()}
	}
	if r.StartAt != nil {
		request.Start.At = time.Unix(0, r.GetStartAt()).UTC()
	}
	return request
}
