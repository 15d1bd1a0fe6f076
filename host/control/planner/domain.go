// SPDX-License-Identifier: Apache-2.0

// Package planner says what statements would do to a domain, without doing it. A node plans each change and each COMMIT with it, and
// `nervix check` a file. The work follows what the statements concern, not the size of the domain. What depends on a machine (connectors, links,
// modules) the caller validates afterwards, from the planned steps.
package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/cluster/placement"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/sorted"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/defaults"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/marks"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Domain is a domain at one point of a plan. It is immutable.
type Domain struct {
	// Stored is where the plan began. It gives the pace and the versions of resources.
	Stored  *registry.Domain
	Catalog catalog.Catalog
	Running bool
	// Connectors are what new clients take their descriptors from; nil if that is unknown.
	Connectors func() Connectors
	// Protobuf is nil if .proto files cannot be compiled.
	Protobuf ProtobufCompiler
	// HashMaps is nil if the files of hash maps cannot be read.
	HashMaps HashMapValidator
	// ModuleChecksum is nil if the files of resources cannot be read.
	ModuleChecksum ModuleChecksum
	// FileStatistics is nil if the files of sources cannot be examined.
	FileStatistics sql.FileStatistics
	// Functions is nil if WASM functions cannot run.
	Functions model.FunctionHosts
	// Sources is nil if the plan may not connect to sources. Its steps must then not be stored, unless
	// they restore definitions.
	Sources infer.Describer
	// Watermarks is nil if the operators cannot be observed.
	Watermarks generations.WatermarkReader
	// StoredRows returns the number of rows in a result table, or 0 if that is unknown. It may be nil.
	StoredRows func(resultTable ident.Ref) int64
	// User runs the statements.
	User ident.Name
	// Options are added to those of each check.
	Options []model.Option
	// StoredBytes is the estimated memory of the definitions of Stored.
	StoredBytes int64
	// MemoryRoom returns the estimated bytes by which they may grow. It is nil if there is no limit.
	MemoryRoom func() int64
	// plannedBytes is their growth by the steps that are planned so far.
	plannedBytes int64
	// offline says that uploads are unknown, so versions stay as they are written.
	offline bool
}

// Offline is the domain that a statement creates, for plans without a node.
func Offline(s *ast.CreateDomain) Domain {
	d := &registry.Domain{Name: s.Name.Name, Pace: registry.Unpaced, Status: registry.Stopped}
	d.Placement = placement.Stored(s.Placement)
	d.Text = print.Statement(s)
	if s.Pace == ast.Paced {
		d.Pace, d.Pacing = registry.Paced, clock.Pace{Period: s.Period.NS, Skew: s.Skew.NS}
	}
	return Domain{Stored: d, Catalog: catalog.Catalog{Domain: d.Name}, offline: true}
}

// Read parses a committed domain. known is zero or an earlier result; only what differs from it is parsed. A text that cannot be read is
// `control.corrupt`: a version with another grammar printed it.
func Read(d *registry.Domain, known Domain) (Domain, fault.Diagnostics) {
	c := known.Catalog
	c.Domain = d.Name
	var changed []ident.Ref
	for key := range sorted.Changed(cmp.Or(known.Stored, &registry.Domain{}).Definitions, d.Definitions) {
		changed = append(changed, key.In(d.Name))
		def := d.Definitions.At(key)
		if def == nil {
			c = c.Without(key.In(d.Name))
			continue
		}
		tree, bad := Parse(def.Text, def.Descriptor)
		if bad != nil {
			why := fmt.Sprintf("%s: its stored text of grammar version %d cannot be read: %v", key.In(d.Name), def.Grammar, bad)
			return Domain{}, refusal(0, fault.StagePlan, fault.ControlCorrupt, fault.Span{}, why).Of(0)
		}
		tree.Head().SetNames(key.Name, def.StorageName)
		c = c.With(tree)
	}
	bytes := known.StoredBytes + model.MemoryGrowth(known.Catalog, c, changed)
	return Domain{Stored: d, Catalog: c, Running: d.Status == registry.Running, StoredBytes: bytes}, nil
}

// Parse reads a stored definition.
func Parse(text, terms string) (def ast.Definition, err error) {
	stmt, bad := parse.Statement(text)
	def, ok := stmt.(ast.Definition)
	if !ok || len(bad) > 0 {
		return nil, bad
	}
	return def, SetDescriptor(def, terms)
}

// SetDescriptor completes a parsed definition with the descriptor that is stored beside its text.
func SetDescriptor(def ast.Definition, terms string) (err error) {
	isSQL := strings.HasPrefix(terms, sqlPrefix)
	if client, ok := def.(*ast.CreateClient); ok {
		client.Descriptor, err = descriptor.FromStored(terms)
		dropReleasedRules(client, terms)
	} else if c := ast.ProtobufOf(def); c != nil {
		err = restoreProtobuf(c, terms)
	} else if w, ok := def.(*ast.CreateWASM); ok && !isSQL {
		err = restoreGuestNames(w, terms)
	} else if !isSQL {
		def.Head().StorageInfo = terms
	}
	if isSQL && err == nil {
		return restoreSQLDefinition(def, terms)
	}
	return err
}

// Operations parses what a transaction has queued.
func Operations(t *registry.Transaction) ([]ast.Statement, fault.Diagnostics) {
	list := make([]ast.Statement, 0, t.Count)
	for number, s := range t.Statements.All() {
		stmt, bad := parse.Statement(s.Text)
		if len(bad) > 0 {
			return nil, refusal(int(number), fault.StagePlan, fault.ControlCorrupt, fault.Span{}, "its stored text cannot be read: "+bad.Error()).In(0)
		}
		list = append(list, stmt)
	}
	return list, nil
}

func (d Domain) pace() model.Option { return model.Paced(d.Stored.Pace == registry.Paced) }

func (d Domain) dialect() model.Option { return model.Dialect(DialectOf(d.Stored)) }

// DialectOf returns the SQL dialect of a domain, which is part of its stored text.
func DialectOf(d *registry.Domain) ast.Dialect {
	stmt, _ := parse.Statement(d.Text)
	if create, ok := stmt.(*ast.CreateDomain); ok && create.Dialect != "" {
		return create.Dialect
	}
	return ast.DuckDB
}

func (d Domain) memoryRoom() model.Option {
	if d.MemoryRoom == nil {
		return model.MemoryRoom(nil)
	}
	return model.MemoryRoom(func() int64 { return d.MemoryRoom() - d.plannedBytes })
}

func (d Domain) repair(view ident.Ref) generations.Repair {
	return marks.New(d.Stored, d.Catalog).Repair(view)
}

// rowsOf returns the number of rows that a table or view stores, or 0 if that is unknown.
func (d Domain) rowsOf(relation ident.Name) int64 {
	writer := d.Catalog.OnlyWriter(relation)
	if d.StoredRows == nil || !d.Running || writer == nil || writer.DefKind() != ident.KindResultTable {
		return 0
	}
	return d.StoredRows(d.Catalog.Ref(writer))
}

// check validates model statements whose versions are bound.
func (d Domain) check(stmts []ast.Statement) (*model.Candidate, fault.Diagnostics) {
	options := append(slices.Clip(d.Options), d.pace(), d.dialect(), d.memoryRoom(),
		model.InstalledConnectors(d.installed),
		model.CompileProtobuf(d.compileProtobuf),
		model.ValidateHashMaps(d.validateHashMap), model.HostFunctions(d.Functions), model.StoreSpelling(!d.Running),
		model.Started(d.Stored.Starts(), d.Running), model.FailedStarts(d.Stored.FailedStarts),
		model.CompareModules(d.sameModule), model.CompileSQL(sql.CompilerWithSizes(d.FileStatistics, d.rowsOf)),
		model.DescribeSources(d.Sources), model.ActingUser(d.User), model.ReadWatermarks(d.Watermarks),
		model.Repairs(d.repair))
	return model.CheckChanges(d.Catalog, stmts, options...)
}

// expand returns a copy of stmts in which the definitions have their defaults.
func (d Domain) expand(stmts []ast.Statement) []ast.Statement {
	expanded := make([]ast.Statement, len(stmts))
	for i, stmt := range stmts {
		if def, ok := stmt.(ast.Definition); ok {
			stmt = defaults.Expand(d.Catalog, def)
		}
		expanded[i] = stmt
	}
	return expanded
}
