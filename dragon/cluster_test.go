// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/nervix-go/nervix/host/cluster/members"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

// cluster is logs with their controllers, on a network in memory.
type cluster struct {
	t           testing.TB
	ctx         context.Context
	dir         string
	mesh        *peertest.Mesh
	logs        map[ident.Node]*Log
	controllers map[ident.Node]*members.Controller
	starts      map[ident.Node]ident.Incarnation
	fatal       chan error
	// transfers counts the snapshots that were begun; the first to each cluster breaks off.
	transfers atomic.Int32
	// starved is a node to which no stream of entries or of a snapshot opens.
	starved atomic.Uint64
}

func newCluster(t testing.TB, size int) *cluster {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	c := &cluster{
		t: t, ctx: ctx, dir: t.TempDir(), mesh: peertest.New(t), fatal: make(chan error, 8),
		logs: map[ident.Node]*Log{}, controllers: map[ident.Node]*members.Controller{}, starts: map[ident.Node]ident.Incarnation{},
	}
	t.Cleanup(func() {
		cancel()
		for id := range c.logs {
			c.stop(id)
		}
		if len(c.fatal) > 0 {
			t.Error(<-c.fatal)
		}
	})
	c.start(1)
	c.commit(1, &registry.Bootstrap{Cluster: "c", Limits: registry.DefaultLimits()})
	c.announce(1)
	for range size - 1 {
		c.join(1)
	}
	c.awaitVoters(1, size-1+size%2)
	return c
}

func (c *cluster) check(err error) {
	c.t.Helper()
	require.NoError(c.t, err)
}

func (c *cluster) await(what string, ok func() bool) {
	c.t.Helper()
	for ; !ok(); time.Sleep(5 * time.Millisecond) {
		if c.ctx.Err() != nil {
			c.t.Fatal("never: " + what)
		}
	}
}

func (c *cluster) open(id ident.Node) *Log {
	c.starts[id]++
	l, err := Open(Config{
		Dir: filepath.Join(c.dir, id.String()), Cluster: "c", Node: id, Incarnation: c.starts[id], Logger: slog.New(slog.DiscardHandler), SnapshotEntries: 40,
		Fatal: func(_ string, err error) { c.fatal <- err },
	})
	c.check(err)
	return l
}

func (c *cluster) start(id ident.Node) {
	l, network := c.open(id), c.mesh.Start(id)
	l.Connect(breaking{network, c})
	c.logs[id], c.controllers[id] = l, members.Start(id, l, network, slog.New(slog.DiscardHandler))
}

func (c *cluster) stop(id ident.Node) {
	c.mesh.Cut(id)
	c.controllers[id].Close()
	c.check(c.logs[id].Close())
	delete(c.logs, id)
}

type breaking struct {
	peer.Network
	*cluster
}

func (b breaking) Open(ctx context.Context, to ident.Node, op peer.Operation) (peer.Stream, error) {
	if b.starved.Load() == uint64(to) && op != votesOperation {
		return nil, os.ErrClosed
	}
	s, err := b.Network.Open(ctx, to, op)
	if err == nil && op.Class == peer.Bulk && b.transfers.Add(1) == 1 {
		return oneChunk{s}, nil
	}
	return s, err
}

// oneChunk breaks once the receiver has stored a chunk.
type oneChunk struct{ peer.Stream }

func (s oneChunk) Read(b []byte) (int, error) {
	_, _ = s.Stream.Read(b)
	return 0, os.ErrClosed
}

func encoded(b registry.Body) []byte { return stored.EncodeCommand(&registry.Command{Body: b}) }

func (c *cluster) commit(through ident.Node, b registry.Body) registry.Result {
	c.t.Helper()
	res, err := c.logs[through].Propose(c.ctx, encoded(b))
	c.check(err)
	return res
}

func (c *cluster) read(id ident.Node) *registry.State {
	c.t.Helper()
	s, err := c.logs[id].Read(c.ctx)
	c.check(err)
	return s
}

func (c *cluster) announce(id ident.Node) {
	c.commit(id, &registry.NodeStarted{Node: registry.Node{ID: id, Incarnation: c.starts[id], Logical: address(id)}})
}

func (c *cluster) join(through ident.Node) ident.Node { return c.joinAs(through, false) }

func (c *cluster) joinAs(through ident.Node, worker bool) ident.Node {
	hash := registry.Digest{byte(len(c.starts))}
	c.commit(through, &registry.InviteNode{Hash: hash, Expires: vtime.UTCFromNS(1 << 62)})
	c.commit(through, &registry.AdmitNode{Invite: hash, Claim: hash, Worker: worker})
	id := c.logs[through].State().Invites[hash].Node
	c.start(id)
	c.read(id)
	c.announce(id)
	return id
}

// awaitVoters waits until Raft and the state agree on all roles, with so many voters.
func (c *cluster) awaitVoters(asked ident.Node, want int) {
	c.t.Helper()
	c.await(fmt.Sprint(want, " voters"), func() bool {
		roles, _, _ := c.logs[asked].Members(c.ctx)
		nodes, voters := c.logs[asked].State().Nodes, 0
		for id, role := range roles {
			if n, member := nodes[id]; !member || n.Role != role {
				return false
			} else if role == registry.Voter {
				voters++
			}
		}
		return voters == want && len(roles) == len(nodes)
	})
}

// roles gives the leader of three and the two others.
func (c *cluster) roles() (leader, second, third ident.Node) {
	c.await("a leader", func() bool {
		leader = c.logs[1].LeaderID()
		return leader != 0 && c.logs[leader].LeaderID() == leader
	})
	return leader, leader%3 + 1, (leader+1)%3 + 1
}

func domain(name ident.Domain, bytes int) registry.Body {
	return &registry.CreateDomain{Name: name, Text: strings.Repeat("x", bytes), Grammar: 1, Pace: registry.Unpaced, Placement: registry.PlacementNeutral}
}

func TestAMinorityAnswersNothingAndCatchesUp(t *testing.T) {
	// req: G-002, G-012 half: reads and past terms; dispositions are control's
	c := newCluster(t, 3)
	leader, second, third := c.roles()
	old, term := c.logs[leader], c.logs[leader].Term()
	c.mesh.Cut(leader)
	c.await("another leader", func() bool { return c.logs[second].Term() > term && c.logs[second].LeaderID() != leader })
	c.commit(second, domain("majority", 1))
	short, cancel := context.WithTimeout(c.ctx, 500*time.Millisecond)
	defer cancel()
	reads := make(chan error)
	go func() { _, err := old.Read(short); reads <- err }()
	if _, err := old.Propose(short, encoded(domain("minority", 1))); !fault.Has(err, fault.ControlUncertain) && !fault.Has(err, fault.ControlUnavailable) {
		t.Errorf("a proposal without a quorum: %v", err)
	}
	if err := <-reads; !fault.Has(err, fault.ControlUnavailable) {
		t.Errorf("a read without a quorum: %v", err)
	}
	c.mesh.Heal(leader)
	for _, id := range []ident.Node{leader, second, third} {
		if names := fmt.Sprint(c.read(id).DomainNames()); names != "[majority]" {
			t.Errorf("%s has %s", id, names)
		}
		if _, err := c.logs[id].ProposeIn(c.ctx, term, encoded(domain("late", 1))); !fault.Has(err, fault.ControlUnavailable) {
			t.Errorf("%s proposed in a past term: %v", id, err)
		}
	}
	leader, second, _ = c.roles()
	term = c.logs[leader].Term()
	c.check(c.logs[leader].Resign(c.ctx, second))
	c.await("a later term", func() bool { return c.logs[leader].Term() > term })
}

// A learner that took its state for current would reject the certificate of a leader that joined
// in its absence, and so never learn of it.
func TestALearnerNoticesThatItIsDetached(t *testing.T) {
	c := newCluster(t, 2)
	learner := c.logs[2]
	c.mesh.Cut(2)
	if detached := members.Detached(c.ctx, learner, 2); !detached || learner.LeaderID() != 1 {
		t.Errorf("detached: %t, leader: %s", detached, learner.LeaderID())
	}
	c.mesh.Heal(2)
	c.await("the learner follows again", func() bool { return !members.Detached(c.ctx, learner, 2) })
}

func TestAProposalWithoutAnAnswerIsUncertain(t *testing.T) {
	// req: G-012 half: an entry that may be stored
	c := newCluster(t, 2)
	c.starved.Store(2)
	c.mesh.Cut(2)
	c.mesh.Heal(2)
	for wait := 100 * time.Millisecond; ; wait *= 2 { // a short one may end before anything is sent
		name := ident.Domain(fmt.Sprint("d", wait.Milliseconds()))
		short, cancel := context.WithTimeout(c.ctx, wait)
		_, err := c.logs[2].Propose(short, encoded(domain(name, 1)))
		cancel()
		if c.read(1).Domains[name] == nil {
			continue
		}
		if fault.CodeOf(err) != fault.ControlUncertain {
			t.Errorf("the entry took effect, and its proposer is told: %v", err)
		}
		return
	}
}

func TestWhatALeaderJudgedIsNotPassedOn(t *testing.T) {
	c := newCluster(t, 2)
	// The learner stands for a leader that has not noticed yet that it is none.
	c.logs[2].reigns.LeaderUpdated(raftio.LeaderInfo{LeaderID: 2, Term: 9})
	short, cancel := context.WithTimeout(c.ctx, 200*time.Millisecond)
	defer cancel()
	_, err := c.logs[2].ProposeIn(short, 9, encoded(domain("judged", 1)))
	c.commit(2, domain("plain", 1))
	if names := fmt.Sprint(c.read(1).DomainNames()); err == nil || names != "[plain]" {
		t.Errorf("%v, %s", err, names)
	}
	_, err = c.logs[1].ProposeIn(c.ctx, c.logs[1].Term(), encoded(domain("judged", 1)))
	c.check(err)

	answer := raftpb.Message{Type: raftpb.ReadIndexResp, LogIndex: 1}
	carrier := &transport{log: c.logs[1]}
	carrier.amend(&raftpb.Message{Type: raftpb.Heartbeat, Commit: 900})
	carrier.amend(&answer)
	if answer.LogIndex != 900 {
		t.Errorf("a read waits for %d after 900 was told as committed", answer.LogIndex)
	}
}

func TestAnIsolatedVoterDoesNotRaiseItsTerm(t *testing.T) {
	// req: G-021
	c := newCluster(t, 3)
	c.read(3)
	term := func() uint64 {
		c.stop(3)
		c.start(3)
		c.mesh.Cut(3)
		state, _ := c.logs[3].reader.NodeState()
		return state.Term
	}
	c.stop(1)
	c.stop(2)
	before := term()
	time.Sleep(40 * tick) // two of the longest election timeouts
	if after := term(); after != before {
		t.Errorf("term %d became %d", before, after)
	}
}

func TestASnapshotCrossesFromAMovedFolderAfterABrokenTransfer(t *testing.T) {
	// req: G-032 half: chunks have 2 MiB
	// req: G-025 half: the count of entries
	c := newCluster(t, 1)
	c.commit(1, domain("large", 3<<20))
	large := c.logs[1].Stored()
	c.await("the log is purged", func() bool {
		c.commit(1, &registry.ObserveClock{})
		first, _ := c.logs[1].reader.GetRange()
		return first > uint64(large)
	})
	c.stop(1)
	moved := c.dir + "-moved"
	c.check(os.Rename(c.dir, moved))
	c.dir = moved
	c.start(1)
	c.join(1)
	c.stop(2)
	c.start(2)
	if len(c.read(2).Domains["large"].Text) != 3<<20 || c.transfers.Load() < 2 {
		t.Errorf("after %d transfers the learner differs", c.transfers.Load())
	}
}

func TestFewLargeEntriesAreFollowedByASnapshot(t *testing.T) {
	// req: G-025 half: the bytes
	c := newCluster(t, 1)
	c.logs[1].machine.bytes.Add(snapshotBytes - 1<<20)
	at := c.commit(1, domain("large", 1<<20)).Revision
	c.await("a snapshot", func() bool { return c.logs[1].reader.Snapshot().Index >= uint64(at) })
}

func TestVotersComeInPairsThatHaveCaughtUp(t *testing.T) {
	// req: G-037 half: catching up has 2 s, and no change of membership times out here
	// req: G-041 half: the removal; the recorded incarnation is proved in host/cluster/members
	// req: G-038 half: no change is delayed past its timeout
	c := newCluster(t, 2)
	c.mesh.Cut(2)
	c.join(1)
	time.Sleep(200 * time.Millisecond) // for a promotion that must not come
	roles, version, err := c.logs[1].Members(c.ctx)
	if err != nil || roles[2] != registry.Learner || roles[3] != registry.Learner {
		t.Fatalf("while n2 is away the roles are %v, %v", roles, err)
	}
	if c.logs[1].Promote(c.ctx, 3, version-1) == nil {
		t.Fatal("a change that was planned on an old membership took effect")
	}
	c.starved.Store(2)
	c.mesh.Heal(2)
	time.Sleep(1500 * time.Millisecond) // the controller looks once a second
	if roles, _, err = c.logs[1].Members(c.ctx); err != nil || roles[2] != registry.Learner || roles[3] != registry.Learner {
		t.Fatalf("while n2 answers and lags the roles are %v, %v", roles, err)
	}
	c.starved.Store(0)
	c.awaitVoters(1, 3)
	for _, voters := range []int{3, 5, 5, 5} {
		c.join(2)
		c.awaitVoters(2, voters)
	}
	if _, err := c.controllers[2].PlanDrop(c.ctx, 1, nil); !fault.Has(err, fault.ClusterNodeAlive) {
		t.Fatalf("dropping a live node: %v", err)
	}
	for _, id := range []ident.Node{7, 1} {
		c.stop(id)
		drop, err := c.controllers[2].PlanDrop(c.ctx, id, nil)
		c.check(err)
		c.commit(2, drop)
		c.awaitVoters(2, 5)
	}
	if id := c.join(2); id != 8 {
		t.Errorf("after n7 came %s", id)
	}
}

func TestAnOldCopyEndsWithoutAPanic(t *testing.T) {
	for proof, counted := range map[string]ident.Incarnation{"has already seen start 2": 1, "had confirmed": 2} {
		t.Run(proof, func(t *testing.T) {
			c := newCluster(t, 2)
			c.stop(2)
			log, copied := filepath.Join(c.dir, "n2"), filepath.Join(c.dir, "copy")
			c.check(os.CopyFS(copied, os.DirFS(log)))
			c.start(2)
			c.announce(2)
			c.commit(2, domain("d", 1))
			c.read(2)
			c.stop(2)
			c.check(os.RemoveAll(log))
			c.check(os.Rename(copied, log))
			c.starts[2] = counted
			c.start(2)
			c.await("the end", func() bool { return len(c.fatal) > 0 })
			if err := <-c.fatal; !fault.Has(err, fault.ClusterRetired) || !strings.Contains(err.Error(), proof) {
				t.Error(err)
			}
		})
	}
}

func (c *cluster) reform(id ident.Node) {
	for other := range c.logs {
		c.stop(other)
	}
	for range 2 { // as after a kill at its very end
		l := c.open(id)
		_, err := l.Reform(c.ctx)
		c.check(l.Close())
		c.check(err)
	}
	c.start(id)
	c.awaitVoters(id, 1)
}

func TestReformKeepsEntriesWhoseCommitItHasNotHeardOf(t *testing.T) {
	c := newCluster(t, 3)
	c.read(3)
	c.stop(1)
	c.stop(2)
	c.stop(3)
	c.start(3)
	l := c.logs[3]
	last := uint64(l.Stored())
	term, err := l.reader.Term(last)
	c.check(err)
	e := commandEntry(domain("answered", 1))
	e.Index, e.Term, e.Key = last+1, term+100, 1
	c.await("the entry is stored", func() bool {
		l.transport.messages(raftpb.MessageBatch{DeploymentId: l.transport.deployment, BinVer: raftio.TransportBinVersion, Requests: []raftpb.Message{
			{Type: raftpb.Replicate, ShardID: shardID, From: 1, To: 3, Term: e.Term, LogIndex: last, LogTerm: term, Entries: []raftpb.Entry{e}},
		}})
		return uint64(l.Stored()) > last
	})
	c.reform(3)
	c.join(3)
	c.join(3)
	c.awaitVoters(3, 3)
	if s := c.read(5); s.Domains["answered"] == nil || fmt.Sprint(s.NodeIDs()) != "[n3 n4 n5]" {
		t.Errorf("domains %v, nodes %v", s.DomainNames(), s.NodeIDs())
	}
}

func TestALearnerCanBeReformed(t *testing.T) {
	c := newCluster(t, 2)
	c.reform(2)
	c.commit(2, domain("d", 1))
}

func TestALargeEntryReachesAllThroughAFollower(t *testing.T) {
	// Under the race detector, larger entries outlast the election timeout and are sent many times.
	size := 16 * pieceBytes
	if soak.On() {
		size = 60 << 20
	}
	c := newCluster(t, 3)
	_, follower, _ := c.roles()
	before := c.read(follower).Revision
	at := c.commit(follower, domain("large", size)).Revision
	for id := range c.logs {
		if len(c.read(id).Domains["large"].Text) != size {
			t.Errorf("%s differs", id)
		}
	}
	t.Logf("it took %d entries, until term %d", at-before, c.logs[follower].Term())
}
