// SPDX-License-Identifier: Apache-2.0

package defaults

import (
	"cmp"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// Window is the least window of ACK PARALLEL AUTO, and the default of one that cannot grow.
	Window = 10_000
	// MaxAutoWindow is the greatest window of ACK PARALLEL AUTO.
	MaxAutoWindow = 1_000_000
)

var defaultWindow = ast.Uint{Value: Window}

// HasGrowingWindow reports whether the source of a client reads a file or a log, at the pace of its
// credit. Brokers and senders fix their prefetch when they connect, whatever the size of the rows.
func HasGrowingWindow(client *ast.CreateClient) bool {
	d := client.Terms()
	if d != nil && !client.Plugin {
		d = cmp.Or(client.Type.Short().Descriptor, d) // stored terms omit Sequence
	}
	return d != nil && d.Source != nil && (d.Source.Finite || d.Source.Sequence != "" || client.Traits().Captures)
}

// WithFixedWindow returns an expanded definition with MAX 10000, the default of release 0.3, in place of
// ACK PARALLEL AUTO.
func WithFixedWindow(def ast.Definition) ast.Definition {
	ingestor, ok := def.(*ast.CreateIngestor)
	if !ok || !ingestor.Source.AutoWindow {
		return def
	}
	fixed := *ingestor
	fixed.Source.AutoWindow, fixed.Source.MaxParallel = false, defaultWindow
	return &fixed
}

// ExpandOver is Expand for a definition that replaces old, which may be nil. It keeps the former default
// window if that is the only difference, so that applying an unchanged file changes nothing.
func ExpandOver(c catalog.Catalog, written, old ast.Definition) ast.Definition {
	def := Expand(c, written)
	if ingestor, ok := written.(*ast.CreateIngestor); !ok || ingestor.Source.Mode != "" || old == nil {
		return def
	}
	if fixed := WithFixedWindow(def); astutil.Shape(fixed) == astutil.Shape(old) {
		return fixed
	}
	return def
}

// terms returns the descriptor of the definition's connector, or nil if it is unknown.
func (x *expansion) terms() *descriptor.Descriptor { return x.catalog.Client(x.def).Terms() }

// sourceMode never chooses NO_ACK, which can lose rows. If the connector has no other mode,
// validation fails and lists its modes.
func (x *expansion) sourceMode(s *ast.Source) bool {
	if s.Mode != "" {
		return false
	}
	side, _ := x.terms().Side(false)
	s.Mode, s.MaxParallel = windowedMode(side.Modes)
	if s.Mode == descriptor.AckParallel && HasGrowingWindow(x.catalog.Client(x.def)) {
		s.AutoWindow, s.MaxParallel = true, ast.Uint{}
	}
	return true
}

// windowedMode prefers ACK PARALLEL to ACK SEQUENTIAL.
func windowedMode(modes []descriptor.Mode) (descriptor.Mode, ast.Uint) {
	if !slices.Contains(modes, descriptor.AckParallel) && slices.Contains(modes, descriptor.AckSequential) {
		return descriptor.AckSequential, ast.Uint{}
	}
	return descriptor.AckParallel, defaultWindow
}

// sinkMode chooses a windowed mode if the connector lacks ACK, or if ACK TIMEOUT asks for one.
func (x *expansion) sinkMode(s *ast.Sink) bool {
	if s.Mode != "" {
		return false
	}
	if prefixes := s.Form.Short().Sink.ModePrefixes; len(prefixes) > 0 {
		s.ModePrefix = cmp.Or(s.ModePrefix, prefixes[0])
		s.Mode, s.MaxParallel = descriptor.AckParallel, defaultWindow
		return true
	}
	side, _ := x.terms().Side(true)
	s.Mode = descriptor.Ack
	if s.AckTimeout.Text != "" ||
		!slices.Contains(side.Modes, descriptor.Ack) && slices.ContainsFunc(side.Modes, ast.Windowed) {
		s.Mode, s.MaxParallel = windowedMode(side.Modes)
	}
	return true
}

// flush chooses IMMEDIATE unless the sink's connector asks for an interval.
func (x *expansion) flush(f *ast.Flush) bool {
	if f.Omitted && x.def.DefKind() == ident.KindEmitter {
		if millis := x.catalog.Client(x.def).Traits().FlushMillis; millis > 0 {
			each := durationLiteral(time.Duration(millis) * time.Millisecond)
			return fill(f, true, ast.Flush{Each: each, MaxBatch: ast.Size{Bytes: 4 << 20, Text: "4MiB"}})
		}
	}
	return fill(f, f.Omitted, ast.Flush{Immediate: true})
}

// quiesce never chooses a mode that can lose rows. If the connector has no other, validation fails
// and lists its modes.
func (x *expansion) quiesce(s *ast.Source) bool {
	q := ast.Quiesce{Mode: descriptor.Suspend}
	if d := x.terms(); d != nil && d.Source != nil &&
		!slices.Contains(d.Source.Quiesce, descriptor.Suspend) && slices.Contains(d.Source.Quiesce, descriptor.Reject) {
		q = ast.Quiesce{Mode: descriptor.Reject, RetryAfter: durationLiteral(time.Second)}
	}
	return fill(&s.Quiesce, s.Quiesce.Mode == "", q)
}

// phraseDefaults fills in the omitted phrases of a short form that have a default.
func (x *expansion) phraseDefaults(part any) (changed bool) {
	switch v := part.(type) {
	case *ast.Source:
		return FillOptions(&v.Options, v.Form.Short().Source.Phrases, v.Mode != "" && !ast.Windowed(v.Mode))
	case *ast.Sink:
		phrases := v.Form.Short().Sink.Phrases
		changed = FillOptions(&v.Options, phrases, false)
		for _, p := range phrases {
			if p.Default != nil && p.Operand == ast.Expression && v.Values.Find(p.Key) == nil {
				value := *p.Default
				value.Span = v.Client.Span
				entry := ast.Value{Key: ast.Text{Value: p.Key, Span: value.Span}, Expr: &value}
				v.Values.Entries, changed = append(slices.Clip(v.Values.Entries), entry), true
			}
		}
	}
	return changed
}

// FillOptions adds the default of each phrase whose option is not set.
func FillOptions(options *ast.Map, phrases []ast.Phrase, noAck bool) (changed bool) {
	for _, p := range phrases {
		if noAck {
			p.Default = cmp.Or(p.NoAckDefault, p.Default)
		}
		if p.Default != nil && p.Operand != ast.Expression && options.Find(p.Key) == nil {
			entry := ast.MapEntry{Key: ast.Text{Value: p.Key}, Value: p.Default}
			options.Entries, changed = append(slices.Clip(options.Entries), entry), true
		}
		changed = FillOptions(options, p.Then, noAck) || changed
	}
	return changed
}

// columnValues maps each input field to the column of its name. Sensitive fields are left out, since
// only an explicit leak_sensitive may send them.
func (x *expansion) columnValues(s *ast.Sink) bool {
	inputs := x.def.(*ast.CreateEmitter).Inputs.From
	if d := x.terms(); d == nil || d.Sink == nil || !d.Sink.AnyValues || len(s.Values.Entries) > 0 || len(inputs) == 0 {
		return false
	}
	if x.catalog.Client(x.def).DeclaredTraits().Parquet && x.catalog.UsesParquet(x.def) { // the codec has the columns
		return false
	}
	schema := x.catalog.SchemaOf(ident.KindRelay, inputs[0].Relay.Name)
	if schema == nil {
		return false
	}
	at := ast.Node{Span: s.Client.Span}
	s.Values = ast.Values{Node: at, Implied: true}
	fields := schema.Fields
	upserts := x.catalog.Client(x.def).Traits().Changes == descriptor.ChangesUpserted
	if upserts && x.catalog.UpdatingTable(inputs[0].Relay.Name) != nil {
		fields = fields[1:] // the sink applies the operation instead of storing it
	}
	table := ast.AsKeyedTable(x.catalog.Find(ident.Ref{Kind: ident.KindTable, Name: inputs[0].Relay.Name}))
	for i, f := range fields {
		column := i + len(schema.Fields) - len(fields) - 1 // of table, whose first field is ast.OpField
		value := f.Name.Name
		if x.def.Head().MemberOf != "" && table.MirroredColumn(column).Name != "" {
			value = schema.Fields[1+table.Inferred.ValueIndex(column)].Name.Name
		}
		if f.Sensitive || table.MirroredColumn(column).CopyOf != "" {
			continue
		}
		var written ast.Expr = &ast.Path{Node: at, Scope: ast.ScopeInput, Field: ast.Ident{Name: value, Span: at.Span}}
		if value == f.Name.Name && f.Type.Scalar == types.WideDatetime && x.mirrorsToSameSystem(table) {
			written = ast.NewCast(ast.NewCast(written, f.Type), types.Of(types.String))
		}
		key := ast.Text{Value: cmp.Or(f.ExternalName, string(f.Name.Name)), Span: at.Span}
		s.Values.Entries = append(s.Values.Entries, ast.Value{Key: key, Expr: written})
	}
	return true
}

// mirrorsToSameSystem reports whether the emitter copies a mirror's table to the kind of system that it is from.
func (x *expansion) mirrorsToSameSystem(table *ast.CreateTable) bool {
	if x.def.Head().MemberOf == "" {
		return false
	}
	source := x.catalog.Client(table)
	return source != nil && source.Type == x.catalog.Client(x.def).Type
}

// TimestampAsText returns the timestamp that a value in the emitter of a mirror converts to text, or nil.
// A sink takes no WIDE_DATETIME, and a key has no column with the source's text, so it is sent as
//
//	CAST(CAST(input.ends AS WIDE_DATETIME) AS STRING)
func TimestampAsText(value ast.Expr) ast.Expr {
	text, ok := value.(*ast.Cast)
	if !ok || text.To != types.String {
		return nil
	}
	wide, ok := text.X.(*ast.Cast)
	if !ok || wide.To != types.WideDatetime {
		return nil
	}
	return wide.X
}

// WithoutValues returns a copy without VALUES of an emitter that writes all columns of a table or
// view under their own names. Applying that copy later includes the columns that were added meanwhile.
// It returns any other definition itself.
func WithoutValues(c catalog.Catalog, def ast.Definition) ast.Definition {
	emitter, ok := def.(*ast.CreateEmitter)
	if !ok || len(emitter.Inputs.From) == 0 {
		return def
	}
	input := c.Find(ident.Ref{Kind: ident.KindRelay, Name: emitter.Inputs.From[0].Relay.Name})
	if !ast.IsGenerated(input) || !WritesAllColumns(c, emitter) {
		return def
	}
	return withoutValues(emitter)
}

// WritesAllColumns reports whether an expanded emitter has the VALUES that it would get by default.
func WritesAllColumns(c catalog.Catalog, emitter *ast.CreateEmitter) bool {
	return len(emitter.Sink.Values.Entries) > 0 && astutil.Equivalent(Expand(c, withoutValues(emitter)), emitter)
}

func withoutValues(emitter *ast.CreateEmitter) *ast.CreateEmitter {
	short := *emitter
	short.Sink.Values = ast.Values{}
	return &short
}
