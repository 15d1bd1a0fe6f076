// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
	"github.com/nervix-go/nervix/host/storage/state"
)

const (
	// statementPointTimeout bounds how long a statement waits for its automatic point.
	statementPointTimeout = 10 * time.Second
	// pointTimeout bounds a named or timed point, whose holders may first sort recent changes.
	pointTimeout = 5 * time.Minute
	// listingTime is the part of either that is left for the commit, if some holder is too slow.
	listingTime = 2 * time.Second
	// pointCutTimeout bounds the wait for the snapshots of all holders, during which their stores are held.
	pointCutTimeout = time.Second
	// publishTimeout bounds the wait for the open epochs.
	publishTimeout = time.Second
	// A point that a change or a failover has interrupted is repeated after pointRetryInterval. It is given up
	// after statementRetryTime if it is automatic, and otherwise after namedRetryTime.
	pointRetryInterval = 50 * time.Millisecond
	statementRetryTime = 2 * time.Second
	namedRetryTime     = 30 * time.Second
)

func notTaken(why string) error { return fault.New(fault.PointNotTaken, "", ident.Ref{}, why, nil) }

// timeoutOf returns the time in which a point must be taken.
func timeoutOf(kind registry.PointKind) time.Duration {
	if kind == registry.PointNamed || kind == registry.PointTimed {
		return pointTimeout
	}
	return statementPointTimeout
}

// Take implements restorepoint.Service.
func (ps *Points) Take(ctx context.Context, r restorepoint.Request) (*registry.RestorePoint, error) {
	r, wanted, obstacle := restorepoint.Admit(r, ps.s.state(), ps.config.Mode)
	if obstacle != "" {
		return nil, notTaken(obstacle)
	}
	if !wanted {
		return nil, nil
	}

	ctx, cancel := osclock.WithTimeout(ctx, timeoutOf(r.Kind))
	defer cancel()
	serial, err := ps.askLeader(ctx, r)
	switch code := fault.CodeOf(err); {
	case err == nil:
		return ps.s.state().RestorePoint(r.Domain, serial), nil
	case code == fault.PointExists, code == fault.ControlStateFull, code == fault.ControlUncertain && r.Statement != nil:
		return nil, err
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return nil, notTaken("it took longer than " + timeoutOf(r.Kind).String())
	}
	return nil, notTaken(restorepoint.Cause(err))
}

// Withdraw implements restorepoint.Service.
func (ps *Points) Withdraw(ctx context.Context, domain ident.Domain, p *registry.RestorePoint) {
	ctx, cancel := osclock.WithTimeout(ctx, listingTime)
	defer cancel()
	body := &registry.DeleteRestorePoints{Domain: domain, Serials: []uint64{p.Serial}}
	_ = ps.s.cfg.Control.Propose(ctx, &registry.Command{Body: body})
}

// askLeader has the leader take a point, and returns its serial once this node lists it.
func (ps *Points) askLeader(ctx context.Context, r restorepoint.Request) (serial uint64, _ error) {
	_, ld := ps.s.cfg.Leader()
	if ld != nil {
		return ps.takeOnLeader(ctx, ld, r)
	}
	if r.Statement != nil {
		return 0, failed(fault.BackupInterrupted, "node "+ps.s.cfg.Node.String()+" stopped leading")
	}
	serial, err := takePointRPC.callLeader(ctx, ps.s, r)
	if err != nil {
		return 0, err
	}
	return serial, osclock.Poll(ctx, pollInterval, func() bool {
		committed := ps.s.state()
		return committed.RestorePoint(r.Domain, serial) != nil || committed.PointObsolete(r.Domain, serial)
	})
}

// takeOnLeader takes a point, and repeats that if the domain changes or moves meanwhile.
func (ps *Points) takeOnLeader(ctx context.Context, ld *control.Leader, r restorepoint.Request) (uint64, error) {
	if t := ps.timed.Load(); t != nil && t.domain == r.Domain && r.Kind != registry.PointTimed {
		t.cancel() // a statement does not wait for it
	}
	unlock, err := ps.taking.lock(ctx, r.Domain)
	if err != nil {
		return 0, err
	}
	defer unlock()

	deadline := osclock.After(statementRetryTime)
	if r.Kind == registry.PointNamed {
		deadline = osclock.After(namedRetryTime)
	}
	var serial uint64
	for range osclock.Attempts(ctx, pointRetryInterval) {
		serial, err = ps.attempt(ctx, ld, r)
		// After an uncertain commit, a repetition might list a second point.
		if err == nil || !temporary(err) || fault.Has(err, fault.ControlUncertain) || deadline.Left() <= 0 {
			break
		}
	}
	return serial, err
}

// pointTaker is one attempt to take a point on the leader.
//
// The owners and the complete replicas of the point's shards are its candidates. They take these steps:
//
//  1. Prepare: each installs the revision at which the attempt began.
//  2. Cut: each holds its store, and then reads its positions and takes a snapshot. The owner of shard 0 also
//     reads the published epochs.
//  3. Release: the holds end. They have lasted one round trip.
//  4. Keep: each stores its snapshot with the description of the point.
//
// A held store reports no write as durable, and a write completes only when all holders of its shard have
// reported it. So whatever any snapshot depends on, including the rows of the published epochs, is in the
// snapshot of every holder. Any choice of one holder for each shard is a state to which the domain could
// have failed over. The tables still have the rows of those epochs, because they have learned of no later one.
//
// A replica that fails a step is left out. An owner must complete steps 1 to 3, or its writes would
// continue during the other snapshots. AddRestorePoint finally checks that the domain has stayed the same.
type pointTaker struct {
	*Points
	domain      *registry.Domain
	definitions catalog.Catalog
	at          domainAt
	pin         pointPin
	content     pointContent
	// candidates are the nodes that have completed all steps so far, and asked all that may have a pin.
	candidates, asked []ident.Node
	// owners are those of content.shards.
	owners []ident.Node
}

// attempt returns the serial of the listed point.
func (ps *Points) attempt(ctx context.Context, ld *control.Leader, r restorepoint.Request) (uint64, error) {
	committed := ps.s.state()
	d := committed.Domains[r.Domain]
	if d == nil {
		return 0, notTaken("there is no database " + string(r.Domain))
	}
	if err := d.Incomplete(); err != nil { // its tables still lack their rows
		return 0, err
	}
	definitions, err := ld.Catalog(d)
	if err != nil {
		return 0, err
	}
	if r.Kind.WholeDomain() {
		r.Relations = restorepoint.Relations(d)
	}
	serial := registry.PointSerial(committed.Revision, ps.s.cfg.Node, ps.attempts.Add(1))
	t := &pointTaker{
		Points: ps, domain: d, definitions: definitions, at: domainAt{d.Name, committed.Revision},
		content: selectContent(d, definitions, r), pin: pointPin{Point: state.PointID{Domain: d.Name, Serial: serial}},
	}
	body := &registry.AddRestorePoint{
		Domain: d.Name, Status: d.Status, Generation: d.Generation, Attempt: d.Attempt, Fingerprint: r.Fingerprint,
		Point: registry.RestorePoint{
			Name: r.Name, Serial: serial, Kind: r.Kind, CreatedAt: osclock.UTC(), CreatedBy: r.User, Reason: r.Reason,
			Relations: r.Relations, Dropped: r.Dropped,
		},
	}
	body.Point.Holders, err = t.store(ctx, r.Kind, grantsOn(committed, d.Name))
	if err == nil {
		err = t.commit(ctx, r, body)
	}
	if !fault.Has(err, fault.ControlUncertain) {
		t.abandonUnlisted()
	}
	return serial, err
}

// store performs the steps, and returns the holders.
func (t *pointTaker) store(
	ctx context.Context, kind registry.PointKind, grants map[ident.Name]ident.Right,
) ([]registry.PointHolders, error) {
	for _, shard := range t.content.shards {
		o := t.domain.Shard(shard)
		t.owners, t.candidates = append(t.owners, o.Owner()), append(t.candidates, o.Holders()...)
	}
	t.candidates = slices.Compact(slices.Sorted(slices.Values(t.candidates)))
	t.candidates = slices.DeleteFunc(t.candidates, func(n ident.Node) bool { return !t.isUp(n) })
	t.asked = slices.Clone(t.candidates)

	description := pointDescription{Grants: grants}
	if kind != registry.PointBeforeDrop {
		var err error
		description.Epochs, err = t.cutAll(ctx)
		if err != nil {
			return nil, err
		}
	}
	definitions := t.describedDomain()
	definitions.Marks = archivedMarks(t.domain, cmp.Or(t.s.state().Domains[t.domain.Name], t.domain))
	keep := pointKeep{
		pointPin: t.pin, Kind: kind, Selection: t.content.selection, Description: description.encode(definitions),
	}
	_, errs := keepPointRPC.callEach(ctx, t.s, t.candidates, timeoutOf(kind)-listingTime, keep)
	return t.holders(errs)
}

// cutAll performs steps 1 to 3, and returns the published epochs.
func (t *pointTaker) cutAll(ctx context.Context) (epochs tableEpochs, err error) {
	for _, owner := range t.owners {
		if !slices.Contains(t.candidates, owner) {
			return nil, failed(fault.ClusterOwnerAway, "node "+owner.String()+", which owns its state, is down")
		}
	}
	running := t.domain.Status == registry.Running
	if running {
		// After a failure the point has the previous epochs, and so still every commit that has returned.
		waiting, cancel := osclock.WithTimeout(ctx, publishTimeout)
		_ = t.config.AwaitPublished(waiting, t.domain, t.content.tables)
		cancel()
	}
	_, errs := preparePointRPC.callEach(ctx, t.s, t.candidates, askTimeout, t.at)
	if err := t.dropFailed(errs); err != nil {
		return nil, err
	}

	t.pin.Pin = pinID(rand.Text())
	cut := pointCut{
		domainAt: t.at, Pin: t.pin.Pin, Selection: t.content.selection, Tables: t.content.tables,
		Hold: running, Alone: len(t.candidates) == 1,
	}
	timeout := askTimeout
	if cut.Hold && !cut.Alone {
		timeout = pointCutTimeout
	}
	answers, errs := cutPointRPC.callEach(ctx, t.s, t.candidates, timeout, cut)
	if cut.Hold && !cut.Alone { // also after an error or a cancellation, so that no hold has to time out
		_, late := releaseRPC.callEach(t.s.ctx, t.s, t.candidates, holdTimeout, cut.Pin)
		for i := range errs {
			errs[i] = cmp.Or(errs[i], late[i])
		}
	}
	epochs = answers[slices.Index(t.candidates, t.domain.Owner())]
	return epochs, t.dropFailed(errs)
}

// dropFailed removes the candidates whose entry in errs is set. It returns that of an owner.
func (t *pointTaker) dropFailed(errs []error) (ownerErr error) {
	var left []ident.Node
	for i, node := range t.candidates {
		if errs[i] == nil {
			left = append(left, node)
		} else if slices.Contains(t.owners, node) {
			ownerErr = cmp.Or(ownerErr, errs[i])
		}
	}
	t.candidates = left
	return ownerErr
}

// holders returns the candidates that have kept each shard, given their errors in step 4.
func (t *pointTaker) holders(errs []error) (all []registry.PointHolders, _ error) {
	for _, shard := range t.content.shards {
		o, h := t.domain.Shard(shard), registry.PointHolders{Shard: shard}
		var failure error
		for i, node := range t.candidates {
			switch {
			case !slices.Contains(o.Holders(), node):
			case errs[i] != nil:
				failure = cmp.Or(failure, errs[i])
			case node == o.Owner():
				h.Nodes = slices.Insert(h.Nodes, 0, node)
			default:
				h.Nodes = append(h.Nodes, node)
			}
		}
		if len(h.Nodes) == 0 {
			return nil, cmp.Or(failure, failed(fault.ClusterOwnerAway, "the nodes that hold the database are down"))
		}
		all = append(all, h)
	}
	return all, nil
}

// commit lists the point.
func (t *pointTaker) commit(ctx context.Context, r restorepoint.Request, body *registry.AddRestorePoint) error {
	var command registry.Command
	if r.Statement != nil {
		command = *r.Statement
	}
	command.Body = body
	if err := t.s.cfg.Control.Propose(ctx, &command); err != nil {
		return err
	}
	if t.s.state().RestorePoint(body.Domain, body.Point.Serial) == nil {
		return failed(fault.BackupInterrupted, "the database was changed, moved or restarted meanwhile")
	}
	return nil
}

// abandonUnlisted frees the pins and the stored copies on the nodes that the registry does not list as holders.
// It must be certain whether the point is listed. A node that misses the request does the same later.
func (t *pointTaker) abandonUnlisted() {
	listed := t.s.state().RestorePoint(t.pin.Point.Domain, t.pin.Point.Serial)
	others := slices.DeleteFunc(t.asked, func(n ident.Node) bool { return listed != nil && listed.HeldBy(n) })
	if len(others) > 0 {
		t.s.spawn(func() { abandonPointRPC.callEach(t.s.ctx, t.s, others, askTimeout, t.pin) })
	}
}

// grantsOn returns the privileges that users were granted on a domain.
func grantsOn(s *registry.State, domain ident.Domain) map[ident.Name]ident.Right {
	grants := map[ident.Name]ident.Right{}
	for name, u := range s.Users {
		if right, granted := u.Grants[domain]; granted {
			grants[name] = right
		}
	}
	return grants
}
