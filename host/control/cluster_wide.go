// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/cluster/placement"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/registry"
)

func (ld *Leader) createDomain(h call, s *ast.CreateDomain) response {
	body := &registry.CreateDomain{
		Name: s.Name.Name, Text: print.Statement(s), Grammar: GrammarVersion, Pace: registry.Unpaced,
		Placement:   placement.Stored(s.Placement),
		IfNotExists: s.IfNotExists,
		Copies:      copiesOf(s.Replicas),
	}
	if s.Pace == ast.Paced {
		if s.Period.NS == 0 {
			return reject(fault.StageCheck, fault.ClockPace, s.Period.Span, "the period of a paced domain is at least 1ns")
		}
		body.Pace, body.Pacing = registry.Paced, clock.Pace{Period: s.Period.NS, Skew: s.Skew.NS}
	}
	if ld.cfg.Placer != nil {
		body.Owner = ld.cfg.Placer.FirstOwner()
	}
	a, _ := ld.commitBody(h, body, subject(s)+" created")
	return a
}

// dropCluster executes DROP DOMAIN, DATABASE and USER.
func (ld *Leader) dropCluster(h call, s *ast.Drop) response {
	if s.IfExists && ld.State().Domains[s.Name.Name] == nil {
		return response{text: subject(s) + missingNote}
	}
	if s.Database {
		if failure, ok := ld.stopDatabase(h, s.Name.Name); !ok {
			return failure
		}
	}
	if s.Kind == ident.KindUser {
		a, _ := ld.commitBody(h, &registry.DropUser{Name: s.Name.Name}, subject(s)+" dropped")
		return a
	}
	if !ld.lockWithin(s.Name.Name, h.lockTimeout) {
		return reject(fault.StageAdmit, fault.DomainBusy, h.span,
			"another change of domain "+string(s.Name.Name)+" is in progress")
	}
	defer ld.unlock(s.Name.Name)
	// The owner of a new domain with this name would not wait for the leases of the old one.
	if err := ld.members.AwaitStopped(ld.ctx, s.Name.Name); err != nil {
		return h.failure(err)
	}
	notices := slices.Concat(
		ld.abandonedSlots(s.Name.Name), ld.unwrittenRows(s.Name.Name), ld.pointBeforeDropDomain(h, s.Name.Name))
	a, _ := ld.commitCommand(h, &registry.Command{
		Body: ld.dropBody(s.Name.Name), Text: subject(s) + " dropped", Notices: notices,
	})
	if a.disposition() == Completed {
		ld.preflight.Sweep()
	}
	return a
}

// NodeStatement executes a statement about cluster members on the leader. ctx ends with the term,
// and the next leader then calls it again. An error commits nothing, but Text and Data are still
// shown.
type NodeStatement func(ctx context.Context, r NodeRequest) (NodeChange, error)

// NodeRequest holds the arguments of a NodeStatement.
type NodeRequest struct {
	Node  ident.Node    // a member; 0 if the statement names none
	Valid time.Duration // of an invite
	// Failback is the delay of ALTER CLUSTER SET REBALANCE, or registry.FailbackOff.
	Failback time.Duration
}

// NodeChange is the result of a NodeStatement. It is committed under the statement's reference.
type NodeChange struct {
	// Body is the effect, or nil if nothing is left to do. If it is stale, the statement runs again.
	Body registry.Body
	// Text and Data (shown as JSON) are the response. They are stored for retries.
	Text string
	Data any
	// Secret and SecretData replace them in the first response and are never stored.
	Secret     string
	SecretData any
}

// The default and maximum validity of an invite.
const (
	defaultInviteValidity = time.Hour
	maxInviteValidity     = 365 * 24 * time.Hour
)

func (ld *Leader) changeNode(h call, s *ast.ChangeNode) response {
	r, a, ok := ld.nodeRequest(s)
	if !ok {
		return a
	}
	for range maxPlanAttempts {
		change, err := ld.cfg.Nodes[s.Verb](ld.ctx, r)
		var shown []byte
		if change.Data != nil {
			shown = marshal(change.Data)
		}
		if err != nil {
			a := h.failure(err)
			a.text, a.json = change.Text, shown
			return a
		}
		if change.Body == nil {
			change.Body = &registry.Conclude{}
		}
		a, stale := ld.commitCommand(h, &registry.Command{Body: change.Body, Text: change.Text, Data: string(shown)})
		if stale {
			continue
		}
		if change.Secret != "" && a.disposition() == Completed && !a.recovered {
			a.text, a.notices, a.json = change.Secret, nil, marshal(change.SecretData)
		}
		return a
	}
	return reject(fault.StagePlan, fault.ControlPlanning, h.span, "the cluster kept changing while the statement was planned")
}

func (ld *Leader) nodeRequest(s *ast.ChangeNode) (r NodeRequest, rejection response, ok bool) {
	switch {
	case ld.cfg.Nodes[s.Verb] == nil:
		return r, reject(fault.StageAdmit, fault.ClusterNoLink, s.Span,
			"this statement needs a link to other nodes, and this node has none"), false
	case s.Valid != nil && s.Valid.NS > uint64(maxInviteValidity):
		return r, response{diagnostics: fault.Diagnostics{fault.At(fault.StageCheck, fault.ClusterInvite,
			s.Valid.Span, "an invite is valid for at most 365d", "write a shorter time")}}, false
	case s.Valid != nil:
		return NodeRequest{Valid: time.Duration(s.Valid.NS)}, rejection, true
	case s.After != nil:
		return NodeRequest{Failback: time.Duration(min(s.After.NS, math.MaxInt64))}, rejection, true
	case s.Verb == ast.AlterCluster:
		return NodeRequest{Failback: registry.FailbackOff}, rejection, true
	case s.Verb == ast.Rebalance:
		return r, rejection, true
	case s.Verb == ast.InviteNode:
		return NodeRequest{Valid: defaultInviteValidity}, rejection, true
	}
	r.Node, rejection, ok = ld.nodeNamed(s.Name)
	return r, rejection, ok
}

// nodeNamed resolves the name of a member.
func (c *core) nodeNamed(name ast.Ident) (_ ident.Node, rejection response, ok bool) {
	var names []string
	for _, id := range c.State().NodeIDs() {
		if id.String() == string(name.Name) {
			return id, rejection, true
		}
		names = append(names, id.String())
	}
	return 0, reject(fault.StageResolve, fault.ClusterNodeUnknown, name.Span,
		"there is no node "+string(name.Name)+"; the cluster has "+strings.Join(names, ", ")), false
}
