// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// A handover sets a group's offsets to the host's positions. The member that is assigned a partition
// does it with its first commit, so the group need not be empty.
//
// It must happen once for each partition, which two records ensure. All commits have the handover's id in
// their metadata, which other members see at once. The host's copies of acknowledged positions have it
// in their identity, which still holds after a user has reset the offsets with Kafka's tools.

// mark returns the metadata of this source's commits.
func (s *source) mark() string {
	if id := s.request.Handover.ID; id != 0 {
		return fmt.Sprintf("%s:%x%s", commitMark, id, s.signature())
	}
	return commitMark + s.signature()
}

// copyFormerGroups adds the offsets of the groups that the ingestor has left to the handover, for the
// partitions of which the host has no position. Release 0.3 kept no copies.
func (s *source) copyFormerGroups(ctx context.Context) error {
	h := &s.request.Handover
	stored, others := s.storedOffsets(h.Partitions, func(origin) bool { return true })
	if others || len(stored) >= int(s.topic.partitions()) {
		return nil
	}
	identity := origin{topic: s.topic.fingerprint(), seek: s.request.Start.Seek, partitions: inGroup}.bytes()
	for _, group := range h.FormerGroups {
		offsets, err := kadm.NewClient(s.admin.Client).FetchOffsets(ctx, group)
		err = cmp.Or(err, offsets.Error())
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return fmt.Errorf("cannot fetch the offsets of the former consumer group %q: %w", group, s.admin.explain(err))
		}
		for id, o := range offsets[s.topic.name] {
			if _, known := stored[id]; known || o.At < 0 {
				continue
			}
			if !s.mayBeOwnCommit(o.Metadata) {
				s.foreign = append(s.foreign, id)
			}
			at := position{offset: o.At - 1, epoch: o.LeaderEpoch, partition: id}
			h.Partitions = append(h.Partitions, sdk.Partition{
				Number: number(id), Name: s.partitionName(id), Identity: identity, Position: at.put(new([positionBytes]byte)),
			})
		}
	}
	return nil
}

// storedOffsets returns the furthest position of each partition of the topic among the entries whose
// origin is wanted. others reports whether some of those entries belong to another topic or source.
func (s *source) storedOffsets(entries []sdk.Partition, wanted func(origin) bool) (all map[int32]position, others bool) {
	all = make(map[int32]position)
	topic := s.topic.fingerprint()
	for _, p := range entries {
		o := parseOrigin(p.Identity)
		at, valid := parsePosition(p.Position)
		best, known := all[at.partition]
		switch {
		case !wanted(o):
		case o.topic != topic:
			others = true
		case valid && (!known || at.offset > best.offset):
			all[at.partition] = at
		}
	}
	return all, others
}

// groupOffsets is storedOffsets for the copies that a group has left since the last START AT. A partition
// has one in each subtask that has read it, and they stay when the domain takes over.
func (s *source) groupOffsets() (all map[int32]position, others bool) {
	seek := s.request.Start.Seek
	return s.storedOffsets(slices.Concat(s.request.Partitions, s.request.Handover.Partitions), func(o origin) bool {
		return o.partitions == inGroup && (seek == 0 || o.seek == seek)
	})
}

// topicReplaced reports whether all the host's positions are of an earlier topic with the same name, as after
// a restore next to a new Kafka cluster.
func (s *source) topicReplaced() bool {
	entries := slices.Concat(s.request.Partitions, s.request.Handover.Partitions)
	entries = slices.DeleteFunc(entries, func(p sdk.Partition) bool {
		at, valid := parsePosition(p.Position)
		return !valid || p.Name != s.partitionName(at.partition)
	})
	stored, others := s.storedOffsets(entries, func(origin) bool { return true })
	return others && len(stored) == 0
}

// pendingMoves returns the offset of each partition whose handover the host has not seen yet. If the host
// has no offsets at all and has not asked for a rewind, the group keeps its own.
func (s *source) pendingMoves(ctx context.Context) (map[int32]kgo.EpochOffset, error) {
	h := s.request.Handover
	if h.ID == 0 {
		return nil, nil
	}
	done, _ := s.storedOffsets(h.Partitions, func(o origin) bool { return o.handover == h.ID })
	earlier, _ := s.storedOffsets(h.Partitions, func(o origin) bool { return o.handover != h.ID })
	if len(done) >= int(s.topic.partitions()) || len(earlier) == 0 && !h.Rewound {
		return nil, nil
	}
	oldest, err := s.listStarts(ctx, time.Time{}, false)
	if err != nil {
		return nil, err
	}
	moves := make(map[int32]kgo.EpochOffset)
	for id := range s.topic.partitions() {
		if _, moved := done[id]; moved {
			continue
		}
		moves[id] = kgo.EpochOffset{Epoch: -1, Offset: oldest[id]}
		if at, ok := earlier[id]; ok {
			moves[id] = kgo.EpochOffset{Epoch: at.epoch, Offset: at.offset + 1}
		}
	}
	return moves, nil
}

// offsetsFetched notes which of the partitions that are about to be assigned have been moved already.
func (s *source) offsetsFetched(_ context.Context, _ *kgo.Client, response *kmsg.OffsetFetchResponse) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.moved = make(map[int32]bool)
	observe := func(id int32, offset int64, metadata *string) {
		text := *cmp.Or(metadata, new(""))
		s.moved[id] = text == s.mark()
		s.observeCommit(id, offset, text)
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			observe(p.Partition, p.Offset, p.Metadata)
		}
	}
	for _, g := range response.Groups { // newer brokers answer in this form
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				observe(p.Partition, p.Offset, p.Metadata)
			}
		}
	}
	return nil
}
