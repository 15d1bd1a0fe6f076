// SPDX-License-Identifier: Apache-2.0

package members

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// maxAddress is the length limit of an address in the log, in bytes.
const maxAddress = 255

// Application is a request to join.
type Application struct {
	Ticket Ticket `json:"ticket"`
	// Claim is a secret that the applicant stored before it asked. It lets an interrupted join get
	// the same node number again.
	Claim []byte `json:"claim"`
	// Link is where the others will reach it.
	Link string `json:"link"`
	// Version is the cluster version of the applicant's build.
	Version registry.ClusterVersion `json:"version"`
	// Worker requests the worker role.
	Worker bool `json:"worker,omitempty"`
}

// Admit redeems an invite, on any node, and returns the number of the applicant. `cluster.invite`
// and `cluster.retired` are final; after any other error the application may be retried.
func Admit(ctx context.Context, log Log, a Application) (ident.Node, error) {
	if _, _, err := net.SplitHostPort(a.Link); err != nil || len(a.Link) > maxAddress {
		return 0, Refusal("the join request has no link address")
	}
	s, err := log.Read(ctx)
	if err != nil {
		return 0, err
	}
	c := &registry.AdmitNode{Invite: a.Ticket.hash(), Claim: sha256.Sum256(a.Claim), Link: a.Link, Worker: a.Worker}
	if err := validate(s, a.Ticket, c); err != nil {
		return 0, err
	}
	if a.Version < registry.CurrentVersion {
		return 0, fault.New(fault.ClusterInvite, "join", ident.Ref{},
			"this nervixd is older than a node of the cluster; upgrade it and join again with the same invite", nil)
	}
	if a.Worker && s.Version < registry.WorkersVersion {
		return 0, WorkersUnsupported()
	}
	res, err := log.Propose(ctx, entry(c))
	if err != nil {
		return 0, err
	}
	if res.Outcome.Failed() {
		return 0, admissionError(res.Outcome)
	}
	return log.State().Invites[c.Invite].Node, nil
}

// validate rejects an application before anything is proposed, so that unauthenticated callers
// cannot fill the log.
func validate(s *registry.State, t Ticket, c *registry.AdmitNode) error {
	now := osclock.UTC()
	i, known := s.Invites[c.Invite]
	switch user := s.Nodes[i.Node]; {
	case t.Cluster.String() != s.Cluster:
		return Refusal("the invite is for another cluster")
	case !known && t.ExpiresNS <= now.NS():
		return Refusal("the invite has expired")
	case user.Link == c.Link && user.Role != registry.Joining:
		return fault.New(fault.ClusterRetired, "join", ident.Ref{}, fmt.Sprintf(
			"the data directory was wiped: the invite is used, by node %s at this address. %s", user.ID,
			Rejoin(user.ID, c.Link)), nil)
	}
	_, res, err := registry.Apply(s, s.Revision+1, &registry.Command{UTC: now, Body: c})
	if err == nil && res.Outcome.Failed() {
		return admissionError(res.Outcome)
	}
	return err
}

// admissionError returns the error for an AdmitNode that the registry has rejected.
func admissionError(o registry.Outcome) error {
	if o.Code == fault.ControlStateFull { // another invite would not help
		return fault.New(fault.ClusterInvite, "join", ident.Ref{}, o.Text, nil)
	}
	return Refusal(o.Text)
}

// WorkersUnsupported returns the error for a worker that asks to join before the cluster version has
// risen. Its invite stays valid.
func WorkersUnsupported() error {
	return fault.New(fault.ClusterUpgradePending, "join", ident.Ref{},
		"a worker can join only when every node is upgraded; finish the upgrade, then repeat this command", nil)
}

// Rejoin returns instructions for replacing node n, which had the address link.
func Rejoin(n ident.Node, link string) string {
	return fmt.Sprintf("To rejoin as a new node: `nervix -c 'DROP NODE %s'` if it is still listed, `nervix -c 'INVITE NODE' > new.invite`, "+
		"then `nervixd serve --data EMPTY_DIR --link-listen %s --join new.invite` with its other flags. "+
		"With --seeds, starting it with an empty data directory is enough", n, link)
}
