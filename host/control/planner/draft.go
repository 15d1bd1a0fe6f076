// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/sql"
)

// Draft is the plan of an open transaction. It validates a further statement without planning the
// earlier ones again. It belongs to one goroutine.
type Draft struct {
	at    Domain      // before the open run
	level model.Level // the highest of the steps before it
	next  int         // the number of the next operation
	run   *openRun    // nil unless the last operation is a model statement
}

// openRun is the last step of a draft while later statements may still join and fix it.
type openRun struct {
	Step
	check   *model.Run
	existed []bool
	// settled counts the statements up to the last with which the run was complete.
	settled int
	// levels has the pause for each touched object, and counts the number of objects per level.
	levels map[ident.Ref]model.Level
	counts [model.LevelDomainPause + 1]int
}

// Queued is what is known of a statement when it is queued. COMMIT validates it again.
type Queued struct {
	// Statement has a number for LATEST.
	Statement ast.Statement
	Resolved  []registry.Frozen
	// Existed says that it is an IF NOT EXISTS whose object exists; Notice is what to tell about it, if anything.
	Existed bool
	Notice  string
	// Level is the highest of the transaction so far.
	Level model.Level
	// Lack is what a later statement must fix; empty if the transaction could be committed.
	Lack string
}

// Draft begins the plan of a transaction with the operations that it has already.
func (d Domain) Draft(queued []ast.Statement) (*Draft, Findings) {
	t := &Draft{at: d, next: 1}
	for _, s := range Cut(queued) {
		if _, _, bad := t.add(s.Statements); len(bad) > 0 {
			return nil, bad
		}
	}
	return t, nil
}

// Follow takes up the uploads of a later revision. False says that the draft is not that of this
// domain and transaction any more.
func (t *Draft) Follow(d *registry.Domain, operations int) bool {
	if old := t.at.Stored; old.Model != d.Model || old.Status != d.Status || operations != t.next-1 {
		return false
	}
	t.at.Stored = d
	return true
}

// FollowStaged is Follow for a revision whose only new definitions are staged tables.
func (t *Draft) FollowStaged(d Domain, operations int) bool {
	if t.run == nil || operations != t.next-1 {
		return false
	}
	added, ok := d.StagedSince(t.at.Stored, t.run.check.Catalog())
	if !ok {
		return false
	}
	for _, def := range added {
		t.at.Catalog = t.at.Catalog.With(def)
		t.run.check.ExtendBase(def)
	}
	t.at.Stored, t.at.StoredBytes = d.Stored, d.StoredBytes
	return true
}

// Uncommitted returns a copy of d.Stored with the definitions of d.Catalog, which is fit only for reports.
// committed is the catalog of d.Stored.
func (d Domain) Uncommitted(committed catalog.Catalog) *registry.Domain {
	next := *d.Stored
	for def := range committed.All() {
		if d.Catalog.Find(committed.Ref(def)) == nil {
			next.Definitions = next.Definitions.Without(registry.Key{Kind: def.DefKind(), Name: def.DefName()})
		}
	}
	for def := range d.Catalog.All() {
		ref := d.Catalog.Ref(def)
		if committed.Find(ref) == def {
			continue
		}
		put := storedPut(model.Put{Ref: ref, Definition: def, Dependencies: d.Catalog.Dependencies(def)}, 0)
		next.Define(&registry.Definition{
			Key: put.Key, Text: put.Text, Descriptor: put.Descriptor,
			Dependencies: put.Dependencies, StorageName: put.StorageName,
		})
	}
	return &next
}

// MemoryGrowth returns the estimated bytes that the queued operations add to the definitions.
func (t *Draft) MemoryGrowth() int64 {
	if t.run == nil {
		return t.at.plannedBytes
	}
	return t.at.plannedBytes + t.run.check.MemoryGrowth()
}

// Add queues statements up to the first that no later one could make valid; after such findings the draft
// is of no further use. settled are the stretches of steps that have become complete, with
// First, Statements, After and Change.Existed.
func (t *Draft) Add(stmts []ast.Statement) (queued []Queued, settled []Step, bad Findings) {
	for i := range stmts {
		q, s, bad := t.add(stmts[i : i+1])
		if len(bad) > 0 {
			return queued, settled, bad
		}
		queued = append(queued, q)
		switch n := len(settled); {
		case len(s.Statements) == 0:
		case n > 0 && ofRun(stmts[i]) && ofRun(settled[n-1].Statements[0]):
			last := &settled[n-1]
			last.Statements = append(last.Statements, s.Statements...)
			last.Change.Existed = append(last.Change.Existed, s.Change.Existed...)
			last.After = s.After
		default:
			settled = append(settled, s)
		}
	}
	return queued, settled, nil
}

// add takes statements of one step, and tells of the first.
func (t *Draft) add(stmts []ast.Statement) (q Queued, settled Step, bad Findings) {
	s := Step{First: t.next, Statements: stmts}
	t.next += len(stmts)
	if ofRun(stmts[0]) {
		return t.extend(s)
	}
	if t.run != nil {
		if _, bad = t.finish(t.run.Step); len(bad) > 0 {
			return q, settled, bad
		}
	}
	s, bad = t.finish(s)
	return Queued{Statement: stmts[0], Existed: slices.Contains(s.Change.Existed, true), Level: t.level}, s, bad
}

func (t *Draft) finish(s Step) (Step, Findings) {
	s, bad := t.at.Plan(s, nil)
	t.at, t.level, t.run = s.After, max(t.level, s.Level), nil
	return s, bad
}

func (t *Draft) extend(s Step) (q Queued, settled Step, bad Findings) {
	if t.run == nil {
		t.run = &openRun{
			Step: Step{First: s.First}, check: model.NewRun(t.at.Catalog, t.options()...),
			levels: map[ident.Ref]model.Level{},
		}
	}
	r, now := t.run, t.at
	now.Catalog = r.check.Catalog()
	if s, bad = now.bind(s, nil); len(bad) > 0 {
		return q, settled, bad
	}
	added, refused := r.check.Add(s.Statements)
	r.Statements = append(r.Statements, s.Statements...)
	r.existed = append(r.existed, added.Existed...)
	now.Catalog = r.check.Catalog()
	if len(refused) > 0 {
		return q, settled, now.outdated(r.Step, r.locate(refused, added.At))
	}
	q = Queued{
		Statement: s.Statements[0], Resolved: s.Resolved, Existed: added.Existed[0], Notice: added.Notices[0],
		Level: t.level, Lack: r.check.Lack(),
	}
	if now.Running {
		q.Level = max(q.Level, r.updateLevel())
	}
	if q.Lack != "" {
		return q, settled, nil
	}
	settled = Step{First: r.First + r.settled, Statements: now.expand(r.Statements[r.settled:]), After: now}
	settled.Change.Existed, r.settled = slices.Clip(r.existed[r.settled:]), len(r.Statements)
	return q, settled, nil
}

// options read files from the revision of the moment, because Follow may bring new versions.
func (t *Draft) options() []model.Option {
	return []model.Option{
		t.at.pace(),
		t.at.dialect(),
		t.at.memoryRoom(),
		model.CompileSQL(sql.Compiler()),
		model.CompileProtobuf(func(c *ast.ProtobufCodec) ([]byte, error) { return t.at.compileProtobuf(c) }),
		model.ValidateHashMaps(func(m *model.HashMap) error { return t.at.validateHashMap(m) }),
		model.HostFunctions(t.at.Functions),
		model.DescribeSources(t.at.Sources),
		model.ActingUser(t.at.User),
	}
}

// updateLevel accounts for the last statement and returns the level of the run. The level can fall,
// because a statement may undo an earlier one.
func (r *openRun) updateLevel() model.Level {
	for ref, level := range r.check.Levels {
		r.counts[r.levels[ref]]--
		r.counts[level]++
		r.levels[ref] = level
	}
	level := model.LevelDomainPause
	for level > model.LevelDynamic && r.counts[level] == 0 {
		level--
	}
	return level
}
