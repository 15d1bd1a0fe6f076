// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// pauseLimit bounds, in physical time, the wait for processors to stand still; then nothing is applied (nspl 2.6).
const pauseLimit = 60 * time.Second

// quiesced ends the text of every change.
func quiesced(l model.Level) string { return "; quiesce level: " + l.String() }

// pause holds the processors still that a difference changes while they run. resume is called when it is certain whether the change is committed.
func (c *Control) pause(d *registry.Domain, s planner.Step) (resume func(), err error) {
	if d.Status != registry.Running || s.Level == model.LevelDynamic {
		return func() {}, nil
	}
	modules := map[ident.Name]model.Module{}
	for _, p := range s.Change.Puts {
		if w, ok := p.Definition.(*ast.CreateWASM); ok {
			if err := unfinishedReset(d, w.DefName()); err != nil {
				return nil, err
			}
			modules[w.DefName()] = model.Module{Resource: w.Resource.Name, Version: w.Version.Number, File: w.File.Value}
		}
	}
	if !c.caughtUp(d.Name) {
		return nil, context.Cause(c.ctx)
	}
	ctx, cancel := osclock.WithTimeout(c.ctx, pauseLimit)
	defer cancel()
	goOn, err := c.owner.Pause(ctx, d.Name, modules)
	return func() {
		if c.caughtUp(d.Name) {
			goOn()
		}
	}, err
}

// caughtUp waits until what is committed is installed; false when Control closes.
func (c *Control) caughtUp(domain ident.Domain) bool {
	return c.installed(c.ctx, domain, c.State().Revision) == nil && c.ctx.Err() == nil
}

// unfinishedReset refuses a rival of a RESET statement that is published (G-072). Resets that guests cause are waited for instead: a guest that
// asks all the time must not lock its operator out.
func unfinishedReset(d *registry.Domain, processor ident.Name) error {
	if l := d.Lifetimes(processor); l != nil && l.Publishing && l.Reset.Reason == registry.ReasonTransaction {
		return fault.New(fault.DomainBusy, "control.pause", ident.Ref{Domain: d.Name, Kind: ident.KindWASM, Name: processor},
			"reset "+l.Reset.Reference+" of its state is not ready yet", nil)
	}
	return nil
}

// proposeToTheEnd proposes a command that paused processors wait for. Its fate stays uncertain only when Control closes.
func (c *Control) proposeToTheEnd(cmd *registry.Command) (registry.Result, error) {
	ctx, cancel := c.limited()
	defer cancel()
	res, err := c.propose(ctx, cmd)
	if fault.Has(err, fault.ControlUncertain) {
		if res, ok := c.mustSettle(cmd, "the change of a paused processor could not be stored", cmd.Domain); ok {
			return res, nil
		}
	}
	return res, err
}

// mutate commits the checked difference of one statement, with the processors paused that it changes.
func (c *Control) mutate(h head, d *registry.Domain, plan planner.Step, reply answer) (a answer, stale bool) {
	cmd := &registry.Command{Body: c.mutation(d, plan), Text: reply.text, Data: string(reply.json)}
	if plan.Level == model.LevelDynamic {
		return c.carryOut(h, cmd)
	}
	resume, err := c.pause(d, plan)
	if err != nil {
		return h.failure(err), false
	}
	res, err := c.proposeToTheEnd(h.sign(cmd))
	resume()
	switch {
	case err != nil:
		return h.failure(err), false
	case res.Verdict == registry.Stale:
		return answer{}, true
	}
	return c.settled(h, res), false
}

// failure answers with the error of a port.
func (h head) failure(err error) answer {
	return answer{diagnostics: h.locate(fromError(fault.StageApply, fault.NodeFailed, err)), unknown: fault.Has(err, fault.ControlUncertain)}
}

// locate puts diagnostics at the statement as a whole.
func (h head) locate(list fault.Diagnostics) fault.Diagnostics {
	for i := range list {
		list[i].Located, list[i].Span = true, h.span
	}
	return list
}
