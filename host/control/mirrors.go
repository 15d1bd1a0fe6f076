// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/control/verifier"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// describeTimeout bounds the wait for the catalog of a source.
	describeTimeout = 30 * time.Second
	// hashInterval is how often the Leader looks at the catalog hash that the ingestor of a mirror reports.
	hashInterval = 2 * time.Second
	// catalogInterval is how often it reads the catalog itself while there is no hash, as without any table.
	catalogInterval = 5 * time.Second
	// lastingFailures is the number of failures in a row to read the catalog after which DESCRIBE MIRROR shows one.
	lastingFailures = 3
	// maxRefreshBackoff bounds the delay after a failed refresh, which may have paused the source in vain.
	maxRefreshBackoff = 2 * time.Minute
)

// describeSource is an infer.Describer.
func (c *core) describeSource(q infer.Query) (descriptor.Catalog, error) {
	if c.cfg.Sources == nil {
		return descriptor.Catalog{}, errors.New("a simulation connects to no source")
	}
	ctx, cancel := osclock.WithTimeout(c.ctx, describeTimeout)
	defer cancel()
	return c.cfg.Sources(ctx, q)
}

// mirrorWarnings returns the warnings of a transaction about mirrors.
func mirrorWarnings(steps []planner.Step) (warnings []registry.Notice) {
	for _, s := range steps {
		warnings = append(warnings, warningNotices(s.Change.MirrorWarnings...)...)
	}
	return warnings
}

// runningMirrors returns the set of the mirrors of running domains.
func runningMirrors(s *registry.State) map[ident.Ref]bool {
	mirrors := map[ident.Ref]bool{}
	for name, d := range s.Domains {
		for key := range d.OfKind(ident.KindMirror) {
			if d.Status == registry.Running {
				mirrors[key.In(name)] = true
			}
		}
	}
	return mirrors
}

// watchMirrors runs followSource for each running mirror until shutdown. Each has a goroutine, so that a source
// that does not respond delays no other.
func (ld *Leader) watchMirrors() { watchEach(ld, ld.followSource, runningMirrors) }

// watchEach runs follow in a goroutine for as long as list returns its key, until shutdown.
func watchEach[K comparable](ld *Leader, follow func(context.Context, K), list func(*registry.State) map[K]bool) {
	stops := map[K]context.CancelFunc{}
	var watched map[K]bool
	differs := func(s *registry.State) bool { return !maps.Equal(list(s), watched) }
	for ld.states.wait(ld.ctx, differs) == nil {
		watched = list(ld.states.get())
		for ref, stop := range stops {
			if !watched[ref] {
				stop()
				delete(stops, ref)
			}
		}
		for ref := range watched {
			if stops[ref] == nil {
				ctx, stop := context.WithCancel(ld.ctx)
				stops[ref] = stop
				ld.spawn(func() { follow(ctx, ref) })
			}
		}
	}
}

// refreshInputs is all that the outcome of an automatic refresh depends on.
type refreshInputs struct {
	catalogHash string
	definitions ident.Revision
	creator     ident.Name
	// denial explains why the creator may not change the domain, or is empty.
	denial string
	// unreadable means that the mirror shows a failure to read the catalog, which a success must clear.
	unreadable bool
	// unfitValues is that of ast.RefreshMirror. skippedRows names the tables that have skipped a row,
	// whose key the source may now infer as text.
	unfitValues, skippedRows []ident.Name
}

// followSource refreshes a mirror whenever its refreshInputs change, until ctx ends. They are read before the
// catalog, so a change during a refresh causes another.
func (ld *Leader) followSource(ctx context.Context, mirror ident.Ref) {
	var refreshed refreshInputs
	var logged string
	sourceFailures := 0
	backoff := osclock.Backoff{Min: hashInterval, Max: maxRefreshBackoff}
	for tick := range osclock.Ticks(ctx, hashInterval) {
		tick.Interval = hashInterval
		if ld.isMirrorHeld(mirror) {
			continue
		}
		inputs, ok := ld.refreshInputs(ctx, mirror)
		unchanged := reflect.DeepEqual(inputs, refreshed)
		if !ok || unchanged && inputs.catalogHash != "" && !inputs.unreadable || ld.cfg.CheckUpgraded(ctx) != nil {
			continue
		}
		stmt := &ast.RefreshMirror{Name: ast.Ident{Name: mirror.Name}, Automatic: true, UnfitValues: inputs.unfitValues}
		done, errs := ld.refreshMirror(mirror, stmt, inputs, sourceFailures+1 >= lastingFailures)
		sourceFailures++
		if len(errs) == 0 || errs[0].Code != fault.SQLSource {
			sourceFailures = 0
		}
		if ld.verifier != nil && ld.verifier.MarkPending(mirror) != nil {
			done = false // so that it is tried again
		}
		switch {
		case len(errs) > 0 && errs[0].Code == fault.SQLSource: // nothing was paused
			tick.Interval = catalogInterval
		case len(errs) > 0:
			tick.Interval = backoff.Next()
		case len(stmt.Occupied) > 0: // no input shows when the user has changed the target
			tick.Interval = catalogInterval
		case done:
			if unchanged {
				tick.Interval = catalogInterval
			}
			refreshed, logged, backoff.Delay = inputs, "", 0
		}
		if len(errs) > 0 && errs[0].Message != logged && ctx.Err() == nil {
			logged = errs[0].Message
			ld.cfg.Logger.Warn("the mirror cannot be refreshed; retrying", "domain", mirror.Domain, "mirror", mirror.Name,
				"error", logged)
		}
	}
}

// refreshInputs returns false if the mirror is gone.
func (ld *Leader) refreshInputs(ctx context.Context, mirror ident.Ref) (inputs refreshInputs, ok bool) {
	s := ld.State()
	d := s.Domains[mirror.Domain]
	if d == nil {
		return inputs, false
	}
	at, _ := ld.preflight.Read(d) // an unreadable domain has no mirror
	def := at.Catalog.Find(mirror)
	if def == nil || def.Head().Mirror == nil {
		return inputs, false
	}
	inputs = refreshInputs{definitions: d.Model, creator: def.Head().Mirror.Creator}
	inputs.unreadable = mirrors.HasUnreadableSource(def.Head().Mirror)
	inputs.denial = denial(s, inputs.creator, ast.TraitsOf(def).Right, d.Name)
	if ingestor, ok := mirrors.Ingestor(at.Catalog, mirror.Name); ok {
		// Without a status there is no hash, and followSource reads the catalog itself.
		if status, err := statusOf[captureStatus](ctx, ld.core, ingestor); err == nil {
			inputs.catalogHash = status.CatalogHash
			inputs.findLosses(d, mirrors.Tables(at.Catalog, mirror.Name), status)
		}
	}
	return inputs, true
}

// findLosses sets unfitValues and skippedRows from the marks of a domain and the warnings of a source.
func (in *refreshInputs) findLosses(d *registry.Domain, tables []*ast.CreateTable, status captureStatus) {
	tallies := map[loss.Object]loss.Tally{}
	for _, m := range d.Marks {
		tallies[m.Origin] = tallies[m.Origin].Plus(m.Total())
	}
	warnings := map[string]bool{}
	for _, unread := range status.Unread {
		warnings[unread.Path] = true
	}
	for _, t := range tables {
		tally := tallies[d.MarkObject(registry.Key{Kind: ident.KindTable, Name: t.DefName()})]
		isInexact := func(c descriptor.SourceColumn) bool {
			return warnings[descriptor.InexactColumn(t.Inferred.Source, c.Name)]
		}
		if tally.NulledValues > 0 || len(warnings) > 0 && slices.ContainsFunc(t.Inferred.Columns, isInexact) {
			in.unfitValues = append(in.unfitValues, t.DefName())
		}
		if tally.SkippedRows > 0 {
			in.skippedRows = append(in.skippedRows, t.DefName())
		}
	}
}

// refreshMirror applies the changes of the source as the mirror's creator. If that is denied or fails, it records
// them as pending. A failure to read the catalog is recorded only if it is lasting. done is false without errors
// if another change of the domain came between.
func (ld *Leader) refreshMirror(
	mirror ident.Ref, stmt *ast.RefreshMirror, inputs refreshInputs, lasting bool,
) (done bool, errs fault.Diagnostics) {
	h := call{reference: newReference(), user: inputs.creator, domain: mirror.Domain, stmt: stmt}
	if inputs.denial != "" {
		stmt.Obstacle = "the creator of the mirror may not change it: " + inputs.denial
		return ld.planRefresh(h, ld.commitPending)
	}
	done, errs = ld.planRefresh(h, ld.commitRefresh)
	if len(errs) > 0 && (errs[0].Code != fault.SQLSource || lasting && !inputs.unreadable) {
		stmt.Obstacle = "the refresh has failed and is retried: " + errs[0].Message
		_, _ = ld.planRefresh(h, ld.commitPending) // the caller logs the first error
	}
	return done, errs
}

type refreshCommitter func(call, *registry.Domain, planner.Step) (done bool, _ fault.Diagnostics)

// planRefresh plans without the domain's lock, because most refreshes change nothing. Otherwise it calls commit
// under the lock.
func (ld *Leader) planRefresh(h call, commit refreshCommitter) (done bool, errs fault.Diagnostics) {
	d := ld.State().Domains[h.domain]
	if d == nil {
		return false, nil
	}
	plan, errs := ld.preflight.Change(d, h.user, h.stmt)
	var inspection *verifier.Inspection
	if len(errs) == 0 && ld.verifier != nil {
		inspection = ld.verifier.BeginInspection()
		if ld.findOccupiedColumns(inspection, h.stmt.(*ast.RefreshMirror), plan) {
			plan, errs = ld.preflight.Change(d, h.user, h.stmt)
		}
	}
	if len(errs) > 0 || isNoOp(plan) {
		return len(errs) == 0, errs
	}
	owned := ld.ownedTargets(inspection, plan)
	if !ld.lockForRefresh(h.domain) {
		return false, nil
	}
	defer ld.unlock(h.domain)
	now := ld.State().Domains[h.domain]
	if now == nil || now.Model != d.Model || now.Generation != d.Generation || now.Status != registry.Running {
		return false, nil
	}
	done, errs = commit(h, now, plan)
	if done && len(owned) > 0 {
		ld.spawn(func() { ld.finishMigration(h.user, owned) })
	}
	return done, errs
}

// findOccupiedColumns adds to stmt.Occupied the columns whose values a plan may overwrite in their
// target, and reports whether there are any.
func (ld *Leader) findOccupiedColumns(
	inspection *verifier.Inspection, stmt *ast.RefreshMirror, plan planner.Step,
) (found bool) {
	for _, put := range plan.Change.Puts {
		old, isTable := plan.Before.Catalog.Find(put.Ref).(*ast.CreateTable)
		if !isTable || old.MemberOf == "" {
			continue
		}
		column := inspection.OccupiedColumn(ld.ctx, put.Ref, put.Definition.Head().Inferred)
		if column == "" {
			continue
		}
		if stmt.Occupied == nil {
			stmt.Occupied = map[ident.Name]string{}
		}
		stmt.Occupied[put.Ref.Name] = column
		found = true
	}
	return found
}

// A table that follows a renamed or retyped column is reset, and then sends no deletes for the rows
// that its source has lost meanwhile. The reset therefore marks its emitter. If the target had only the
// mirror's rows before, the leader deletes those that are left over, and clears the mark. Otherwise, or
// after a failover in between, the mark stays until VERIFY MIRROR REPAIR.

const leftoverWarning = "a copy may keep rows from before its migration; run VERIFY MIRROR with REPAIR"

// ownedTargets returns the tables that a refresh resets, and whose targets have only their rows.
// Of a target that is replaced instead, the verifier remembers that until the swap.
func (ld *Leader) ownedTargets(inspection *verifier.Inspection, plan planner.Step) (owned []ident.Ref) {
	if inspection == nil {
		return nil
	}
	for _, put := range plan.Change.Puts {
		old, isTable := plan.Before.Catalog.Find(put.Ref).(*ast.CreateTable)
		isReset := isTable && astutil.CompiledOf(old).Generation != astutil.CompiledOf(put.Definition).Generation
		if !isReset {
			continue
		}
		if next := put.Definition.Head().Inferred.History.Replacement; next.Filling() {
			inspection.InspectOldCopy(ld.ctx, put.Ref, next)
			continue
		}
		switch owns, err := inspection.OwnsTarget(ld.ctx, put.Ref); {
		case owns:
			owned = append(owned, put.Ref)
		case err != nil && ld.ctx.Err() == nil:
			ld.cfg.Logger.Warn(leftoverWarning, "domain", put.Ref.Domain, "table", put.Ref.Name, "error", err)
		}
	}
	return owned
}

// finishMigration repairs the result of ownedTargets.
func (ld *Leader) finishMigration(user ident.Name, tables []ident.Ref) {
	err := ld.verifier.DeleteLeftovers(ld.ctx, tables, user)
	if err != nil && ld.ctx.Err() == nil {
		ld.cfg.Logger.Warn(leftoverWarning, "domain", tables[0].Domain, "error", err)
	}
}

// lockForRefresh is lock, but does not wait, and makes others wait.
func (ld *Leader) lockForRefresh(d ident.Domain) bool {
	ld.mu.Lock()
	defer ld.mu.Unlock()
	if ld.mu.busy[d] || !ld.reservedBy(d).IsZero() {
		return false
	}
	ld.mu.busy[d] = true
	ld.mu.refreshing[d] = make(chan struct{})
	return true
}

func (ld *Leader) commitRefresh(h call, d *registry.Domain, plan planner.Step) (done bool, _ fault.Diagnostics) {
	if _, denied := ld.denied(h); denied { // the privilege was revoked while the source was read
		return false, nil
	}
	a, stale := ld.prepareAndMutate(h, d, plan)
	ld.arrange(plan)
	done = !stale && a.disposition() == Completed
	if done {
		ld.cfg.Logger.Info("the source of a mirror has changed", "domain", d.Name, "result", render(a.text, a.notices))
	}
	return done, a.diagnostics
}

// commitPending stores a plan that changes no operator, and so needs neither a privilege nor a pause.
func (ld *Leader) commitPending(_ call, d *registry.Domain, plan planner.Step) (done bool, _ fault.Diagnostics) {
	ctx, cancel := ld.proposeContext()
	defer cancel()
	res, err := ld.propose(ctx, &registry.Command{Domain: d.Name, Body: plan.Mutation(d, GrammarVersion)})
	return err == nil && res.Verdict != registry.Stale && !res.Outcome.Failed(), nil
}
