// SPDX-License-Identifier: Apache-2.0

// Package write evaluates INSERT, UPDATE, DELETE, TRUNCATE, COPY FROM and RESTORE TABLE, and commits
// their changes.
//
// Prepare turns a statement into queries, which compute the rows to write. A Transaction runs them
// against a snapshot, checks the constraints and buffers the changes. Nothing is locked, and nothing
// leaves the node before Commit. The write log then rejects the transaction if one of its keys has
// changed since it was read. A large transaction spills to a temporary file, and goes to the log in parts.
package write

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/registry"
)

// A Statement is a prepared write. It is immutable, and valid as long as its graph is current.
type Statement struct {
	domain  *registry.Domain
	graph   *model.Graph
	log     Log
	command string
	// targets has one table, except for TRUNCATE.
	targets    []*table
	parameters []query.Column
	// reads lists the relations whose rows can affect the result, and relations also has the targets.
	reads, relations []ident.Name

	// columns lists those that INSERT or COPY supplies.
	columns []int
	// copyFields describes the rows that the client sends for COPY.
	copyFields []types.Field
	// copyOIDs has their query.Column.OID.
	copyOIDs []uint32
	// values is set for INSERT with VALUES.
	values *valueList
	// source yields the supplied columns for INSERT and COPY, the old key and the new row for UPDATE, and
	// the key for DELETE, followed by the row if it has RETURNING. It is nil if COPY needs no conversion.
	source *exec.Plan
	// skipsDuplicates is ON CONFLICT DO NOTHING. upsert is DO UPDATE: it reads each stored row beside
	// the proposed one, and yields what the source of an UPDATE does.
	skipsDuplicates bool
	upsert          *exec.Plan
	upsertInput     []types.Field
	returning       *exec.Plan

	// defaults computes the columns in defaulted, which INSERT or COPY omits. It is nil without any.
	defaults  *exec.Plan
	defaulted []int
	// generated computes the generated columns. It is nil without any.
	generated *exec.Plan
	// checks computes whether a new row violates each CHECK. It is nil without any.
	checks *exec.Plan

	uniques []unique
	// rejectsDuplicateKey means that ON CONFLICT names one of uniques, and so does not apply to the key.
	rejectsDuplicateKey bool
	// restartsIdentity is that clause of TRUNCATE.
	restartsIdentity bool
	// onlyLocks is set for a Lock.
	onlyLocks bool
	// restored is the source of RESTORE TABLE.
	restored query.PointRelation
}

// The values of Statement.command, which are PostgreSQL's tags without counts.
const (
	insertCommand   = "INSERT"
	updateCommand   = "UPDATE"
	deleteCommand   = "DELETE"
	truncateCommand = "TRUNCATE TABLE"
	copyCommand     = "COPY"
	restoreCommand  = "RESTORE TABLE"
)

// Parameters describes $1, $2 and so on.
func (s *Statement) Parameters() []query.Column { return s.parameters }

// Columns describes the rows of RETURNING or the input of COPY, and is otherwise nil.
func (s *Statement) Columns() (columns []query.Column) {
	if s.returning != nil {
		return s.returning.Columns()
	}
	for i, f := range s.copyFields {
		columns = append(columns, query.Column{Name: f.External(), Type: f.Type, OID: s.copyOIDs[i]})
	}
	return columns
}

// Relations lists the tables and views that a snapshot must pin.
func (s *Statement) Relations() []ident.Name { return s.relations }

// table describes a writable table in one revision of the definitions. It is immutable.
type table struct {
	model.LoggedTable
	definition *ast.CreateTable
	schema     *types.Schema
	fields     []types.Field
	// key lists the columns of the key, all lists every column, and declared omits a hidden key.
	key, all, declared []int
	// leastRowBytes is the memory that a row takes in the log even if all its values are null.
	leastRowBytes int
}

// findTable returns nil unless name is a writable table.
func findTable(graph *model.Graph, name ident.Name) *table {
	def := ast.AsWritableTable(graph.Catalog().Find(ident.Ref{Kind: ident.KindTable, Name: name}))
	if def == nil {
		return nil
	}
	stored := graph.StoredRelation(name)
	t := &table{
		LoggedTable: model.LoggedTableOf(def), definition: def,
		schema: stored.Schema, fields: stored.Schema.Fields(), key: stored.Key,
	}
	t.leastRowBytes = writelog.FixedBytes(t.fields)
	for i := range t.fields {
		t.all = append(t.all, i)
	}
	t.declared = t.all[:len(def.DeclaredColumns())]
	return t
}

func (t *table) name() ident.Name { return t.definition.DefName() }

func (t *table) String() string {
	name := string(t.name())
	if ast.BelongsToSession(name) {
		name = ast.LastPart(name)
	}
	return "TABLE " + name
}

// column returns the index of a declared column, or -1. Case matters only between names that are
// otherwise equal.
func (t *table) column(name string) int {
	fields := t.fields[:len(t.declared)]
	if i := slices.IndexFunc(fields, func(f types.Field) bool { return f.External() == name }); i >= 0 {
		return i
	}
	return slices.IndexFunc(fields, func(f types.Field) bool { return strings.EqualFold(f.External(), name) })
}

// fieldNames returns the stored names of some columns.
func (t *table) fieldNames(columns []int) []ident.Name {
	names := make([]ident.Name, len(columns))
	for i, column := range columns {
		names[i] = t.fields[column].Name
	}
	return names
}

// list returns the names of some columns for a message.
func (t *table) list(columns []int) string {
	var names []string
	for _, column := range columns {
		names = append(names, t.fields[column].External())
	}
	return strings.Join(names, ", ")
}

// pick returns the elements of list at some indexes.
func pick[E any](list []E, indexes []int) []E {
	picked := make([]E, len(indexes))
	for i, index := range indexes {
		picked[i] = list[index]
	}
	return picked
}
