// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// emitter checks an emitter. Its inputs may have different branches, which end here: success expressions do not see them.
func (n *node) emitter() {
	b, def := n.b, n.e.def.(*ast.CreateEmitter)
	plan := &Emitter{Definition: def, GeneralLog: def.OnGeneral.Policy == ast.PolicyLog, Flush: flush(def.Flush)}
	plan.Inputs = n.inputs(def.Inputs)
	n.sink(def, plan)
	n.encoder(def, plan)
	if n.input == nil || plan.Codec == nil {
		return
	}
	plan.Construct = n.construct(def.Construct, plan.Codec.Schema, def.Sink.Encode.Span)
	plan.Policy = n.emitterPolicy(def, plan)
	if plan.Client == nil || (def.OnError.Policy == ast.PolicySendTo && plan.Policy.Relay == nil) || !n.add(&plan.Node) {
		return
	}
	b.g.Emitters = append(b.g.Emitters, plan)
}

// emitterPolicy checks the error policy: the error relay must fit the branch of every input. Error records may read it.
func (n *node) emitterPolicy(def *ast.CreateEmitter, plan *Emitter) Policy {
	branches := make([]*Branch, len(plan.Inputs))
	for i, in := range plan.Inputs {
		branches[i] = in.Relay.Branch
	}
	inside := *n
	inside.branch = branches[0]
	return inside.policy(def.OnError, plan.Codec.Schema, branches)
}

// sink checks the TO clause.
func (n *node) sink(def *ast.CreateEmitter, plan *Emitter) {
	plan.Client, _ = n.connection("sink")
	plan.Sink = Sink{Kind: n.b.c.now.Client(def).Type.Kind(), Options: def.Sink.Options.Texts(), Shown: n.shownOptions(), Mode: def.Sink.Mode}
	plan.Retry = checkRetry(n.r, def.Sink.Retry)
}

// encoder finds the codec, which must encode.
func (n *node) encoder(def *ast.CreateEmitter, plan *Emitter) {
	codec := n.codec(def.Sink.Encode)
	if codec == nil {
		return
	}
	if codec.NewEncoder == nil {
		n.r.check(fault.ModelDirection, def.Sink.Encode.Span, object(codec.Ref)+" cannot encode: a codec with EACH, or with [n] in a PATH, only decodes; give the emitter a codec without them", codec.Ref)
		return
	}
	plan.Codec = codec
}
