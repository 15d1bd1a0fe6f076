// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// origin is the identity that the host stores with each partition's position.
type origin struct {
	topic [16]byte
	// seek is the sdk.Start.Seek under which the partition was first read.
	seek uint64
	// partitions is how many the topic had then. Later ones are read from their first record.
	// It is inGroup if the position is a copy of a group's offset.
	partitions int32
	// handover is the sdk.Handover.ID under which the position was stored.
	handover uint64
}

const (
	// originBytes is the length of an origin without a handover, which is all that release 0.3 reads.
	originBytes = 28
	inGroup     = -1
)

func (o origin) bytes() []byte {
	b := binary.LittleEndian.AppendUint64(o.topic[:], o.seek)
	b = binary.LittleEndian.AppendUint32(b, uint32(o.partitions))
	if o.handover != 0 {
		b = binary.LittleEndian.AppendUint64(b, o.handover)
	}
	return b
}

// parseOrigin returns the zero value for the identity of another kind of source.
func parseOrigin(b []byte) origin {
	if len(b) != originBytes && len(b) != originBytes+8 {
		return origin{}
	}
	le := binary.LittleEndian
	o := origin{topic: [16]byte(b), seek: le.Uint64(b[16:]), partitions: int32(le.Uint32(b[24:]))}
	if len(b) > originBytes {
		o.handover = le.Uint64(b[originBytes:])
	}
	return o
}

// fingerprint changes when a topic is deleted and created again, if the broker has topic ids.
func (t topic) fingerprint() [16]byte {
	sum := sha256.Sum256(append(t.id[:], t.name...))
	return [16]byte(sum[:])
}

// owns reports whether this instance reads a partition under OFFSET BY DOMAIN.
func (s *source) owns(id int32) bool { return s.request.Owns(number(id)) }

func (s *source) latest() bool {
	return s.ends == nil && s.request.Client["auto.offset.reset"] == "latest"
}

// openDomain reads this instance's partitions from the positions that the host has stored.
func (s *source) openDomain(ctx context.Context, opened *sdk.SourceOpened) (err error) {
	start, handover := s.request.Start, s.request.Handover
	current := origin{topic: s.topic.fingerprint(), seek: start.Seek, partitions: s.topic.partitions()}
	stored := make(map[int32]position)
	takenOver := make(map[int32]bool) // the position was stored after the last handover
	replaced := false
	for _, p := range s.request.Partitions {
		o := parseOrigin(p.Identity)
		switch {
		case start.Seek != 0 && o.seek != start.Seek:
		case o.partitions == inGroup: // it may be outdated; see groupOffsets
		case o.topic != current.topic:
			replaced = true
		default:
			current = o
			if at, ok := parsePosition(p.Position); ok {
				stored[at.partition], takenOver[at.partition] = at, o.handover == handover.ID
			}
		}
	}
	copies, others := s.groupOffsets()
	for id, at := range copies {
		if own, ok := stored[id]; !ok || !takenOver[id] && at.offset > own.offset {
			stored[id] = at
		}
	}
	current.handover = handover.ID
	if handover.Rewound || len(copies) > 0 {
		current.partitions = 0 // a partition without a position is unread
	}
	if replaced || others && len(stored) == 0 {
		// Everything in the new topic is unread, whatever the start time and auto.offset.reset say.
		current.partitions = 0
		opened.Restarted = true
		opened.Detail = fmt.Sprintf("the stored offsets belong to another topic, or %q was deleted and created again; "+
			"reading from its first record", s.topic.name)
	}
	s.identity = current.bytes()
	if groups := handover.FormerGroups; len(groups) > 0 && len(stored) == 0 && !opened.Restarted && s.request.HasRead {
		s.reportLostOffsets(groups[len(groups)-1])
	}

	offsets := make(map[int32]kgo.Offset)
	for id := range s.topic.partitions() {
		if !s.owns(id) {
			continue
		}
		at, ok := stored[id]
		if !ok && s.starts == nil {
			if s.starts, err = s.listDomainStarts(ctx, current.partitions); err != nil {
				return err
			}
		}
		if !ok {
			at = position{offset: s.starts[id] - 1, epoch: -1, partition: id}
		}
		if !ok && handover.Rewound && s.starts[id] > 0 && opened.Detail == "" {
			opened.Detail = fmt.Sprintf("the records of %s before offset %d were deleted", s.partitionName(id), s.starts[id])
		}
		// A group has read the partition, and has left no offset that is known to be its own.
		read := slices.ContainsFunc(s.request.Verify, func(p sdk.Partition) bool { return p.Number == number(id) })
		unknown := !ok || slices.Contains(s.foreign, id)
		if read && unknown && handover.ID != 0 && !slices.Contains(opened.Changed, number(id)) {
			opened.Changed = append(opened.Changed, number(id))
		}
		offsets[id] = kgo.NewOffset().At(at.offset + 1).WithEpoch(at.epoch)
		s.ledger.assign(id, kgo.EpochOffset{Epoch: at.epoch, Offset: at.offset + 1}).announced = true
		opened.Partitions = append(opened.Partitions, sdk.Partition{
			Number: number(id), Name: s.partitionName(id), Identity: s.identity, Position: at.put(new([positionBytes]byte)),
		})
	}
	if len(offsets) == 0 { // more instances than partitions
		return s.newConsumer()
	}
	return s.newConsumer(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.topic.name: offsets}))
}

// listDomainStarts returns the offsets of partitions without a position. The start time and
// auto.offset.reset apply to the first partitions only, which existed when reading began.
func (s *source) listDomainStarts(ctx context.Context, first int32) (map[int32]int64, error) {
	starts, err := s.listStarts(ctx, time.Time{}, false)
	if err != nil || first == 0 || s.request.Start.At.IsZero() && !s.latest() {
		return starts, err
	}
	chosen, err := s.listStarts(ctx, s.request.Start.At, s.latest())
	for id := range first {
		starts[id] = chosen[id]
	}
	return starts, err
}

// listStarts returns for each partition the first offset at or after a time. If the time is zero, it
// returns the oldest offset or, with latest, the end.
func (s *source) listStarts(ctx context.Context, at time.Time, latest bool) (map[int32]int64, error) {
	admin := kadm.NewClient(s.admin.Client)
	var listed kadm.ListedOffsets
	var err error
	switch {
	case !at.IsZero():
		listed, err = listAfter(ctx, admin, s.topic.name, at)
	case latest:
		listed, err = s.listEnds(ctx)
		err = cmp.Or(err, listed.Error())
	default:
		// A partition without a leader must not block the others. It starts at 0, and franz-go moves on
		// to its oldest record.
		listed, _ = admin.ListStartOffsets(ctx, s.topic.name)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot list the offsets of topic %q: %w", s.topic.name, s.admin.explain(err))
	}
	starts := make(map[int32]int64)
	listed.Each(func(o kadm.ListedOffset) { starts[o.Partition] = max(0, o.Offset) })
	return starts, nil
}

// offsetLister is the part of kadm.Client that listAfter uses.
type offsetLister interface {
	ListEndOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)
	ListOffsetsAfterMilli(ctx context.Context, millisecond int64, topics ...string) (kadm.ListedOffsets, error)
}

// listAfter returns the offset of each partition's first record at or after a time, or else its end.
//
// kadm asks for the end only after it has found no such record, which would skip a record written
// between the two requests. The ends are therefore listed first.
func listAfter(ctx context.Context, admin offsetLister, topic string, at time.Time) (kadm.ListedOffsets, error) {
	ends, err := admin.ListEndOffsets(ctx, topic)
	if err = cmp.Or(err, ends.Error()); err != nil {
		return nil, err
	}
	// Negative timestamps have other meanings in the protocol.
	listed, err := admin.ListOffsetsAfterMilli(ctx, max(0, at.UnixMilli()), topic)
	for id, o := range listed[topic] {
		if o.Timestamp < 0 {
			o.Offset = ends[topic][id].Offset
			listed[topic][id] = o
		}
	}
	return listed, cmp.Or(err, listed.Error())
}

// addPartition starts reading a partition that was created after Open.
func (s *source) addPartition(id int32) {
	if s.group != "" {
		s.consumer.ForceMetadataRefresh() // the group's leader then starts a rebalance
	} else if s.owns(id) {
		s.update(func() {
			s.ledger.assign(id, kgo.EpochOffset{Epoch: -1})
			s.news = true
		})
		s.consumer.AddConsumePartitions(map[string]map[int32]kgo.Offset{s.topic.name: {id: kgo.NewOffset().AtStart()}})
	}
}

// verify returns the numbers of the entries of SourceRequest.Verify whose offset may now hold another
// record: the topic was created again, the log was truncated below the offset, or the group was rewound.
// It adds the partitions in which the group skips rows.
func (s *source) verify(ctx context.Context) (changed []uint32, err error) {
	if len(s.request.Verify) == 0 && s.group == "" {
		return nil, nil
	}
	var question kadm.OffsetForLeaderEpochRequest
	positions := make(map[int32]position)
	for _, p := range s.request.Verify {
		at, ok := parsePosition(p.Position)
		if !ok || parseOrigin(p.Identity).topic != s.topic.fingerprint() || at.partition >= s.topic.partitions() {
			changed = append(changed, p.Number)
			continue
		}
		if positions[at.partition] = at; at.epoch >= 0 {
			question.Add(s.topic.name, at.partition, at.epoch)
		}
	}
	admin := kadm.NewClient(s.admin.Client)
	var ends kadm.ListedOffsets
	if len(positions) > 0 {
		ends, err = admin.ListEndOffsets(ctx, s.topic.name)
	}
	var epochs kadm.OffsetsForLeaderEpochs
	if err = cmp.Or(err, ends.Error()); err == nil && len(question) > 0 {
		epochs, err = admin.OffsetForLeaderEpoch(ctx, question)
	}
	var moved []int32
	if err == nil && s.group != "" {
		moved, err = s.checkGroup(ctx, positions)
		s.ledger.rewound = make(map[int32]bool, len(moved))
		for _, id := range moved {
			s.ledger.rewound[id] = true
			changed = append(changed, number(id))
		}
	}
	for id, at := range positions {
		end, _ := ends.Lookup(s.topic.name, id)
		if epoch, asked := epochs[s.topic.name][id]; asked {
			err = cmp.Or(err, epoch.Err)
			end.Offset = min(end.Offset, epoch.EndOffset)
		}
		if at.offset >= end.Offset && !slices.Contains(moved, id) {
			changed = append(changed, number(id))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot verify the offsets of topic %q: %w", s.topic.name, s.admin.explain(err))
	}
	return changed, nil
}

// milliseconds returns a duration that the host has validated against the descriptor, or 0.
func milliseconds(config map[string]string, key string) time.Duration {
	return time.Duration(integer(config, key)) * time.Millisecond
}

// integer returns a number that the host has validated against the descriptor.
func integer(config map[string]string, key string) int {
	n, _ := strconv.Atoi(config[key])
	return n
}
