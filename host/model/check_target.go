// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/defaults"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// mirrorConnections is the number of connections that the emitters of mirrors share, unless their client has
// a POOL SIZE.
const mirrorConnections = 4

// sinkTarget describes the table that a sink with CREATE IF MISSING creates or extends.
func (n *node) sinkTarget(def *ast.CreateEmitter, plan *Emitter) {
	if plan.Sink.Options[descriptor.CreateIfMissing] != "true" || plan.Client == nil || n.r.failed {
		return
	}
	if plan.Retired != nil {
		plan.Sink.Target = plan.Retired.Target
	} else {
		plan.Sink.Target = n.targetTable(def, plan)
	}
	plan.Sink.TargetID = fmt.Sprintf("%q %d", sinkid.Destination(n.b.c.now, def), sinkid.TargetResets(def))
	if plan.Sink.Target != nil && plan.Sink.Target.Mirrored {
		pooled := *plan.Client
		pooled.PoolMax = cmp.Or(pooled.PoolMax, mirrorConnections)
		plan.Client = &pooled
		if r := plan.Sink.Target.Replacement; r.Filling() {
			path := descriptor.SplitTableName(plan.Sink.Options[descriptor.TableOption])
			target := *plan.Sink.Target // a retired emitter shares it
			target.OldCopy = path[len(path)-1]
			plan.Sink.Target = &target
			plan.Sink.Options = mirrors.WithTableName(plan.Sink.Options, r.NewName)
		}
	}
}

// targetTable derives Sink.Target from the VALUES and the input of an emitter.
func (n *node) targetTable(def *ast.CreateEmitter, plan *Emitter) *descriptor.TargetTable {
	var key []string
	_ = json.Unmarshal([]byte(plan.Sink.Options["conflict_columns"]), &key) // it is absent without a key

	kind, inferred := n.inferredInput(def)
	target := &descriptor.TargetTable{SourceKind: kind, Mirrored: def.MemberOf != ""}
	if table := n.b.c.now.Find(n.b.c.ref(ident.KindTable, def.DefName())); table != nil && target.Mirrored {
		history := table.Head().Inferred.History
		target.Rekeyed, target.Replacement = history.Rekeyed, history.Replacement
		target.Source = mirrors.SourceOf(n.b.c.now, table)
	}
	for i, value := range def.Sink.Values.Entries {
		field := plan.Sink.Values[i]
		column := descriptor.TargetColumn{
			Name: value.Key.Value, Type: infer.TypeName(field.Type), Nullable: field.Optional,
		}
		written := value.Expr
		if timestamp := defaults.TimestampAsText(written); timestamp != nil && target.Mirrored {
			written, column.Type, column.AsText = timestamp, infer.TypeName(types.Of(types.WideDatetime)), true
		}
		if at := n.plainField(written); at != NoField {
			source := inferred[n.input.Field(at).External()]
			if source.CopyOf != "" && target.Mirrored {
				column.AsText = source.AsText
				source = inferred[source.CopyOf]
				column.Type = source.Type
			}
			// A column that is declared with another type does not have the values of the source's type.
			if source.Type == column.Type {
				column.SourceType = source.SourceType
				if target.Mirrored {
					column.FormerTypes = source.FormerTypes
					column.FormerNames = source.FormerNames
				}
			}
		}
		target.Columns = append(target.Columns, column)
	}
	for _, name := range key {
		if at := findValue(def.Sink.Values, name); at >= 0 {
			target.Columns[at].Key = true
		}
	}
	return target
}

// SameDestination reports whether an earlier TargetID is that of the same client and table.
func (s *Sink) SameDestination(targetID string) bool {
	const digits = "0123456789" // of the count of resets
	return strings.TrimRight(targetID, digits) == strings.TrimRight(s.TargetID, digits)
}

// changesTarget reports whether an emitter must open its sink again, because it may now create or alter
// its table. The definitions may be of any kind.
func changesTarget(old, next ast.Definition) bool {
	if next.DefKind() != ident.KindEmitter {
		return false
	}
	was, is := storageInfoOf(old), storageInfoOf(next)
	return was.TargetResets != is.TargetResets || was.ChangedTypes != is.ChangedTypes
}

// findValue returns the index of the entry that sets a column, or -1.
func findValue(values ast.Values, column string) int {
	return astutil.FindName(values.Entries, column, func(v ast.Value) string { return v.Key.Value })
}

// countTargetResets counts a reset in each emitter with CREATE IF MISSING that lies downstream of one. The
// emitter may then create its table again, and gets all rows of an updating input, which may have kept them.
// An emitter that is only replaced keeps its count. BackfillContinuations raises it too.
func (c *candidate) countTargetResets() {
	counts := map[ident.Ref]int{}
	roots := slices.Clone(c.resets)
	for ref := range c.touched {
		if resets := sinkid.TargetResets(c.base.Find(ref)); resets > 0 {
			counts[ref] = resets
		}
		if c.startsAgain(ref) {
			roots = append(roots, c.ref(ident.KindRelay, ref.Name))
		}
	}
	for _, root := range roots {
		for _, ref := range c.now.AllDownstream(root) {
			old, existed := c.base.Find(ref).(*ast.CreateEmitter)
			if existed && !retired.Is(old) && old.Sink.Options.Find(descriptor.CreateIfMissing) != nil {
				counts[ref] = sinkid.TargetResets(old) + 1
			}
		}
	}
	for _, ref := range c.backfilled {
		counts[ref] = sinkid.TargetResets(c.base.Find(ref)) + 1
	}
	for ref, resets := range counts {
		e := c.entry(ref)
		if e == nil {
			continue
		}
		info := storageInfoOf(e.def)
		info.TargetResets = resets
		e.def = withStorageInfo(e.def, info.encode())
		c.now = c.now.With(e.def)
		if _, touched := c.touched[ref]; !touched {
			c.touch(len(c.changes)-1, ref)
		}
	}
}

// inferredInput returns the kind of source and its columns by name, if the only input of an emitter is a table
// with LIKE SOURCE.
func (n *node) inferredInput(def *ast.CreateEmitter) (kind string, columns map[string]descriptor.SourceColumn) {
	c := n.b.c
	table, ok := c.now.Find(c.ref(ident.KindTable, def.Inputs.From[0].Relay.Name)).(*ast.CreateTable)
	if !ok || table.Inferred == nil || len(def.Inputs.From) > 1 || c.now.Client(table) == nil {
		return "", nil
	}
	columns = map[string]descriptor.SourceColumn{}
	for _, column := range table.Inferred.Columns {
		columns[column.Name] = column
	}
	for _, column := range table.Columns {
		if column.Computed != nil {
			delete(columns, column.Name.Text)
		}
	}
	return c.now.Client(table).Type.Kind(), columns
}
