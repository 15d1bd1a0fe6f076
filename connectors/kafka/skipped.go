// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// maxSkipFetches bounds the fetch requests that look for a skipped row in one partition.
	maxSkipFetches = 16
)

// signature ends the metadata of this ingestor's commits. All its instances and subtasks have the same.
func (s *source) signature() string {
	sum := sha256.Sum256([]byte(s.request.ID))
	return fmt.Sprintf("@%x", sum[:8])
}

// mayBeOwnCommit reports whether a commit is this ingestor's, or is of release 0.3, which signed none.
func (s *source) mayBeOwnCommit(metadata string) bool {
	return strings.HasPrefix(metadata, commitMark) &&
		(strings.HasSuffix(metadata, s.signature()) || !strings.Contains(metadata, "@"))
}

// observeCommit reports a gap, once, if another consumer has advanced the group since the source was
// opened. It sees the group's offsets at each assignment and at an interval. The caller holds mu.
func (s *source) observeCommit(id int32, offset int64, metadata string) {
	if s.groupOffset == nil {
		s.groupOffset = make(map[int32]int64)
	}
	before, seen := s.groupOffset[id]
	s.groupOffset[id] = max(before, offset)
	own := strings.HasPrefix(metadata, commitMark) && strings.HasSuffix(metadata, s.signature())
	if seen && offset > before && !s.shared && !own && !s.ledger.rewound[id] {
		s.shared = true
		s.addGap(0, "another consumer of group %q has advanced partition %s to offset %d, so this ingestor does not "+
			"get all rows; unless that is intended, give it its own group", s.group, s.partitionName(id), offset)
	}
}

// observeGroup passes the group's offsets to observeCommit. The committer reports a group that fails.
func (s *source) observeGroup(ctx context.Context, t topic) {
	offsets, err := kadm.NewClient(s.admin.Client).FetchOffsets(ctx, s.group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return
	}
	s.update(func() {
		for id := range t.partitions() {
			if o, _ := offsets.Lookup(t.name, id); o.Err == nil {
				s.observeCommit(id, o.At, o.Metadata)
			}
		}
	})
}

// checkGroup reports and returns the partitions whose group offset another program has moved, so that rows
// are repeated or skipped. furthest has the last record of each partition that may have reached a stateful
// operator, and is empty if there is none.
func (s *source) checkGroup(ctx context.Context, furthest map[int32]position) (ids []int32, err error) {
	copies, _ := s.groupOffsets()
	processed := maps.Clone(furthest)
	maps.Copy(processed, copies)
	if len(processed) == 0 {
		return nil, nil
	}
	if len(furthest) > 0 {
		if ids, err = s.rewound(ctx, furthest); err != nil {
			return nil, err
		}
	}
	offsets, err := kadm.NewClient(s.admin.Client).FetchOffsets(ctx, s.group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		// Joining the group would succeed once the problem is solved, with the offsets unchecked.
		return nil, fmt.Errorf("consumer group %q: %w", s.group, err)
	}
	var repeated []string
	for id, last := range processed {
		if _, moves := s.moves[id]; moves { // the group's offset will be replaced
			continue
		}
		committed, found := offsets.Lookup(s.topic.name, id)
		if !found {
			committed.At = -1
		}
		if slices.Contains(ids, id) {
			s.log.Warn("the offset of the consumer group was moved back or deleted; rows may count twice",
				"group", s.group, "partition", id, "offset", committed.At, "expected", furthest[id].offset+1)
			continue
		}
		marked := s.mayBeOwnCommit(committed.Metadata)
		if !marked && committed.At >= 0 && committed.At <= last.offset {
			// Other consumers commit the offset after the last row, which can precede a transaction's marker.
			if repeats, known := s.hasRows(ctx, id, committed.At, last.offset+1); repeats || !known {
				repeated = append(repeated, s.partitionName(id))
			}
			continue
		}
		if marked {
			// The commit may be this ingestor's own. That can be ruled out only if it stores its progress
			// before each commit, as it does for stateful operators, and has no other instance or subtask.
			if _, copied := copies[id]; !copied || len(furthest) == 0 || s.request.Instances > 1 {
				continue
			}
			if at, ok := furthest[id]; ok && at.offset > last.offset {
				last = at
			}
		}
		if skips, known := s.hasRows(ctx, id, last.offset+1, committed.At); skips || !known && !marked {
			effect := "so rows are skipped"
			if s.request.Instances > 1 { // the copy is stale if the group has moved the partition since
				effect = "so rows are skipped unless another instance or subtask has read them"
			}
			s.update(func() {
				s.addGap(0, "another program has advanced group %q in partition %s from offset %d to %d, %s",
					s.group, s.partitionName(id), last.offset+1, committed.At, effect)
			})
			ids = append(ids, id)
		}
	}
	if len(repeated) > 0 { // this is no gap, as in reportRestarts
		s.addWarning("rewind of group "+s.group, fmt.Sprintf("another program has moved %d of its offsets back, "+
			"such as that of %s, so rows repeat", len(repeated), slices.Min(repeated)))
	}
	return ids, nil
}

// hasRows reports whether the offsets in [from, to) hold a record that the source would deliver, unlike
// transaction markers, aborted records and skipped tombstones. known is false if they cannot all be read.
func (s *source) hasRows(ctx context.Context, id int32, from, to int64) (found, known bool) {
	isRow := func(r *kgo.Record) bool {
		return r.Offset < to && (r.Value != nil || s.request.Client["tombstones"] == "error")
	}
	for n := 0; from < to && n < maxSkipFetches && id < s.topic.partitions(); n++ {
		records, next := s.fetchAt(ctx, s.topic, id, from)
		if slices.ContainsFunc(records, isRow) {
			return true, true
		}
		if next <= from {
			break
		}
		from = next
	}
	return false, from >= to
}
