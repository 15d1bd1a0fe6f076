// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// emitter checks an emitter. Its inputs may have different branches, which end here: only the
// expressions of error records can read them.
func (n *node) emitter() {
	def := n.e.def.(*ast.CreateEmitter)
	plan := &Emitter{Definition: def, GeneralLog: def.OnGeneral.Policy == ast.PolicyLog, Flush: flush(def.Flush)}
	plan.Retired = retired.RecordOf(def)
	if !n.resolveDependencies(def.Dependencies) {
		return
	}
	plan.Inputs = n.inputs(def.Inputs)
	plan.NonFinite = slices.ContainsFunc(plan.Inputs, func(in Input) bool {
		return in.Relay != nil && retired.OriginalOf(n.b.c.now, n.b.c.now.Find(in.Relay.Ref)).FromSQL
	})
	if !n.changes(def, plan) {
		return
	}
	terms := n.sink(def, plan)
	if plan.Client != nil {
		plan.Linger = clientLinger(plan.Client.Config, plan.Sink.Traits)
	}
	encodes := def.Sink.Encode.Codec.Name != "" || def.Sink.Encode.Format != "" || def.Sink.Form == ast.ClientRows
	if !n.payloadFits(def, terms, encodes) {
		return
	}
	if encodes {
		n.encoder(def, plan)
	}
	if n.input == nil || encodes && plan.Codec == nil {
		return
	}
	if encodes {
		span := cmp.Or(def.Sink.Encode.Span, def.Sink.Client.Span)
		plan.Construct = n.construct(def.Construct, plan.Codec.Schema, span, plan.Changes)
	} else if def.Construct.Where != nil {
		plan.Where = n.predicate(def.Construct.Where)
	}
	if n.sinkValues(def, plan, terms); encodes && plan.Codec.Columnar {
		n.columnValues(plan)
	}
	n.sinkChanges(def, plan)
	n.sinkPartitioning(def, plan)
	n.sinkHeaders(def, plan, terms)
	n.sinkBatch(def.Batch, plan)
	plan.Policy = n.emitterPolicy(def, plan)
	n.sinkCopies(def, plan)
	n.sinkTarget(def, plan)
	if plan.Client == nil || (def.OnError.Policy == ast.PolicySendTo && plan.Policy.Relay == nil) || !n.add(plan) {
		return
	}
	if plan.Sink.Target != nil {
		plan.Fingerprint = plan.Fingerprint.with(plan.Sink.TargetID + storageInfoOf(def).ChangedTypes)
	}
	if plan.Changes != nil {
		plan.Fingerprint = plan.Fingerprint.with(plan.Changes.Key).with(plan.Changes.Table)
	}
	n.planSnapshot(plan)
	n.warnOfSlowCommits()
}

// payloadFits reports whether the emitter has a codec exactly if its sink needs one, and builds no
// record without one. terms is nil if the connector is unknown.
func (n *node) payloadFits(def *ast.CreateEmitter, terms *descriptor.Sink, encodes bool) bool {
	sink, c := def.Sink, def.Construct
	reject := func(span fault.Span, message, hint string) bool {
		n.r.at(fault.StageCheck, fault.ModelOption, span, message, hint)
		return false
	}
	const noRecord = "an emitter without ENCODE builds no record, so it cannot have "
	switch {
	case terms != nil && terms.AnyValues && (encodes || sink.WithoutBody):
		return reject(sink.Span, n.sinkName()+" writes VALUES and takes neither ENCODE nor WITHOUT BODY",
			"remove the clause, and list the columns in VALUES {'column' = expression}")
	case terms != nil && !terms.OptionalPayload && sink.WithoutBody:
		return reject(sink.Span, n.sinkName()+" cannot be used WITHOUT BODY", "write ENCODE JSON or ENCODE USING codec")
	case terms != nil && !terms.AnyValues && !encodes && !sink.WithoutBody:
		return reject(sink.Span, n.sinkName()+" needs an ENCODE clause", "write ENCODE JSON or ENCODE USING codec")
	case !encodes && c.Inherit != nil:
		return reject(c.Inherit.Span, noRecord+"INHERIT", "remove it; the sink's expressions read the input row")
	case !encodes && len(c.Set) > 0:
		return reject(c.Set[0].Span, noRecord+"SET", "write the expression in the clause of the sink that needs it")
	}
	return true
}

// sinkName returns a phrase such as "the KAFKA sink".
func (n *node) sinkName() string { return "the " + string(n.b.c.now.Client(n.e.def).Type) + " sink" }

// sinkBatch checks the BATCH clause, which may be nil.
func (n *node) sinkBatch(b *ast.Batch, plan *Emitter) {
	switch {
	case plan.ToClient():
		n.clientBatch(b, plan)
	case b == nil:
	case plan.Sink.Traits.HTTPSink:
		n.r.at(fault.StageCheck, fault.ModelOption, b.Span, "an HTTP emitter sends one request per row and cannot have BATCH",
			"remove the BATCH clause")
	case plan.Codec != nil && plan.Sink.Format.Name == "protobuf" && plan.Codec.NewPacker == nil:
		n.r.at(fault.StageCheck, fault.ModelOption, b.Span, "BATCH needs a PROTOBUF codec with a BATCH MESSAGE",
			"give the codec a BATCH MESSAGE and JAQ TRANSFORMATIONS, or remove the BATCH clause")
	case plan.Codec != nil && plan.Sink.Format.Name != "json" && plan.Codec.NewPacker == nil:
		n.r.at(fault.StageCheck, fault.ModelOption, b.Span,
			"BATCH packs rows into a JSON array, and the format "+plan.Codec.Format+" has no such container",
			"remove the BATCH clause; FLUSH already sends many payloads at a time")
	default:
		plan.Batch = Batch{MaxMessages: int(b.MaxMessages.Value), MaxBytes: int64(min(b.MaxSize.Bytes, math.MaxInt64))}
		if plan.Codec != nil && plan.Codec.BatchMessage != "" {
			plan.Sink.Format.Message = plan.Codec.BatchMessage
		}
	}
}

// emitterPolicy checks the error policy: the error relay must fit the branch of every input. Error records may read it.
func (n *node) emitterPolicy(def *ast.CreateEmitter, plan *Emitter) Policy {
	branches := make([]*Branch, len(plan.Inputs))
	for i, in := range plan.Inputs {
		branches[i] = in.Relay.Branch
	}
	inside := *n
	inside.branch = branches[0]
	return inside.policy(def.OnError, plan.Output(), branches)
}

// sink checks the TO clause and returns the connector's terms, or nil if they are unknown.
func (n *node) sink(def *ast.CreateEmitter, plan *Emitter) *descriptor.Sink {
	client, d := n.connection("sink")
	plan.Client, plan.Retry = client, checkRetry(n.r, def.Sink.Retry)
	s := &plan.Sink
	*s = Sink{
		Kind: n.b.c.now.Client(def).Type.Kind(), Options: def.Sink.Options.Texts(), Shown: n.shownOptions(),
		Mode: def.Sink.Mode, Traits: n.b.c.now.Client(def).Traits(),
	}
	if level, ok := strings.CutPrefix(string(def.Sink.ModePrefix), "QOS "); ok {
		s.Options["qos"], s.Shown["qos"] = level, level
	}
	if def.Sink.ModePrefix == ast.QOS2 {
		n.r.warn(fault.At(fault.StageCheck, fault.ModelOption, def.Sink.Span,
			"QOS 2 does not deliver exactly once: the emitter can repeat messages after a reconnect or a crash",
			"QOS 1 gives the same guarantee at less cost; let consumers ignore duplicates"))
	}
	if def.Sink.Storage.Name != "" {
		plan.Client = n.withStorage(client, def.Sink.Storage, def.Sink.Form.Traits().StorageKind)
	}
	switch s.Mode {
	case descriptor.AckParallel:
		s.Window, s.AckTimeout = int64(min(def.Sink.MaxParallel.Value, math.MaxInt64)), def.Sink.AckTimeout.Value()
	case descriptor.AckSequential:
		s.Window, s.AckTimeout = 1, def.Sink.AckTimeout.Value()
	case descriptor.ExactlyOnce:
		s.setExactlyOnce(def, d)
	}
	if d == nil {
		return nil
	}
	if n.b.c.now.UsesParquet(def) {
		s.Kind = d.Kind
	}
	s.Commit = commitCadence(d.Sink.Options, s.Options)
	return d.Sink
}

// encoder finds the codec, which must encode.
func (n *node) encoder(def *ast.CreateEmitter, plan *Emitter) {
	if plan.ToClient() {
		plan.Codec = n.clientCodec(def.Sink.Connection)
		return
	}
	codec := cmp.Or(n.partitionedText(def), n.codecWithoutOp(plan))
	if codec == nil {
		codec = n.codec(def.Sink.Encode)
	}
	if codec == nil {
		return
	}
	if codec.NewEncoder == nil {
		n.r.check(fault.ModelDirection, def.Sink.Encode.Span, object(codec.Ref)+" cannot encode: "+codec.DecodeOnly, codec.Ref)
		return
	}
	plan.Codec, plan.Sink.Format = codec, codec.Payloads
	n.warnOfNullsAsZero(codec, def.Sink.Encode.Span)
}

// withStorage returns a copy of a catalog's client that also has the CONFIG of the named client,
// whose kind must be descriptor.Traits.StorageKind. It returns nil if either client is invalid.
func (n *node) withStorage(catalog *Client, name ast.Ident, kind string) *Client {
	storage := n.b.g.Client(name.Name)
	if catalog == nil || storage == nil {
		return nil
	}
	if storage.Kind != kind {
		ref := n.b.c.ref(ident.KindClient, name.Name)
		n.r.check(fault.ModelClient, name.Span,
			object(ref)+" is of type "+strings.ToUpper(storage.Kind)+
				"; a client of type "+strings.ToUpper(kind)+" is needed here", ref)
		return nil
	}
	both := *catalog
	both.Config = maps.Clone(catalog.Config)
	for key, value := range storage.Config {
		both.Config[kind+"."+key] = value
	}
	return &both
}
