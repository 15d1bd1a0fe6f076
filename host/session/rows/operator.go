// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"strings"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/wire"
)

// target is the ingestor of a producer or the emitter of a consumer.
type target struct {
	domain   *registry.Domain
	ref      ident.Ref
	contract string
	schema   *types.Schema
	window   uint64 // of an ingestor
	// serving is the emitter whose rows a consumer gets: that of ref, or a retired one that it waits for.
	serving ident.Name
}

func (t *target) String() string { return t.ref.Kind.String() + " " + string(t.ref.Name) }

// describe fills in the target from a graph, and reports whether it exists. Its contract is empty
// unless it is a client operator.
func (t *target) describe(g *model.Graph) (exists bool) {
	t.contract = ""
	if t.ref.Kind == ident.KindIngestor {
		plan := g.Ingestor(t.ref.Name)
		if plan != nil && plan.FromClient() {
			t.contract, t.schema, t.window = plan.Contract(), plan.Codec.Schema, plan.Mode.Max
		}
		return plan != nil
	}
	plan := g.Emitter(t.ref.Name)
	if plan != nil && plan.ToClient() {
		for plan.Predecessor != "" && g.Emitter(plan.Predecessor).ToClient() {
			plan = g.Emitter(plan.Predecessor)
		}
		t.serving = plan.Ref.Name
		t.contract, t.schema = plan.Contract(), plan.Output()
	}
	return plan != nil
}

// findTarget returns the operator that the stream names, if it can be opened.
func (st *stream) findTarget(d *registry.Domain, kind ident.Kind) (*target, *ending) {
	g, e := st.server.graph(d)
	if e != nil {
		return nil, e
	}
	t := &target{domain: d, ref: ident.Ref{Domain: d.Name, Kind: kind, Name: ident.Name(strings.ToLower(st.open.Text))}}
	switch exists := t.describe(g); {
	case !exists && g.NodeOrIdle(kind, t.ref.Name) != nil:
		e = final(fault.RelayNoConsumer, "TABLE "+string(t.ref.Name)+" has no reader")
		e.Hint = "create a view or an emitter that reads it"
	case !exists:
		e = final(fault.ObjectUnknown, t.String()+" does not exist in DOMAIN "+string(d.Name))
		e.Hint = "LIST " + kind.Plural() + " shows those that do"
	case t.contract == "" && kind == ident.KindIngestor:
		e = final(fault.ArgumentInvalid,
			t.String()+" reads from "+strings.ToUpper(g.Ingestor(t.ref.Name).Source.Kind)+", not from a CLIENT")
		e.Hint = "a producer needs an ingestor that is declared FROM CLIENT SCHEMA name"
	case t.contract == "":
		e = final(fault.ArgumentInvalid,
			t.String()+" writes to "+strings.ToUpper(g.Emitter(t.ref.Name).Sink.Kind)+", not to a CLIENT")
		e.Hint = "a consumer needs an emitter that is declared TO CLIENT SCHEMA name; a subscription can watch any relay"
	case d.Status != registry.Running:
		e = final(fault.DomainStopped, "DOMAIN "+string(d.Name)+" is stopped")
		e.Hint = "START the domain first"
	}
	return t, e
}

func (t *target) notRunning() *ending { return retry(t.String() + " is not running yet") }

// whyClosed returns the ending for a target that has stopped on this node. The engine follows the
// committed state, so that already shows the reason, unless the operator will run again.
func (st *stream) whyClosed(t *target) *ending {
	d := st.server.config.States.State().Domains[st.domain]
	if d == nil || d.Created != t.domain.Created || d.Status != registry.Running || d.Generation != t.domain.Generation {
		e := final(fault.DomainStopped, "DOMAIN "+string(st.domain)+" was stopped")
		e.Hint = "open a new " + st.open.Kind.String() + " after START"
		return e
	}
	g, e := st.server.graph(d)
	now := *t
	switch {
	case e != nil:
		return e
	case !now.describe(g):
		return final(fault.ObjectRemoved, t.String()+" was dropped or renamed")
	case now.contract != t.contract:
		return final(fault.ObjectChanged, "the schema or the mode of "+t.String()+" has changed")
	}
	return retry(t.String() + " is restarting or moving to another node")
}

// consume serves a consumer. The emitter fills the outbox.
func (st *stream) consume(d *registry.Domain) *ending {
	t, e := st.findTarget(d, ident.KindEmitter)
	if e != nil {
		return e
	}
	ctx, cancel := osclock.WithTimeout(st.ctx, startWait)
	emitter, err := st.server.config.Engine.Emitter(ctx, d, t.serving)
	if cancel(); err != nil || emitter.Contract() != t.contract {
		return t.notRunning()
	}
	opened := wire.RowsOpened{Fields: t.schema.Fields(), Generation: uint64(d.Generation)}
	if e := st.accept(opened); e != nil {
		return e
	}
	consumer := emitter.Connect(st.out, int64(st.open.Credit))
	defer consumer.Close()
	st.receive(func(body wire.RowsClientBody, _ []byte) *ending {
		switch b := body.(type) {
		case wire.RowsGrant:
			consumer.Grant(int64(b.Bytes))
		case wire.RowsAnswer:
			consumer.Answer(st.ctx, b)
		default:
			return st.unexpected()
		}
		return nil
	})
	defer st.out.DiscardRows() // they can no longer be acknowledged, and the lease may be over
	select {
	case <-consumer.Closed():
		return st.whyClosed(t)
	case <-st.server.closing:
		return shuttingDown()
	case <-st.ctx.Done():
		return st.cause()
	}
}
