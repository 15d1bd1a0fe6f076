// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// OpenSource implements connector.Sources. It waits until the source is open or the connector has
// responded. It returns an error if the connector refuses definitively, if the process cannot be
// started (plugin.checksum, plugin.protocol, plugin.descriptor, plugin.start), if the process exits
// in each of openAttempts attempts, or if ctx ends.
func (h *Host) OpenSource(
	ctx context.Context, plan connector.SourcePlan, events connector.SourceEvents,
) (connector.SourceSession, error) {
	plan.Client, plan.Options = maps.Clone(plan.Client), maps.Clone(plan.Options) // each restart reads them again
	c, err := h.usable(plan.Kind, plan.Client, plan.Ingestor)
	if err != nil {
		return nil, err
	}
	if _, _, err := sourceOptions(&c.Descriptor, &plan); err != nil {
		return nil, err
	}
	metadata, err := wantedMetadata(plan, c.Descriptor.Source.Metadata)
	if err != nil {
		return nil, err
	}
	p, release, err := h.acquire(c, plan.Ingestor)
	if err != nil {
		return nil, err
	}
	defer release()
	s := newSourceSession(p, plan, metadata, events)
	if shown, ok := events.(connector.BackoffEvents); ok {
		s.retrying = shown.SourceBackoff
	}
	go s.run()
	p.attach(s)
	select {
	case err = <-s.first:
	case <-ctx.Done():
		return nil, s.giveUp(ctx)
	}
	if err != nil {
		<-s.done
		return nil, err
	}
	return s, nil
}

// sourceOptions returns the CONFIG and the options of a plan with the defaults of a build, or the reason
// why that build cannot serve the plan.
func sourceOptions(d *descriptor.Descriptor, plan *connector.SourcePlan) (client, options map[string]string, _ error) {
	if d.Source == nil {
		return nil, nil, fault.New(fault.PluginRefused, "supervise.OpenSource", plan.Ingestor,
			"connector "+plan.Kind+" is not a source", nil)
	}
	return checked(plan.Ingestor, d.Client, d.Source.Options, plan.Client, plan.Options)
}

// callOpen asks the connector to open the source where it is to resume.
func (s *sourceSession) callOpen(ctx context.Context, l *link, channel uint32) (*pluginv1.OpenSourceReply, error) {
	// The build may have changed since the session began. If it no longer fits, the session waits for another.
	client, options, err := sourceOptions(l.terms, &s.plan)
	if err == nil {
		_, err = wantedMetadata(s.plan, l.terms.Source.Metadata)
	}
	if err != nil {
		return &pluginv1.OpenSourceReply{Refusal: &pluginv1.Refusal{Message: err.Error()}}, nil
	}
	if why := s.p.forbidden(client, options); why != "" {
		return &pluginv1.OpenSourceReply{Refusal: &pluginv1.Refusal{Message: why, Definitive: true}}, nil
	}
	r := openSourceRequest(&s.plan)
	r.Client, r.Options = client, options
	r.Channel, r.Identity, r.Position, r.Metadata = channel, s.identity, s.committed, s.usedMetadata()
	r.Upgrading, r.HasRead, r.Ordered = s.p.options.Upgrading(), s.plan.HasRead, s.plan.Ordered
	if s.plan.Partitions != nil {
		all, err := s.plan.Partitions(ctx)
		if err != nil {
			return nil, err
		}
		r.Partitions = partitionMessages(all)
	}
	if h := s.plan.Handover; h != nil {
		all, err := h.Partitions(ctx)
		if err != nil {
			return &pluginv1.OpenSourceReply{Refusal: &pluginv1.Refusal{Message: err.Error()}}, nil
		}
		r.Handover = &pluginv1.Handover{
			Id: h.ID, Rewound: h.Rewound, Partitions: partitionMessages(all), FormerGroups: h.FormerGroups,
		}
	}
	if s.plan.History != nil {
		r.History = partitionMessages(s.plan.History())
	}
	if s.plan.Verify != nil {
		r.Verify = partitionMessages(s.plan.Verify())
	}
	if s.plan.Lease.Lapsed() {
		return &pluginv1.OpenSourceReply{Refusal: &pluginv1.Refusal{Message: leaseEnded}}, nil
	}
	r.Lease = s.leaseFor(channel)
	defer s.renewal.repeat()
	reply, err := l.control.OpenSource(ctx, r)
	if err == nil && (!reply.GetExtended() || s.link.terms.Source.Sequence == "") {
		reply.Changed = nil // the source has verified nothing
		for _, p := range r.Verify {
			reply.Changed = append(reply.Changed, p.GetNumber())
		}
	}
	return reply, err
}

// openSourceRequest returns the part of the request that is the same in every epoch.
func openSourceRequest(p *connector.SourcePlan) *pluginv1.OpenSourceRequest {
	f, q := p.Format, p.Quiesce
	framing := cmp.Or(p.Framing, string(f.Framing))
	r := &pluginv1.OpenSourceRequest{
		Framing: framing, Extended: true, Id: p.ID, Name: string(p.Ingestor.Name),
		Format:   &pluginv1.Format{Name: f.Name, Framing: framing, Layout: f.Layout, Message: f.Message},
		Instance: uint32(p.Instance), Instances: uint32(p.Instances), Mode: string(p.Mode), StartSeek: p.Start.Seek,
		Paths: p.Paths, Changes: p.Changes,
		Quiesce: &pluginv1.Quiesce{
			Mode: string(q.Mode), RetryAfter: int64(q.RetryAfter), BufferBytes: q.BufferBytes, DropOldest: q.DropOldest,
		},
	}
	if p.Mode != descriptor.NoAckParallel && p.Mode != descriptor.NoAckSequential {
		r.Window, r.AckTimeout = max(p.CreditRows, p.MaxCreditRows), int64(p.AckTimeout)
	}
	if s := p.Share; s != nil {
		r.Share = &pluginv1.Share{
			Subtask: uint32(s.Subtask.Index), Subtasks: uint32(s.Subtask.Count), NumbersAbove: s.NumbersAbove,
		}
	}
	if p.Start.At != nil {
		ns := p.Start.At.NS()
		r.StartAt = &ns
	}
	return r
}

func partitionMessages(all []connector.Partition) (sent []*pluginv1.Partition) {
	for _, p := range all {
		sent = append(sent, &pluginv1.Partition{
			Number: p.Number, Name: []byte(p.Name), Identity: p.Identity, Position: p.Position,
		})
	}
	return sent
}

// usedMetadata returns the names of the metadata columns that the connector has to send. Its
// sequence column is always among them.
func (s *sourceSession) usedMetadata() (names []string) {
	for i, c := range s.metadata {
		unused := s.plan.Metadata != nil && s.plan.Metadata[i].Unused && !s.plan.Metadata[i].Required
		if !unused || c.Name == s.link.terms.Source.Sequence {
			names = append(names, c.Name)
		}
	}
	return names
}

// abilities are what a source said about itself when it was opened.
type abilities struct{ extended, storesPositions, fails, reports bool }

// accept validates a successful reply and prepares for the frames that follow it.
func (s *sourceSession) accept(reply *pluginv1.OpenSourceReply) (*sourceColumns, []connector.Partition, error) {
	terms := s.link.terms.Source
	offered := terms.Metadata
	s.abilities, s.layouts = abilities{}, layoutTable{}
	if reply.GetExtended() {
		s.abilities = abilities{true, reply.GetStoresPositions(), reply.GetFails(), reply.GetReports()}
		used := s.usedMetadata()
		offered = slices.DeleteFunc(slices.Clone(offered), func(c descriptor.Column) bool {
			return !slices.Contains(used, c.Name)
		})
	}
	partitions, err := checkPartitions(reply.GetPartitions())
	for _, p := range partitions {
		err = cmp.Or(err, checkPositionSize(len(p.Position), s.p.options.Upgrading))
	}
	switch {
	case err != nil:
	case !reply.GetExtended() && (terms.Polled || s.plan.Instances > 1):
		err = errors.New("the connector supports neither polling nor instances; build it with the current SDK")
	case s.plan.Share != nil && !reply.GetShares():
		err = errors.New("the connector cannot divide its partitions among subtasks; install the one of this version")
	case s.plan.Instances > 1 && !reply.GetPartitioned() && !reply.GetStoresPositions():
		err = errors.New("a source with several instances must have partitions or store its own positions")
	default:
		err = s.checkOwned(partitions)
	}
	if err != nil {
		return nil, nil, err
	}
	columns, err := newSourceColumns(offered, s.metadata, reply.GetConstants())
	return columns, partitions, err
}
