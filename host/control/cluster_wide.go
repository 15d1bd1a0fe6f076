// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/registry"
)

func (c *Control) createDomain(h head, s *ast.CreateDomain) answer {
	body := &registry.CreateDomain{
		Name: s.Name.Name, Text: print.Statement(s), Grammar: GrammarVersion, Pace: registry.Unpaced, Placement: placement(s.Placement),
		IfNotExists: s.IfNotExists,
	}
	if s.Pace == ast.Paced {
		if s.Period.NS == 0 {
			return refuse(fault.StageCheck, fault.ClockPace, s.Period.Span, "the period of a paced domain is at least 1ns")
		}
		body.Pace, body.Pacing = registry.Paced, clock.Pace{Period: s.Period.NS, Skew: s.Skew.NS}
	}
	if c.cfg.Placer != nil {
		body.Owner = c.cfg.Placer.FirstOwner()
	}
	a, _ := c.effect(h, body, named(s)+" created")
	return a
}

func placement(p ast.Placement) registry.Placement {
	switch p {
	case ast.PlacementRequireColocation:
		return registry.PlacementRequireColocation
	case ast.PlacementPreferColocation:
		return registry.PlacementPreferColocation
	case ast.PlacementSuggestSeparation:
		return registry.PlacementSuggestSeparation
	default:
		return registry.PlacementNeutral
	}
}

// dropCluster executes DROP DOMAIN and DROP USER.
func (c *Control) dropCluster(h head, s *ast.Drop) answer {
	if s.Kind == ident.KindUser {
		a, _ := c.effect(h, &registry.DropUser{Name: s.Name.Name}, named(s)+" dropped")
		return a
	}
	if !c.lock(s.Name.Name) {
		return refuse(fault.StageAdmit, fault.DomainBusy, h.span, "another change of domain "+string(s.Name.Name)+" is under way")
	}
	defer c.unlock(s.Name.Name)
	a, _ := c.effect(h, &registry.DropDomain{Name: s.Name.Name}, named(s)+" dropped")
	if a.disposition() == Completed {
		c.survey.Sweep()
	}
	return a
}

// NodeStatement executes INVITE, CORDON, UNCORDON, DRAIN or DROP NODE on the leader. ctx ends with its term; the next leader is then asked
// again. An error fails the statement, which shows Text and Data all the same, and commits nothing.
type NodeStatement func(ctx context.Context, r NodeRequest) (NodeChange, error)

// NodeRequest is what a NodeStatement is asked.
type NodeRequest struct {
	Node  ident.Node    // a member; 0 for INVITE
	Valid time.Duration // of an invite
}

// NodeChange is the end of a NodeStatement: one entry that control commits under the reference of the statement.
type NodeChange struct {
	// Body is the effect; nil when all is done already. When it is stale the NodeStatement is asked again.
	Body registry.Body
	// Text and Data, which is shown as JSON, are the answer. They are stored for repetitions.
	Text string
	Data any
	// Secret and SecretData replace them in the first answer, and are stored nowhere.
	Secret     string
	SecretData any
}

// How long an invite is valid when it does not say, and at most.
const (
	inviteValid     = time.Hour
	inviteValidMost = 365 * 24 * time.Hour
)

func (c *Control) changeNode(h head, s *ast.ChangeNode) answer {
	r, a, ok := c.nodeRequest(s)
	if !ok {
		return a
	}
	for range plans {
		change, err := c.cfg.Nodes[s.Verb](c.ctx, r)
		var shown []byte
		if change.Data != nil {
			shown = data(change.Data)
		}
		if err != nil {
			a := h.failure(err)
			a.text, a.json = change.Text, shown
			return a
		}
		if change.Body == nil {
			change.Body = &registry.Conclude{}
		}
		a, stale := c.carryOut(h, &registry.Command{Body: change.Body, Text: change.Text, Data: string(shown)})
		if stale {
			continue
		}
		if change.Secret != "" && a.disposition() == Completed && !a.recovered {
			a.text, a.json = change.Secret, data(change.SecretData)
		}
		return a
	}
	return refuse(fault.StagePlan, fault.ControlPlanning, h.span, "the cluster kept changing while the statement was planned")
}

func (c *Control) nodeRequest(s *ast.ChangeNode) (r NodeRequest, refusal answer, ok bool) {
	switch {
	case c.cfg.Nodes[s.Verb] == nil:
		return r, refuse(fault.StageAdmit, fault.ClusterNoLink, s.Span, string(s.Verb)+" NODE needs a link to other nodes, and this node has none"), false
	case s.Valid != nil && s.Valid.NS > uint64(inviteValidMost):
		return r, answer{diagnostics: fault.Diagnostics{fault.At(fault.StageCheck, fault.ClusterInvite, s.Valid.Span, "an invite is valid for at most 365d", "write a shorter time")}}, false
	case s.Valid != nil:
		return NodeRequest{Valid: time.Duration(s.Valid.NS)}, refusal, true
	case s.Verb == ast.InviteNode:
		return NodeRequest{Valid: inviteValid}, refusal, true
	}
	var names []string
	for _, id := range c.State().NodeIDs() {
		if id.String() == string(s.Name.Name) {
			return NodeRequest{Node: id}, refusal, true
		}
		names = append(names, id.String())
	}
	return r, refuse(fault.StageResolve, fault.ClusterNodeUnknown, s.Name.Span, "there is no node "+string(s.Name.Name)+"; the cluster has "+strings.Join(names, ", ")), false
}
