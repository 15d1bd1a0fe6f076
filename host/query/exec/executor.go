// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// DefaultMemoryLimit is the default of Executor.MemoryLimit.
const DefaultMemoryLimit = 256 << 20

// AssignmentCast is the Text of an ast.SQLCast whose value is written to a column. With Options.Postgres, it
// reads a string literal by PostgreSQL's input syntax. Otherwise it is an ordinary cast.
const AssignmentCast = sqlapi.AssignmentCast

// An Executor prepares and runs the queries of one node. The zero value is ready. It is safe for concurrent
// use, and its fields must not change after the first call.
type Executor struct {
	// MemoryLimit is how many bytes one query may keep. Zero means DefaultMemoryLimit. A query also
	// reserves its memory in the session of the memaccount.Account that its context carries.
	MemoryLimit int64
	// LoadHashMaps, if not nil, makes the hash maps of a graph readable.
	LoadHashMaps func(*model.Graph) error

	cache planCache
	// spilled is what all running queries have moved to disk, in bytes.
	spilled atomic.Int64
	// evaluators has idle values of type *evaluator.
	evaluators sync.Pool
}

// Options controls how a query is compiled.
type Options struct {
	// Postgres selects the names of columns, the literals and the error codes of the PostgreSQL port.
	Postgres bool
	Dialect  sqlapi.Dialect
	// Declared has the types of the first parameters. A zero Type is inferred.
	Declared []query.Column
	// CacheKey is the text to which the spans of the query refer. If it is empty, the plan is not cached.
	// Queries with equal keys must be equal, and have equal Inputs. A plan is kept for one graph, which
	// fixes the version of each object. The key must identify the objects in that graph: a name as a
	// session sees it does not, because it may stand for a staged or temporary table.
	CacheKey string
	// ForWrite returns the values of sensitive columns instead of nulls; they still cannot choose rows.
	// A parameter that is neither declared nor mentioned then has a zero Type instead of STRING.
	ForWrite bool
	// Inputs are further relations, which hide those of the domain. They are read by a query.Scan that has
	// only Relation and Fields. A query that only filters and projects one keeps the order of its rows.
	Inputs map[ident.Name][]types.Field
	// Layouts has the logical types of some of the Inputs.
	Layouts map[ident.Name]*ast.Layout
	// Shielded is set for a reader who may not see all rows of the domain. See sqlapi.AdHoc.Shielded. It also
	// rejects a query that looks up a hash map, with user.denied.
	Shielded bool
	// System may be nil. A plan that uses it belongs to its client, and is not cached.
	System System
	// OnlyCatalog is sqlapi.AdHoc.OnlyCatalog. It needs System.
	OnlyCatalog bool
	// UnrolledRounds is sqlapi.AdHoc.UnrolledRounds.
	UnrolledRounds int
	// Points has a relation for each result of ast.PointReads. A plan that reads one is not cached, because
	// the name of a point may come to stand for another.
	Points []query.PointRelation
}
