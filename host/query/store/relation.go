// SPDX-License-Identifier: Apache-2.0

package store

import (
	"slices"
	"strconv"
	"sync"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/reingestor"
	"github.com/nervix-go/nervix/host/operator/resulttable"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/registry"
)

// maxProjections is the number of compiled scans that a relation caches.
const maxProjections = 128

// relation has what all scans of a stored relation share. It is safe for concurrent use.
type relation struct {
	*model.StoredRelation
	name ident.Name
	// graph defines it, and functions has those that filters can call.
	graph, functions *model.Graph
	contract         string
	// keyFields is Key in the order in which it is stored.
	keyFields  []int
	indexes    []versioned.Index
	newDecoder func() versioned.EntryDecoder
	// discarded is ast.ViewChanges.Discarded.
	discarded bool
	// hiddenKey means that clients do not see the whole key, because it is generated or sensitive.
	hiddenKey bool
	// sensitiveKey and sensitiveIndex mean that the key or some index has a sensitive field.
	sensitiveKey, sensitiveIndex bool

	// bucket computes a hash of the fields of Key, whose low byte is the key group. It is nil if that is not known.
	bucket *expr.Program
	// branchKeys returns the branch of each key group.
	branchKeys func() []batch.Group

	mu          sync.Mutex
	projections map[string]*projection
}

func newRelation(graph *model.Graph, stored *model.StoredRelation) *relation {
	name := stored.Schema.Name()
	r := &relation{
		StoredRelation: stored, name: name, graph: graph, functions: graph, contract: graph.Relay(name).Contract(),
		keyFields:  stored.Key,
		newDecoder: func() versioned.EntryDecoder { return resulttable.NewEntryDecoder(stored.Table) },
		bucket:     graph.BucketOfKey(stored), projections: make(map[string]*projection),
	}
	table := ast.AsWritableTable(graph.Catalog().Find(ident.Ref{Kind: ident.KindTable, Name: name}))
	r.discarded = generations.IsDiscarded(graph.Catalog().Find(ident.Ref{Kind: ident.KindView, Name: name}))
	isSensitive := func(field int) bool { return stored.Schema.Field(field).Sensitive }
	r.sensitiveKey = slices.ContainsFunc(stored.Key, isSensitive)
	r.hiddenKey = table.HasHiddenKey() || table.MirrorsKeyless() || r.sensitiveKey
	if layouts := stored.Table.Layouts; layouts != nil && layouts.Current > 0 {
		r.contract += " layout " + strconv.Itoa(layouts.Current) // a column may have been dropped and added again
	}
	if stored.Table.Changes == nil {
		r.keyFields = slices.Sorted(slices.Values(stored.Key))
	}
	for _, index := range stored.Indexes {
		r.indexes = append(r.indexes, versioned.NewIndex(index.Fields, stored.Table.Layouts))
		r.sensitiveIndex = r.sensitiveIndex || slices.ContainsFunc(index.Fields, isSensitive)
	}
	r.branchKeys = sync.OnceValue(func() []batch.Group { return groupBranches(stored.Table.Branch) })
	return r
}

func groupBranches(branch *model.Branch) []batch.Group {
	keys := batch.NewKeys(batch.NewKeyForm(branch.StorageName(), branch.Schema))
	keys.Number(nil, reingestor.GroupKeys(branch, ident.Subtask{}), nil)
	return keys.Round()
}

// hasSubtask reports whether a subtask that another node has named is one of the relation's.
func (r *relation) hasSubtask(subtask ident.Subtask) bool {
	return subtask.Valid() && subtask.Parallelism() == max(r.Table.Parallelism, 1)
}

// hasFieldsOf reports whether the bounds that another node has sent are on fields of the relation.
func (r *relation) hasFieldsOf(bounds []bound) bool {
	return !slices.ContainsFunc(bounds, func(b bound) bool { return b.Field < 0 || b.Field >= r.Schema.Len() })
}

// projection returns the compiled form of some fields and a filter, which has the given text.
func (r *relation) projection(fields []ident.Name, filter ast.Expr, text string) (*projection, error) {
	key := make([]byte, 0, 256)
	for _, name := range fields {
		key = append(append(key, name...), 0)
	}
	key = append(key, text...)
	r.mu.Lock()
	p := r.projections[string(key)]
	r.mu.Unlock()
	if p != nil {
		return p, nil
	}
	p, err := newProjection(r.functions, r.Schema, fields, filter)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.projections) == maxProjections {
		clear(r.projections)
	}
	r.projections[string(key)] = p
	return p, nil
}

// tableVersion identifies the rows of a relation. Epochs of different versions are not comparable.
type tableVersion struct {
	Table ident.Name
	// Stored increases when the state is discarded.
	Stored   uint64
	Contract string
	// Generation and Running describe the domain. No pin survives a change of them.
	Generation ident.Generation
	Running    bool
}

// versionIn returns the version in a domain that has the definitions of r.
func (r *relation) versionIn(d *registry.Domain) tableVersion {
	def := d.Definitions.At(registry.Key{Kind: ident.KindResultTable, Name: r.Table.Ref.Name})
	return tableVersion{
		Table: r.Table.Ref.Name, Stored: max(uint64(def.Created), uint64(def.Cleared), d.PositionEpoch),
		Contract: r.contract, Generation: d.Generation, Running: d.Status == registry.Running,
	}
}

// resolve returns a relation of d, which may be nil. It fails unless that has the given version.
func (s *Store) resolve(d *registry.Domain, name ident.Name, version tableVersion) (*relation, error) {
	if d == nil {
		return nil, errInterrupted(name, reasonChanged)
	}
	if d.Generation != version.Generation || (d.Status == registry.Running) != version.Running {
		return nil, errInterrupted(name, reasonRestarted)
	}
	defs, err := s.definitionsOf(d)
	if err != nil {
		return nil, err
	}
	r := defs.relation(name)
	if r == nil || r.versionIn(d) != version {
		return nil, errInterrupted(name, reasonChanged)
	}
	return r, nil
}
