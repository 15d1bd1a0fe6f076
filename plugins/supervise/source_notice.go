// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/nervix-go/nervix/host/node/connector"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// callOpen asks the connector to open the source where it is to resume.
func (s *sourceSession) callOpen(ctx context.Context, l *link, channel uint32) (*pluginv1.OpenSourceReply, error) {
	if why := s.p.forbidden(s.plan.Client, s.plan.Options); why != "" {
		return &pluginv1.OpenSourceReply{Refusal: &pluginv1.Refusal{Message: why, Definitive: true}}, nil
	}
	r := &pluginv1.OpenSourceRequest{Channel: channel, Client: s.plan.Client, Options: s.plan.Options, Identity: s.identity, Position: s.committed}
	r.Framing = s.plan.Framing
	if s.plan.Partitions != nil {
		all, err := s.plan.Partitions(ctx)
		if err != nil {
			return nil, err
		}
		for _, p := range all {
			r.Partitions = append(r.Partitions, &pluginv1.Partition{Number: p.Number, Name: []byte(p.Name), Identity: p.Identity, Position: p.Position})
		}
	}
	if s.plan.Lease.Lapsed() {
		return &pluginv1.OpenSourceReply{Refusal: &pluginv1.Refusal{Message: leaseEnded}}, nil
	}
	r.Lease = s.leaseFor(channel)
	defer s.renewal.repeat()
	return l.control.OpenSource(ctx, r)
}

// notice hands a notice frame on.
func (s *sourceSession) notice(f frame) {
	var body []byte
	if f.body != nil {
		body = f.body.Bytes()
	}
	n, err := parseNotice(body)
	if err != nil {
		s.violated(err)
		return
	}
	s.skipped = n.Skipped
	if events, ok := s.events.(connector.NoticeEvents); ok {
		s.emit(func() { events.SourceNotice(s.epoch, n) })
	}
}

func parseNotice(body []byte) (n connector.Notice, err error) {
	var sent pluginv1.Notice
	if err := proto.Unmarshal(body, &sent); err != nil {
		return n, fmt.Errorf("a notice that cannot be read: %w", err)
	}
	n = connector.Notice{Skipped: sent.GetSkipped(), Unfinished: sent.GetUnfinished(), Retired: sent.GetRetired(), Unread: make(map[string]string)}
	n.Incomplete = sent.GetIncomplete()
	for name, reason := range sent.GetUnread() {
		n.Unread[printable([]byte(name), maxLogged)] = printable([]byte(reason), maxLogged)
	}
	n.Partitions, err = checkPartitions(sent.GetPartitions())
	return n, err
}

// checkPartitions holds partitions to what the node's store can keep.
func checkPartitions(sent []*pluginv1.Partition) (all []connector.Partition, err error) {
	if len(sent) > connector.MaxPartitions {
		return nil, fmt.Errorf("%d partitions, the limit is %d", len(sent), connector.MaxPartitions)
	}
	for _, p := range sent {
		if p.GetNumber() == 0 || len(p.GetName())+len(p.GetIdentity()) > connector.MaxPartitionBytes || len(p.GetPosition()) > connector.MaxPositionBytes {
			return nil, fmt.Errorf("partition %d: numbers begin at 1, name and identity have at most %d bytes together, a position at most %d",
				p.GetNumber(), connector.MaxPartitionBytes, connector.MaxPositionBytes)
		}
		all = append(all, connector.Partition{Number: p.GetNumber(), Name: string(p.GetName()), Identity: p.GetIdentity(), Position: p.GetPosition()})
	}
	return all, nil
}
