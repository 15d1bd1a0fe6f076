// SPDX-License-Identifier: Apache-2.0

// Package defaults fills in the clauses that a definition omits. Definitions are stored with their
// defaults, so the rest of the system never sees an omitted clause.
package defaults

import (
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Default is the value of a clause that a definition may omit.
type Default struct {
	// Clause and Value describe the default for the statement reference, in Markdown.
	Clause, Value string
	// fill completes one part of a definition and reports whether it changed it.
	fill func(x *expansion, part any) bool
}

// All lists the defaults in the order in which Expand applies them. A row applies to every
// clause of its type, so a new kind of operator gets the defaults of the clauses it reuses and adds
// rows only for its own. Stored definitions are already expanded: changing a value here does not
// affect them.
var All = []Default{
	defaultOf("`CONFIG`, `OPTIONS`", "`{}`", func(_ *expansion, m *ast.Map) bool {
		return fill(m, m.Omitted, ast.Map{})
	}),
	defaultOf("`MODE` of a source", "`ACK PARALLEL AUTO` for files, objects and logs; else "+
		"`ACK PARALLEL MAX 10000` if the connector supports it, else `ACK SEQUENTIAL`",
		(*expansion).sourceMode),
	defaultOf("`MODE` of a sink", "`ACK` if the connector supports it, else as for a source", (*expansion).sinkMode),
	{"`ACK TIMEOUT`", "`30s`", func(_ *expansion, part any) bool {
		switch timeout := durationLiteral(30 * time.Second); v := part.(type) {
		case *ast.AckTail:
			return fill(&v.Timeout, v.Timeout.Text == "", timeout)
		case *ast.Sink:
			timed := ast.Windowed(v.Mode) || v.Mode == descriptor.ExactlyOnce
			return fill(&v.AckTimeout, timed && v.AckTimeout.Text == "", timeout)
		}
		return false
	}},
	defaultOf("`RETRY POLICY`", "`BACKOFF 100ms MAX 5s`", func(_ *expansion, r *ast.Retry) bool {
		backoff, limit := durationLiteral(100*time.Millisecond), durationLiteral(5*time.Second)
		return fill(r, r.Backoff.Text == "", ast.Retry{Backoff: backoff, Max: limit})
	}),
	defaultOf("`ON QUIESCE`", "`SUSPEND`; for an endpoint, `REJECT RETRY AFTER 1s`", (*expansion).quiesce),
	{"`INSTANCES`, `METHOD`, `PATH` of an HTTP sink", "`1`, `'POST'`, `'/'`", (*expansion).phraseDefaults},
	defaultOf("`VALUES` of a table", "`'f' = input.f` for each input field that is not `SENSITIVE`", (*expansion).columnValues),
	defaultOf("`FLUSH`", "`IMMEDIATE`; for ClickHouse, `EACH 1s MAX BATCH SIZE 4MiB`", (*expansion).flush),
	defaultOf("`ON MESSAGE ERROR`", "`WARN`", func(_ *expansion, p *ast.MessagePolicy) bool {
		return fill(p, p.Omitted, ast.MessagePolicy{Policy: ast.PolicyWarn})
	}),
	defaultOf("`ON GENERAL ERROR`", "`LOG`", func(_ *expansion, p *ast.GeneralPolicy) bool {
		return fill(p, p.Omitted, ast.GeneralPolicy{Policy: ast.PolicyLog})
	}),
	defaultOf("`MAX MEMORY`, `TIMEOUT`, `THREADS` of an inferencer", "`1GiB`, `10s`, `1`", defaultModelLimits),
	defaultOf("`SCHEMA` of an inline format", "that of the ingestor's target relays or the emitter's input relays",
		(*expansion).formatSchema),
	defaultOf("Branch of a processor", "that of its inputs", func(x *expansion, b *ast.BranchDecl) bool {
		if b.Omitted && astutil.EmitsOneRow(x.def) {
			b.Omitted = false
			return true
		}
		return b.Omitted && x.copyBranch(b, x.firstInput())
	}),
	defaultOf("Branch of a route", "that of the target relay", func(x *expansion, r *ast.Route) bool {
		return r.Branch.Omitted && x.copyBranch(&r.Branch.BranchDecl, r.To)
	}),
	defaultOf("Key of a new branch", "`SET k = message.k` for each key field", (*expansion).branchKey),
	// This row is last because it depends on whether any other applied.
	defaultOf("Both `INHERIT` and `SET`", "`INHERIT ALL`, except on routes that take only `SET`", (*expansion).inherit),
}

func defaultOf[T any](clause, value string, f func(*expansion, *T) bool) Default {
	return Default{clause, value, func(x *expansion, part any) bool {
		v, ok := part.(*T)
		return ok && f(x, v)
	}}
}

// fill sets *clause to value if it was omitted, and returns omitted.
func fill[T any](clause *T, omitted bool, value T) bool {
	if omitted {
		*clause = value
	}
	return omitted
}

func durationLiteral(d time.Duration) ast.Duration {
	return ast.Duration{NS: uint64(d), Text: d.String()}
}

// formatSchema leaves the schema omitted unless all relays agree. Error relays do not count.
func (x *expansion) formatSchema(c *ast.Coding) bool {
	if c.Format == "" || c.Schema.Name != "" {
		return false
	}
	var agreed *ast.CreateSchema
	for _, ref := range x.def.References() {
		if ref.Flow != ast.Reads && ref.Flow != ast.Writes {
			continue
		}
		schema := x.catalog.SchemaOf(ident.KindRelay, ref.Name)
		if schema == nil || agreed != nil && schema != agreed {
			return false
		}
		agreed = schema
	}
	if agreed != nil {
		c.Schema = ast.Ident{Name: agreed.DefName(), Span: c.Span}
	}
	return agreed != nil
}

// copyBranch sets b to the branch of a relay. Errors in it are reported at the relay's name.
func (x *expansion) copyBranch(b *ast.BranchDecl, relay ast.Ident) bool {
	branch, known := x.branchOf(relay.Name)
	if !known {
		return false
	}
	*b = ast.BranchDecl{Node: ast.Node{Span: relay.Span}}
	if branch != "" {
		b.Branch = &ast.Ident{Name: branch, Span: relay.Span}
	}
	return true
}

// branchKey takes each key field from the output field of the same name. Rows that stay in their
// branch keep their key.
func (x *expansion) branchKey(r *ast.Route) bool {
	branch := r.Branch.Branch
	if branch == nil || len(r.Branch.Set) > 0 {
		return false
	}
	key := x.catalog.SchemaOf(ident.KindBranch, branch.Name)
	if current, _ := x.branchOf(x.firstInput().Name); key == nil || current == branch.Name {
		return false
	}
	at := ast.Node{Span: branch.Span}
	r.Branch.Set = make([]ast.Assignment, len(key.Fields))
	for i, f := range key.Fields {
		field := ast.Ident{Name: f.Name.Name, Span: at.Span}
		r.Branch.Set[i] = ast.Assignment{
			Node: at, Field: field, Value: &ast.Path{Node: at, Scope: ast.ScopeMessage, Field: field},
		}
	}
	return true
}

func (x *expansion) inherit(outputs *[]emptyOutput) bool {
	if len(*outputs) == 0 || x.writesNulls(*outputs) {
		return false
	}
	for _, o := range *outputs {
		o.construct.Inherit = &ast.Inherit{Node: ast.Node{Span: o.target.Span}, All: true, Implied: true}
	}
	return true
}

// defaultModelLimits fills in the limits that an inferencer omits.
func defaultModelLimits(_ *expansion, l *ast.ModelLimits) bool {
	memory := fill(&l.MaxMemory, l.MaxMemory.Text == "", ast.Size{Bytes: 1 << 30, Text: "1GiB"})
	timeout := fill(&l.Timeout, l.Timeout.Text == "", durationLiteral(10*time.Second))
	return fill(&l.Threads, l.Threads.Value == 0, ast.Uint{Value: 1}) || memory || timeout
}
