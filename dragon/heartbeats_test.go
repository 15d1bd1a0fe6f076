// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/nervix-go/nervix/test/kit/require"
)

// Nothing is proposed after the worker returns, so only a heartbeat can tell it who leads, and make the
// leader resend the entry.
func TestARestartedWorkerCatchesUpInAnIdleCluster(t *testing.T) {
	c := newCluster(t, 3)
	worker := c.joinAs(1, true)
	c.stop(worker)
	c.commit(1, domain("missed", 1))
	c.start(worker)
	if c.read(worker).Domains["missed"] == nil {
		t.Fatal("the worker lacks a committed entry")
	}
}

func TestAHeartbeatCommitsOnlyWhatAMemberConfirmedInItsTerm(t *testing.T) {
	var p progress
	confirm := func(term, index uint64, reject bool) {
		p.received([]raftpb.Message{{Type: raftpb.ReplicateResp, From: 4, Term: term, LogIndex: index, Reject: reject}})
	}
	p.sent(&raftpb.Message{Type: raftpb.Replicate, To: 4, Term: 2, Commit: 5})
	confirm(2, 9, true)
	require.Equal(t, p.commitFor(4, 2), 0)
	confirm(2, 7, false)
	require.Equal(t, p.commitFor(4, 2), 5)
	p.sent(&raftpb.Message{Type: raftpb.Heartbeat, To: 2, Term: 2, Commit: 8})
	require.Equal(t, p.commitFor(4, 2), 7)
	require.Equal(t, p.commitFor(4, 4), 0)

	p.sent(&raftpb.Message{Type: raftpb.Replicate, To: 2, Term: 4, Commit: 12})
	confirm(2, 10, false)
	require.Equal(t, p.commitFor(4, 4), 0)
}
