// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/nervix-go/nervix/dragon"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/link"
	"github.com/nervix-go/nervix/host/cluster/members"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/datadir"
	"github.com/nervix-go/nervix/internal/daemon/member"
	"github.com/nervix-go/nervix/internal/daemon/reach"
)

// openFolder takes the data folder, after a join if it has no node yet, and binds the sockets.
func (n *Node) openFolder(ctx context.Context) (err error) {
	o := n.options
	if e := o.Environment; e != nil {
		n.dir, err = datadir.OpenAs(o.Data, e.Identity, e.Incarnation)
		return err
	}
	if !datadir.HasNode(o.Data) {
		if err := n.enterCluster(ctx); err != nil {
			return err
		}
	}
	open := datadir.Open
	if o.Temporary {
		open = datadir.OpenTemporary
	}
	if n.dir, err = open(o.Data, osclock.UTC()); err != nil {
		return err
	}
	identity := n.dir.Identity()
	if o.Join != nil && o.Join.Cluster != identity.Cluster {
		return fault.New(fault.DaemonForeign, "nervixd", ident.Ref{}, fmt.Sprintf(
			"data directory %s is node %s of another cluster than the invite is for; "+
				"join with an empty directory, or omit --join", n.dir.Path(), identity.Node), nil)
	}
	if why, retired := n.dir.Retired(); retired {
		return member.Retired(n.dir.Path(), identity.Node, why)
	}
	if err = n.bind(); err == nil && !n.linked() && identity.Node != 1 {
		return n.damage("belongs to a cluster node but has no stored link address: specify --link-listen")
	}
	return err
}

// enterCluster prepares a data directory that has no node. If it still has none afterwards, opening
// it founds a cluster.
func (n *Node) enterCluster(ctx context.Context) error {
	o := n.options
	// A damaged directory must not count as empty, and a port in use must not cost an invite or leave
	// a new directory behind.
	if err := datadir.Check(o.Data); err != nil {
		return err
	}
	if err := n.bind(); err != nil {
		return err
	}
	join := func(ctx context.Context, invite members.Invite) error {
		return member.Join(ctx, o.Data, invite, o.Worker, o.LinkSocket, n.sockets.LinkAddress(), o.Log)
	}
	switch {
	case o.Join != nil:
		return join(ctx, *o.Join)
	case len(o.Seeds.Addresses) > 0:
		defer n.readiness.setSeedWait("")
		empty := member.EmptyNode{
			Seeds: o.Seeds, Socket: n.sockets.Link, Advertise: n.sockets.LinkAddress(),
			Worker: o.Worker, Log: o.Log, Waiting: n.readiness.setSeedWait, Join: join,
			FailureTimeout: o.FailureTimeout,
		}
		return empty.Enter(ctx)
	}
	return n.refuseWiped(ctx)
}

// finishMemberStart follows the commit of a cluster node's start. On the first start it also waits
// for the promotions and replicas that the join causes.
func (n *Node) finishMemberStart(ctx context.Context, first bool) error {
	if n.member == nil {
		return nil
	}
	n.member.SyncSettings(ctx)
	n.member.AdmitEmptyNodes(n.liveness)
	if first {
		if err := n.member.AwaitSeeds(ctx, n.readiness.setSeedWait); err != nil {
			return err
		}
		n.readiness.setSeedWait("")
		n.member.AwaitRedundancy(ctx)
	}
	n.readiness.watchReplicas(n.raft.Watch)
	return nil
}

// refuseWiped founds no cluster at an address where one misses a member. Nobody knows a port that is yet to be picked, and nodes that share a
// machine are judged by the folder above them.
func (n *Node) refuseWiped(ctx context.Context) error {
	o := n.options
	if _, port, _ := net.SplitHostPort(o.Link); port == "" || port == "0" || o.KeepAddresses || !n.linked() {
		return nil
	}
	search, err := link.Sought(ctx, n.sockets.Link)
	if search == nil {
		return err
	}
	return fault.New(fault.ClusterRetired, "nervixd", ident.Ref{}, fmt.Sprintf(
		"data directory %s was wiped, or is the wrong one: it has no node, "+
			"and the cluster at %s expects its node %s here. %s. Another cluster needs another --link-listen",
		o.Data, search.From, search.For, members.Rejoin(search.For, o.Link)), nil)
}

// bind binds the listeners and starts to serve health, unless it has done so before.
func (n *Node) bind() (err error) {
	o := n.options
	switch {
	case n.health != nil, o.Session == "" && o.Admin == "":
		return nil
	case o.Session == "":
		listener, err := net.Listen("tcp", o.Admin)
		if err != nil {
			return fmt.Errorf("--admin-listen: %w", err)
		}
		n.serveHealth(listener)
		return nil
	}
	n.sockets, err = reach.Bind(datadir.Addresses{
		Session: o.Session, HTTP: o.HTTP, Admin: o.Admin, Link: o.Link, LinkAdvertise: o.LinkAdvertise,
	}, o.LinkSocket)
	if err != nil {
		return err
	}
	if o.HTTPS != "" {
		n.sockets.HTTPS, err = net.Listen("tcp", o.HTTPS)
		if err != nil {
			return fmt.Errorf("--https-listen: %w", err)
		}
	}
	n.serveHealth(n.sockets.Admin)
	return errors.Join(n.bindConsole(), n.bindPostgres())
}

func (n *Node) linked() bool { return n.sockets != nil && n.sockets.Link != nil }

// openLink lets the node meet the others, unless its log ends before reached: they would fill the gap, and hide that it has forgotten votes.
func (n *Node) openLink(reached ident.Revision) error {
	if e := n.options.Environment; e != nil {
		n.network = e.Network
		return nil
	}
	raft, durable := n.raft.(*dragon.Log)
	if !durable || !n.linked() {
		return nil
	}
	if err := n.checkReached(raft.Stored(), reached); err != nil {
		return err
	}
	o, kept := n.options, n.sockets.Bound
	if !o.KeepAddresses {
		kept.Session, kept.HTTP, kept.Admin, kept.Console, kept.Postgres = "", "", "", "", ""
	}
	if err := n.dir.KeepAddresses(kept); err != nil {
		return err
	}
	certificates, err := n.dir.Certificates(osclock.UTC(), o.Reach.Hosts()...)
	if err != nil {
		return err
	}
	if n.member, err = member.Start(member.Config{
		Dir: n.dir, Certificates: certificates, Raft: raft, Socket: n.sockets.Link, Advertise: n.sockets.LinkAddress(), Log: o.Log, Refused: n.retire,
		FailureTimeout: o.FailureTimeout, Seeds: o.Seeds,
	}); err != nil {
		return err
	}
	n.link, n.network = n.member.Link, n.member.Link
	n.statements[ast.InviteNode] = n.member.Invite
	n.statements[ast.DropNode] = func(ctx context.Context, r control.NodeRequest) (control.NodeChange, error) {
		return n.member.Drop(ctx, r.Node, n.liveness)
	}
	return nil
}

// retire ends a node that may not take part in its cluster, at this start and at every later one.
func (n *Node) retire(why string) {
	n.retired.Do(func() {
		_ = n.dir.Retire(why) // without the note the next start asks the peers again
		n.options.Log.Error("the node cannot take part in its cluster", "error", member.Retired(n.dir.Path(), n.dir.Identity().Node, why))
		n.options.LogFailed(true)
	})
}

// announced is this start as the committed state will have it.
func (n *Node) announced() registry.Node {
	id := n.dir.Identity().Node
	self := registry.Node{ID: id, Incarnation: n.dir.Incarnation(), Logical: id.String() + ".node"}
	if n.sockets != nil {
		at := n.options.Reach.Server(n.sockets.Session.LocalAddr().(*net.UDPAddr))
		self.Session, self.Link = net.JoinHostPort(at.Host, fmt.Sprint(at.Port)), n.sockets.LinkAddress()
	}
	return self
}

// startContext bounds the start of a node that is alone. One with a link waits for the others as long as that takes.
func (n *Node) startContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if n.member != nil {
		return context.WithCancel(ctx)
	}
	return osclock.WithTimeout(ctx, startTimeout)
}
