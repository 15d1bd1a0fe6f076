// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"math"
	"strings"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/arrowcodec"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// MaxClientBatchBytes is the largest BATCH MAX SIZE of an emitter TO CLIENT.
const MaxClientBatchBytes = 32 << 20

// FromClient reports whether applications send the ingestor's rows.
func (i *Ingestor) FromClient() bool {
	return i.Definition != nil && i.Definition.Source.Form == ast.ClientRows
}

// ToClient reports whether applications consume the emitter's rows. Its Codec then cannot encode.
func (e *Emitter) ToClient() bool {
	return e.Definition != nil && e.Definition.Sink.Form == ast.ClientRows
}

// clientCodec returns the codec of CLIENT SCHEMA, or nil if the schema is invalid.
func (n *node) clientCodec(c ast.Connection) *Codec {
	schema := n.b.externalSchema(c.Client.Name)
	if schema == nil {
		return nil
	}
	return &Codec{
		Schema: schema, Format: "ARROW",
		Payloads:   codec.Format{Name: "arrow", Message: fieldList(schema)}, // so that other fields need another session
		NewDecoder: func() codec.Decoder { return arrowcodec.NewDecoder(schema.Arrow()) },
	}
}

// fieldList returns everything that an application can see of a schema.
func fieldList(s *types.Schema) string {
	var b strings.Builder
	for _, f := range s.Fields() {
		fmt.Fprintf(&b, "%q %s %t %t,", f.Name, f.Type, f.Optional, f.Sensitive)
	}
	return b.String()
}

// Contract returns what subscribers rely on. A change to it ends their subscriptions.
func (r *Relay) Contract() string {
	if r.Branch == nil {
		return fieldList(r.Schema)
	}
	return fieldList(r.Schema) + r.Branch.declaration() + fieldList(r.Branch.Schema)
}

// Contract returns what the producers of an ingestor FROM CLIENT rely on. A change to it ends them.
func (i *Ingestor) Contract() string {
	m := i.Mode // nodes of different releases compare this text, so its form is fixed
	return fmt.Sprintf("%s{%v %v %v %v %v}", fieldList(i.Codec.Schema), m.Ack, m.Parallel, m.Max, m.AckTimeout, m.Retry)
}

// Contract returns what the consumers of an emitter TO CLIENT rely on. A change to it ends them.
func (e *Emitter) Contract() string {
	return fmt.Sprint(fieldList(e.Output()), e.Sink.Mode, e.Sink.Window, e.Sink.AckTimeout)
}

func (n *node) clientDecoder(def *ast.CreateIngestor, plan *Ingestor) {
	if def.Decode != (ast.Coding{}) { // only ALTER can get it past the parser
		n.r.at(fault.StageCheck, fault.ModelOption, def.Decode.Span, "an ingestor FROM CLIENT has no DECODE clause",
			"producers send rows of the schema; use SET FROM to read another source")
	} else if plan.Codec = n.clientCodec(def.Source.Connection); plan.Codec != nil {
		n.input = plan.Codec.Schema
	}
}

// clientBatch checks the BATCH clause of an emitter TO CLIENT, which may be nil.
func (n *node) clientBatch(b *ast.Batch, plan *Emitter) {
	plan.Batch = Batch{MaxMessages: ast.MaxBatchMessages, MaxBytes: MaxClientBatchBytes}
	if b == nil {
		return
	}
	plan.Batch = Batch{MaxMessages: int(b.MaxMessages.Value), MaxBytes: int64(min(b.MaxSize.Bytes, math.MaxInt64))}
	if plan.Batch.MaxBytes > MaxClientBatchBytes {
		n.r.at(fault.StageCheck, fault.ModelRange, b.MaxSize.Span, "BATCH MAX SIZE of an emitter TO CLIENT is at most 32MiB",
			"choose a smaller size")
	}
}

// Subscription is the plan of a subscription.
type Subscription struct {
	Relay    *Relay
	Dropping bool
	// QueueBytes, if set, raises the size of the queue at which rows are dropped.
	QueueBytes int64
	// Updating is set if the relay is an updating view.
	Updating bool
	// Rate is the probability that a selected row is delivered.
	Rate float64
	// Where is nil if every row is selected.
	Where *expr.Program
}

// Subscription checks a subscription to a relay of the graph.
func (g *Graph) Subscription(s *ast.CreateSubscription) (*Subscription, fault.Diagnostics) {
	plan := &Subscription{Relay: g.Relay(s.Relay.Name), Dropping: s.Dropping, Rate: 1}
	if plan.Relay == nil {
		names := make([]string, len(g.Relays))
		for i, r := range g.Relays {
			names[i] = string(r.Ref.Name)
		}
		hint := suggestion(string(s.Relay.Name), names)
		if hint == "" {
			hint = "LIST RELAYS shows the relays of the domain"
		}
		return nil, fault.Diagnostics{fault.At(fault.StageResolve, fault.ObjectUnknown, s.Relay.Span,
			"RELAY "+string(s.Relay.Name)+" does not exist", hint)}
	}
	if def := g.catalog.Find(plan.Relay.Ref); ast.IsPrivate(def) {
		return nil, fault.Diagnostics{ownedError(def, s.Relay.Span, "read")}
	}
	if ast.SessionOf(s.Relay.Name) != "" {
		return nil, fault.Diagnostics{catalog.PrivateToSession(s.Relay.Name, s.Relay.Span)}
	}
	if faults := g.CheckMaintained(s.Relay.Name, s.Relay.Span); faults != nil {
		return nil, faults
	}
	plan.Updating = g.catalog.UpdatingTable(s.Relay.Name) != nil
	if s.Rate != nil {
		plan.Rate = s.Rate.Value
	}
	if s.Filter == nil {
		return plan, nil
	}
	schema := plan.Relay.Schema
	if d := checkInlined(ast.UDFCalls(s.Filter), 0, g.UDF); d != nil {
		return nil, fault.Diagnostics{*d}
	}
	rec := construct.Records{Place: "subscription", Input: schema, UDFs: g.function, Midnight: true}
	where, bad := construct.CheckFilter(s.Filter, construct.EmitterFilterScope(rec))
	if len(bad) > 0 {
		return nil, bad
	}
	// Even behind leak_sensitive or a hash, the selected rows would reveal the value.
	for _, path := range where.Reads() {
		name := path[strings.IndexByte(path, '.')+1:]
		if i, ok := schema.Index(ident.Name(name)); ok && schema.Field(i).Sensitive {
			return nil, fault.Diagnostics{fault.At(fault.StageCheck, fault.ConstructSensitive, s.Filter.Where(),
				"the WHERE of a subscription cannot read the sensitive field "+name,
				"the rows that it selects would reveal the value; filter by other fields")}
		}
	}
	plan.Where = where
	return plan, nil
}
