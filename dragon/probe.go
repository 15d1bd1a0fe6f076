// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"time"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

// A largeProbe limits how often large entries are sent again to one follower.
//
// After an election or a lost message, the leader probes for the end of the follower's log. Dragonboat puts all
// missing entries into each probe, and repeats it for every response to a heartbeat until the follower confirms
// one. Copying large entries fifty times a second delays the heartbeats of a busy node, which causes the next
// election, so the follower might never catch up.
//
// Streams lose nothing unless they break. So a repetition is dropped while entries are still queued, and until the
// follower has had time to store the first copy.
type largeProbe struct {
	// term and previous identify the last large message by the leader's term, and the index before its entries.
	term, previous uint64
	repeatAt       osclock.Deadline
}

// admit reports whether to send a Replicate message. backlog means that earlier ones are still queued.
func (p *largeProbe) admit(m *raftpb.Message, backlog bool) bool {
	bytes := 0
	for i := range m.Entries {
		bytes += len(m.Entries[i].Cmd)
	}
	if bytes < pieceBytes {
		return true
	}
	repeats := m.Term == p.term && m.LogIndex == p.previous
	if repeats && (backlog || p.repeatAt.Left() > 0) {
		return false
	}
	storeTime := minRequestTimeout + time.Duration(bytes>>20)*timeoutPerMiB
	*p = largeProbe{term: m.Term, previous: m.LogIndex, repeatAt: osclock.After(storeTime)}
	return true
}
