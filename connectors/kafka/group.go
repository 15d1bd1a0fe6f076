// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// revokeTimeout is how long the rows of a revoked partition may take to be acknowledged and committed.
	revokeTimeout = 5 * time.Second
	// closeTimeout bounds the last commit, and then the request that leaves the group.
	closeTimeout = 2 * time.Second
)

// commitMark begins the metadata of the offsets that this connector commits.
const commitMark = "nervix"

// rewound returns the partitions whose group offset another program has deleted, or has moved to or
// before the given position. The connector's own commits can lag too, but then the records after them are
// redeliveries, which stateful operators must not count again.
func (s *source) rewound(ctx context.Context, furthest map[int32]position) (ids []int32, err error) {
	offsets, err := kadm.NewClient(s.admin.Client).FetchOffsets(ctx, s.group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	copies, _ := s.groupOffsets()
	for id, at := range furthest {
		if _, moves := s.moves[id]; moves { // the group's offset will be replaced
			continue
		}
		o, found := offsets.Lookup(s.topic.name, id)
		err = cmp.Or(err, o.Err)
		// Reading resumes at the copy, unless the partition can go to a subtask that has none.
		_, copied := copies[id]
		if copied && s.resumesAtCopies() && (!found || o.At < 0) && s.request.Instances <= 1 {
			continue
		}
		if !found || o.At <= at.offset && !strings.HasPrefix(o.Metadata, commitMark) {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// openGroup joins the consumer group. Partitions arrive later, through assigned.
func (s *source) openGroup(ctx context.Context, opened *sdk.SourceOpened) (err error) {
	current := origin{topic: s.topic.fingerprint()}
	opened.StoresPositions, opened.Identity = true, current.bytes()
	current.seek, current.partitions, current.handover = s.request.Start.Seek, inGroup, s.request.Handover.ID
	s.identity = current.bytes()
	// The host must not continue its streams if they were of another topic.
	stored, others := s.storedOffsets(s.request.Handover.Partitions, func(origin) bool { return true })
	opened.Restarted = others && len(stored) == 0
	// Kafka deletes the offsets of a topic with it. If that happened under this ingestor, everything in
	// the new topic is unread.
	recreated := s.topicRecreated()
	if s.starts, err = s.listStarts(ctx, time.Time{}, !recreated && s.latest()); err != nil {
		return err
	}
	if !recreated {
		if err := s.correctStarts(ctx); err != nil {
			return err
		}
	}
	session := milliseconds(s.request.Client, "session.timeout.ms")
	heartbeat := cmp.Or(milliseconds(s.request.Client, "heartbeat.interval.ms"), time.Second)
	err = s.newConsumer(
		kgo.ConsumerGroup(s.group),
		kgo.ConsumeTopics(s.topic.name),
		kgo.Balancers(kgo.CooperativeStickyBalancer()),
		kgo.InstanceID(s.instanceID()),
		kgo.SessionTimeout(session),
		kgo.HeartbeatInterval(min(heartbeat, session/3)),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) {
			s.update(func() { s.setProblem(joining, nil) })
		}),
		kgo.OnOffsetsFetched(s.offsetsFetched),
		kgo.AdjustFetchOffsetsFn(s.assigned),
		kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, ids map[string][]int32) {
			s.revoke(ids[s.topic.name], revokeTimeout)
		}),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, ids map[string][]int32) {
			s.revoke(ids[s.topic.name], 0)
		}),
	)
	if err == nil {
		s.workers.Go(s.commit)
	}
	return err
}

var invalidInInstanceID = regexp.MustCompile(`[^a-zA-Z0-9._-]`)

// instanceID returns the static member's name. After a crash or failover the successor uses the same
// one, and takes over the partitions without waiting for the session to time out.
func (s *source) instanceID() string {
	sum := sha256.Sum256([]byte(s.request.ID))
	return fmt.Sprintf("nervix-%.200s-%x-%d", invalidInInstanceID.ReplaceAllString(s.request.ID, "."),
		sum[:4], s.request.Instance)
}

// assigned receives new partitions with their committed offsets, before any of their records.
func (s *source) assigned(_ context.Context, all map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	s.update(func() {
		offsets := all[s.topic.name]
		for id, offset := range offsets {
			from := offset.EpochOffset()
			to, moves := s.moves[id]
			if moves = moves && !s.moved[id]; moves {
				from, offsets[id] = to, kgo.NewOffset().At(to.Offset).WithEpoch(to.Epoch)
			} else if from.Offset < 0 { // a partition that was added after Open starts at 0
				from, offsets[id] = kgo.EpochOffset{Epoch: -1, Offset: s.starts[id]}, kgo.NewOffset().At(s.starts[id])
			}
			// Committing the start keeps `latest` from skipping records again after a restart.
			p := s.ledger.assign(id, from)
			p.dirty, p.unmarked, p.moving = true, true, moves
			s.ledger.skipTo(p, from.Offset) // gives the host a position even if no record follows
		}
		s.news = true
	})
	return all, nil
}

// revoke stops deliveries from partitions, waits up to timeout until those in flight are committed,
// and releases the partitions. Their next owner reads the rest again.
func (s *source) revoke(ids []int32, timeout time.Duration) {
	ctx, cancel := osclock.WithTimeout(s.life, timeout)
	defer cancel()
	s.update(func() {
		var revoked []*partition
		for _, id := range ids {
			if p := s.ledger.partitions[id]; p != nil {
				p.revoked = true
				revoked = append(revoked, p)
			}
		}
		s.notify() // ends the interval between commits
		s.await(ctx, func() bool {
			return !slices.ContainsFunc(revoked, func(p *partition) bool { return p.inFlight > 0 || p.dirty })
		})
		for _, p := range revoked {
			if n := p.inFlight + p.uncommitted; n > 0 && s.life.Err() == nil {
				s.log.Warn("the partition was revoked with uncommitted records, which will be read again",
					"group", s.group, "partition", p.id, "records", n)
			}
			s.ledger.release(p)
			s.news = true
		}
	})
}

// commit sends acknowledged offsets, one request at a time. It leaves auto.commit.interval.ms between two
// requests, unless something waits for the next one.
func (s *source) commit() {
	interval := milliseconds(s.request.Client, "auto.commit.interval.ms")
	afterRebalance, afterFailure := osclock.FixedBackoff(retryInterval/10), osclock.FixedBackoff(retryInterval)
	for {
		var due []commit
		s.mu.Lock()
		s.await(s.life, func() bool {
			if due = s.ledger.due(); len(due) == 0 {
				s.setProblem(committing, nil) // the partitions that failed are gone
			}
			return len(due) > 0
		})
		s.mu.Unlock()
		if s.life.Err() != nil {
			return
		}
		accepted, err := s.sendCommit(due)
		rebalancing := errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration)
		s.update(func() {
			for _, c := range due {
				if accepted[c.partition.id] {
					s.ledger.committed(c)
				} else if !rebalancing && !c.partition.moving {
					c.partition.unmarked = false // a group that cannot commit still reads up to its window
				}
			}
			if errors.Is(err, kerr.FencedInstanceID) {
				s.fail(err)
			} else if !rebalancing {
				s.setProblem(committing, err)
			}
		})
		if rebalancing {
			_ = osclock.Wait(s.life, afterRebalance.Next())
		} else if len(accepted) < len(due) {
			_ = osclock.Wait(s.life, afterFailure.Next())
		} else {
			s.pauseCommits(interval)
		}
	}
}

func (s *source) pauseCommits(interval time.Duration) {
	ctx, cancel := osclock.WithTimeout(s.life, interval)
	defer cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.await(ctx, func() bool { return s.closing || s.ledger.commitUrgent() })
}

// sendCommit returns the partitions whose offsets the broker has stored, and why others are missing.
func (s *source) sendCommit(due []commit) (accepted map[int32]bool, failure error) {
	offsets := make(map[int32]kgo.EpochOffset, len(due))
	marks := make(map[int32]string, len(due))
	for _, c := range due {
		if offsets[c.partition.id] = c.offset; c.marked {
			marks[c.partition.id] = s.mark()
		}
	}
	accepted = make(map[int32]bool, len(due))
	marked := kgo.PreCommitFnContext(s.life, func(request *kmsg.OffsetCommitRequest) error {
		for _, t := range request.Topics {
			for i, p := range t.Partitions {
				t.Partitions[i].Metadata = new(marks[p.Partition])
			}
		}
		return nil
	})
	s.consumer.CommitOffsetsSync(marked, map[string]map[int32]kgo.EpochOffset{s.topic.name: offsets},
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
			if failure = err; err != nil {
				return
			}
			for _, t := range response.Topics {
				for _, p := range t.Partitions {
					if p.ErrorCode == 0 {
						accepted[p.Partition] = true
					} else {
						failure = kerr.ErrorForCode(p.ErrorCode)
					}
				}
			}
		})
	if failure != nil {
		failure = fmt.Errorf("cannot commit the offsets of group %q: %w", s.group, s.consumer.explain(failure))
	}
	return accepted, failure
}

// awaitCommits lets the committer finish before Close. It reports whether the source is closed for
// good; after a failure it is opened again and keeps its place in the group.
func (s *source) awaitCommits() bool {
	ctx, cancel := osclock.WithTimeout(s.life, closeTimeout)
	defer cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closing = true
	s.notify()
	if !s.await(ctx, func() bool { return s.failure != nil || len(s.ledger.due()) == 0 }) {
		s.log.Warn("the last offsets could not be committed; their records will be read again", "group", s.group)
	}
	return s.failure == nil
}

// leaveGroup removes the static member, which franz-go does not do by itself. The request names the
// member id too, so it cannot remove a successor that has joined meanwhile.
func (s *source) leaveGroup() {
	ctx, cancel := osclock.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	// Without a member id, the first join was still waiting for its response and the instance id is enough.
	member, _ := s.consumer.GroupMetadata()
	request := kmsg.NewPtrLeaveGroupRequest()
	request.Group = s.group
	request.Members = []kmsg.LeaveGroupRequestMember{{MemberID: member, InstanceID: new(s.instanceID())}}
	if _, err := request.RequestWith(ctx, s.admin); err != nil {
		s.log.Warn("cannot leave the consumer group; the broker removes this member after session.timeout.ms",
			"group", s.group, "error", s.admin.explain(err))
	}
}

// checkAssignment starts a rebalance if a stable group leaves partitions unassigned. That happens when
// a static member crashes between the two rounds of a cooperative rebalance: its successor gets the
// first round's assignment, and nobody asks for the second.
func (s *source) checkAssignment(ctx context.Context, t topic) {
	groups, err := kadm.NewClient(s.admin.Client).DescribeGroups(ctx, s.group)
	if g := groups[s.group]; err == nil && g.State == "Stable" && len(g.AssignedPartitions()[t.name]) < len(t.leaders) {
		s.consumer.ForceRebalance()
	}
}
