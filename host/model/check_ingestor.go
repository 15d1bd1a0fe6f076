// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/expr/scan"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/defaults"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// ingestor checks an ingestor. Its failures happen before a branch exists, so its expressions and error records have none.
func (n *node) ingestor() {
	def := n.e.def.(*ast.CreateIngestor)
	plan := &Ingestor{Definition: def, GeneralLog: def.OnGeneral.Policy == ast.PolicyLog, Timestamp: Timestamp{At: -1}}
	n.source(def, plan)
	n.decoder(def, plan)
	if n.metadata == nil && readsMetadata(def) {
		n.input = nil // its expressions read columns that are unknown here
	}
	complete := n.ingestorRoutes(def, plan)
	n.timestamp(def, plan)
	if complete && plan.Client != nil && n.add(plan) {
		plan.Decoding = decodingOptions(plan)
		n.nullInvalidValues(plan)
		n.warnOfSlowCommits()
		if table := keyedOwner(n.b.c.now, def); table != nil {
			plan.Fingerprint = plan.Fingerprint.with(table.Decode.Debezium)
		}
	}
}

// sqlDecoding is how a table reads an inline format.
var sqlDecoding = codec.Options{LenientTime: scan.LenientDatetime, NonFinite: true}

// decodingOptions returns how a valid ingestor uses its codec.
func decodingOptions(plan *Ingestor) (o codec.Options) {
	def := plan.Definition
	if ast.IsGenerated(def) && def.Decode.Format != "" {
		o = sqlDecoding
	}
	mentions := map[ident.Name]int{}
	countMentions(mentions, def, plan.Routes)
	for _, f := range plan.Codec.Schema.Fields() {
		o.Unread = append(o.Unread, mentions[f.Name] == 0)
	}
	return o
}

// countMentions counts the places at which an operator may read an input field of each name. An expression
// reads a field by its name, and INHERIT by that of a field of its target.
func countMentions(mentions map[ident.Name]int, def ast.Definition, routes []Route) {
	for part := range strings.SplitSeq(astutil.Shape(def), `Ident{Name:"`) {
		name, _, _ := strings.Cut(part, `"`)
		mentions[ident.Name(name)]++
	}
	for _, r := range routes {
		for _, target := range []*Relay{r.Relay, r.Policy.Relay} {
			for i := 0; target != nil && i < target.Schema.Len(); i++ {
				mentions[target.Schema.Field(i).Name]++
			}
		}
	}
}

// readsMetadata reports whether an expression of the ingestor reads metadata or headers.
func readsMetadata(def *ast.CreateIngestor) bool {
	text := astutil.Shape(def)
	return strings.Contains(text, "Scope:"+strconv.Quote(string(ast.ScopeMetadata))) ||
		strings.Contains(text, `Call{Name:Ident{Name:"read_header`)
}

// unacknowledged bounds the deliveries beyond the durable position under NO_ACK, which names no bound.
const unacknowledged = 1 << 16

// source checks the FROM clause. No delivery waits for others to form a group, so every BATCH TIMEOUT is kept.
func (n *node) source(def *ast.CreateIngestor, plan *Ingestor) {
	s := def.Source
	plan.Mode = SourceMode{
		Ack: true, Parallel: true, Max: s.MaxParallel.Value, AckTimeout: s.Ack.Timeout.Value(),
		Retry: checkRetry(n.r, s.Ack.Retry),
	}
	switch {
	case s.Mode == descriptor.AckSequential:
		plan.Mode.Parallel, plan.Mode.Max = false, 1
	case s.Mode == descriptor.NoAckParallel, s.Mode == descriptor.NoAckSequential: // deliveries keep their order in both
		plan.Mode = SourceMode{Parallel: s.Mode == descriptor.NoAckParallel, Max: unacknowledged, AckTimeout: time.Minute}
	case s.AutoWindow:
		plan.Mode.Auto, plan.Mode.Max = true, defaults.Window
		if defaults.HasGrowingWindow(n.b.c.now.Client(def)) {
			plan.Mode.Max = defaults.MaxAutoWindow
		}
	case s.MaxParallel.Value == 0:
		n.r.check(fault.ModelRange, s.MaxParallel.Span, "PARALLEL MAX must be at least 1")
	}
	plan.Quiesce = Quiesce{
		Mode: s.Quiesce.Mode, RetryAfter: s.Quiesce.RetryAfter.Value(),
		BufferBytes: int64(min(s.Quiesce.MaxSize.Bytes, math.MaxInt64)), DropOldest: s.Quiesce.DropOldest,
	}
	client, d := n.connection("source")
	if plan.Client = client; d == nil {
		return
	}
	terms := d.Source
	n.checkQuiesce(s, terms.Quiesce)
	fields := make([]types.Field, len(terms.Metadata))
	for i, c := range terms.Metadata {
		name, optional := c.Base()
		fields[i] = types.Field{Name: ident.Name(c.Name), Type: types.Of(metadataTypes[name]), Optional: optional}
	}
	n.metadata, n.metadataRead = types.NewSchema("metadata", fields), make([]bool, len(fields))
	plan.Source = Source{
		Kind: d.Kind, Options: s.Options.Texts(), Shown: n.shownOptions(),
		Metadata: n.metadata, MetadataRead: n.metadataRead, Terms: terms, Instances: 1,
		Traits: n.b.c.now.Client(def).Traits(),
	}
	option := func(name string) string { return descriptor.Value(terms.Options, plan.Source.Options, name) }
	plan.Source.Endless = sqlparts.EndlessSource(terms, plan.Source.Options)
	if instances, err := strconv.Atoi(option(descriptor.Instances)); terms.Parallel && err == nil {
		plan.Source.Instances = max(1, instances)
	}
	if terms.Polled {
		if plan.Source.Every, _ = time.ParseDuration(option(descriptor.Every)); plan.Source.Every <= 0 && !n.r.failed {
			n.r.check(fault.ModelOption, s.Span, "a polled source needs the option '"+descriptor.Every+"', such as '30s'")
		}
	}
}

// metadataTypes maps the type names of a descriptor's metadata columns.
var metadataTypes = map[string]types.Scalar{
	descriptor.ColumnString: types.String, descriptor.ColumnI64: types.I64, descriptor.ColumnI32: types.I32,
	descriptor.ColumnBytes: types.Bytes, descriptor.ColumnDatetime: types.Datetime,
}

// checkQuiesce requires a mode that the connector lists.
func (n *node) checkQuiesce(s ast.Source, modes []descriptor.Quiesce) {
	if len(modes) == 0 {
		modes = []descriptor.Quiesce{descriptor.Suspend}
	}
	if mode := s.Quiesce.Mode; mode != "" && !slices.Contains(modes, mode) {
		n.r.at(fault.StageCheck, fault.ModelOption, cmp.Or(s.Quiesce.Span, s.Span),
			owner(n.b.c.now.Client(n.e.def), "source")+" has no ON QUIESCE "+string(mode), fmt.Sprintf("its modes are %q", modes))
	}
}

// decoder finds the codec, which must decode.
func (n *node) decoder(def *ast.CreateIngestor, plan *Ingestor) {
	if def.Source.Form == ast.ClientRows {
		n.clientDecoder(def, plan)
		return
	}
	if def.Decode == (ast.Coding{}) {
		n.r.check(fault.ModelEmpty, def.Source.Where(), n.word()+" needs DECODE USING")
		return
	}
	if def.Decode.Format != "" && def.Decode.Schema.Name == "" {
		n.ambiguousSchema(def)
	}
	codec := n.ingestorCodec(def)
	if codec == nil {
		return
	}
	if codec.NewDecoder == nil {
		n.r.check(fault.ModelDirection, def.Decode.Span, object(codec.Ref)+" cannot decode: it has no ON INGESTION", codec.Ref)
		return
	}
	if table := keyedOwner(n.b.c.now, def); table != nil && !sqlapi.DecodesChanges(table) {
		codec = withOptionalFields(codec)
	}
	plan.Codec, n.input = codec, codec.Schema
}
