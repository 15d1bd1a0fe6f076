// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// correctStarts handles the partitions without a group offset if the ingestor has read the topic before.
// They were added since, or the offsets have expired after offsets.retention.minutes. auto.offset.reset
// would then skip or repeat records, which is prevented where possible and otherwise reported.
func (s *source) correctStarts(ctx context.Context) error {
	copies, _ := s.groupOffsets()
	// Release 0.3 stored no positions for a group.
	hasRead := len(copies) > 0 || s.request.HasRead && len(s.request.Partitions) == 0
	if !hasRead && !s.latest() {
		return nil
	}
	offsets, err := kadm.NewClient(s.admin.Client).FetchOffsets(ctx, s.group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		// A first start must not fail here: a new cluster has no coordinator yet, and a retry would skip
		// more records.
		if !hasRead || !s.resumesAtCopies() {
			return nil
		}
		return fmt.Errorf("cannot fetch the offsets of consumer group %q: %w", s.group, s.admin.explain(err))
	}
	last, marked := int32(-1), false
	for id, o := range offsets[s.topic.name] {
		if o.Err == nil && o.At >= 0 {
			last, marked = max(last, id), marked || strings.HasPrefix(o.Metadata, commitMark)
		}
	}
	switch lost := hasRead && last < 0 && len(s.moves) == 0; {
	case lost && len(copies) == 0:
		s.reportLostOffsets(s.group)
	case lost && s.latest() && s.request.Instances > 1:
		s.addGap(0, "the offsets of group %q have expired or were deleted; with auto.offset.reset = latest, a "+
			"partition that goes to another subtask than before skips its backlog", s.group)
	}
	if !s.resumesAtCopies() {
		s.reportRestarts(copies, offsets[s.topic.name])
		return nil
	}

	// A member commits the start of each partition that it is assigned, so the added partitions are those
	// after the last one with an offset.
	if marked && last+1 < s.topic.partitions() {
		oldest, err := s.listStarts(ctx, time.Time{}, false)
		if err != nil {
			return err
		}
		for id := last + 1; id < s.topic.partitions(); id++ {
			s.starts[id] = oldest[id]
		}
	}
	for id, at := range copies {
		s.starts[id] = at.offset + 1
	}
	return nil
}

// resumesAtCopies reports whether a partition without a group offset resumes at the host's copy of it.
//
// With auto.offset.reset = earliest, a user may have chosen a new group in order to read the topic again,
// which looks the same as lost offsets. That is ruled out once a stateful operator has counted rows,
// because the host then hands the offsets over to a new group. The copies must also be current, which
// needs a single consumer, and belong to this topic, which only its id shows.
func (s *source) resumesAtCopies() bool {
	counted := len(s.request.Verify) > 0
	return s.latest() || counted && s.request.Instances <= 1 && s.topic.id != noTopicID
}

// reportRestarts reports the partitions that start at their oldest record for lack of a group offset,
// although the ingestor had stopped elsewhere. It is called during Open.
//
// If that record follows the host's copy, retention has removed those in between, which is a gap. If it
// precedes the copy, rows repeat. That is only a warning, because a new view that is meant to get those
// records is complete.
func (s *source) reportRestarts(copies map[int32]position, offsets map[int32]kadm.OffsetResponse) {
	repeated := 0
	for _, id := range slices.Sorted(maps.Keys(copies)) {
		o, found := offsets[id]
		_, moves := s.moves[id]
		lost := !found || o.Err == nil && o.At < 0
		next := copies[id].offset + 1
		switch {
		case !lost || moves:
		case s.starts[id] < next:
			repeated++
		case s.starts[id] > next:
			// The copy can lag after a crash, or if another subtask has taken over the partition.
			s.addGap(0, "partition %s: group %q has no offset, and offsets %d to %d have expired, probably before "+
				"they were read", s.partitionName(id), s.group, next, s.starts[id]-1)
		}
	}
	if repeated > 0 {
		s.addWarning("offsets of group "+s.group, fmt.Sprintf("the group is new or has lost its offsets, so %d of %d "+
			"partitions are read again from their oldest record, and rows may repeat; OFFSET BY DOMAIN prevents that",
			repeated, s.topic.partitions()))
	}
}

// reportLostOffsets reports that auto.offset.reset decides where an ingestor continues, because a group
// has no offsets. It is called during Open.
func (s *source) reportLostOffsets(group string) {
	if s.latest() {
		s.addGap(0, "group %q has no offsets for topic %q, although this ingestor has run before; they may have "+
			"expired, and auto.offset.reset = latest skips the backlog; RESET INGESTOR reads the topic from its "+
			"oldest record", group, s.topic.name)
		return
	}
	s.addWarning("offsets of group "+group, "the consumer group is new or its offsets have expired; "+
		"the topic is read again from its oldest record")
}
