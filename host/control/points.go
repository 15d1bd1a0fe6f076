// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/losses"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
)

// Points takes and erases restore points.
type Points interface {
	// Take is as in restorepoint.Service.
	Take(context.Context, restorepoint.Request) (*registry.RestorePoint, error)
	// Sweep waits briefly until the nodes have deleted the points that are no longer listed.
	Sweep(context.Context)
}

// noPoints is the Points of a node that keeps none.
type noPoints struct{}

func (noPoints) Take(_ context.Context, r restorepoint.Request) (*registry.RestorePoint, error) {
	if r.Kind == registry.PointNamed {
		return nil, fault.New(fault.PointNotTaken, "", ident.Ref{}, "only nervixd serve takes named restore points", nil)
	}
	return nil, nil
}

func (noPoints) Sweep(context.Context) {}

// Catalog returns the parsed definitions of a committed domain. It parses only what has changed since the last call.
func (ld *Leader) Catalog(d *registry.Domain) (catalog.Catalog, error) {
	at, bad := ld.preflight.Read(d)
	if len(bad) > 0 {
		return catalog.Catalog{}, bad
	}
	return at.Catalog, nil
}

func (ld *Leader) createRestorePoint(h call, s *ast.CreateRestorePoint) response {
	d, a, ok := ld.selected(h)
	if !ok {
		return a
	}
	name := s.Name.Value
	if why := invalidPointName(name); why != "" {
		return response{diagnostics: fault.Diagnostics{
			fault.At(fault.StageCheck, fault.SyntaxName, s.Name.Span, "the name of a restore point "+why, "choose another name"),
		}}
	}
	if code, why := d.Points.CheckName(name); code != "" {
		return reject(fault.StageResolve, code, s.Name.Span, why)
	}
	if err := d.Incomplete(); err != nil {
		return h.failure(err)
	}
	_, err := ld.cfg.Points.Take(ld.ctx, restorepoint.Request{
		Domain: d.Name, Kind: registry.PointNamed, Name: name, User: h.user, Reason: "CREATE RESTORE POINT",
		Statement: h.sign(&registry.Command{Text: "restore point '" + name + "' created"}),
	})
	if res, known := ld.State().Recall(h.reference, h.user, h.domain, h.digest); known {
		res.Verdict = registry.Applied // by this execution
		return ld.awaitOutcome(h, res)
	}
	if ld.ctx.Err() != nil || err == nil {
		return uncertain("the node stopped before the restore point was listed")
	}
	return h.failure(err)
}

// invalidPointName returns what is wrong with the name of a new point, or "".
func invalidPointName(name string) string {
	number, automatic := strings.CutPrefix(name, registry.AutomaticPointPrefix)
	switch {
	case name == "" || len(name) > ident.MaxNameBytes:
		return fmt.Sprintf("has from 1 to %d bytes", ident.MaxNameBytes)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return "cannot have control characters"
	case automatic && strings.Trim(number, "0123456789") == "":
		return "cannot be `" + registry.AutomaticPointPrefix + "` and a number, like those of automatic points"
	}
	return ""
}

func (ld *Leader) dropRestorePoint(h call, s *ast.DropRestorePoint) response {
	d, a, ok := ld.selected(h)
	if !ok {
		return a
	}
	point := d.Points.Named(s.Name.Value)
	switch {
	case point == nil && s.IfExists:
		return response{text: "restore point '" + s.Name.Value + "'" + missingNote}
	case point == nil:
		return h.failure(restorepoint.Unknown(d.Name, s.Name.Value))
	}
	return ld.erasePoints(h, &registry.Command{
		Body: &registry.DeleteRestorePoints{Domain: d.Name, Serials: []uint64{point.Serial}},
		Text: "restore point '" + point.Name + "' dropped",
	})
}

func (ld *Leader) setRestoreRetention(h call, s *ast.SetRestoreRetention) response {
	name := s.Database.Name
	command := &registry.Command{
		Body: &registry.SetRestoreRetention{Domain: name, Retention: time.Duration(s.Retention.NS)},
		Text: "restore_retention of database " + string(name) + " set to " + s.Retention.Text,
	}
	if d := ld.State().Domains[name]; d != nil && s.Retention.NS == 0 {
		command.Notices = warningNotices(remainingPoints(ld.State(), d)...)
	}
	return ld.erasePoints(h, command)
}

// remainingPoints returns a warning for each kind of point that a retention of 0 leaves under a domain's name.
func remainingPoints(s *registry.State, d *registry.Domain) (warnings []string) {
	const maxNames = 10
	var names []string
	for _, p := range d.Points.All {
		if p.Kind == registry.PointNamed {
			names = append(names, "'"+p.Name+"'")
		}
	}
	if more := len(names) - maxNames; more > 0 {
		names = append(names[:maxNames], fmt.Sprintf("and %d more", more))
	}
	if len(names) > 0 {
		warnings = append(warnings,
			"named restore points still have earlier rows: "+strings.Join(names, ", ")+"; DROP RESTORE POINT erases them")
	}
	if s.LastDropped(d.Name) != nil {
		warnings = append(warnings, "a dropped database of that name still has restore points; PURGE DATABASE erases them")
	}
	return warnings
}

func (ld *Leader) purgeDatabase(h call, s *ast.PurgeDatabase) response {
	committed, body := ld.State(), &registry.DeleteRestorePoints{Domain: s.Name.Name}
	for _, p := range restorepoint.ListDropped(committed) {
		if p.Domain == s.Name.Name {
			body.Serials = append(body.Serials, p.Serial)
		}
	}
	if len(body.Serials) == 0 {
		hint := "list them with SELECT * FROM nervix.dropped_restore_points"
		if committed.Domains[s.Name.Name] != nil {
			hint = "drop the database first, or erase its points with ALTER DATABASE .. SET restore_retention = '0'"
		}
		message := "no dropped database " + string(s.Name.Name) + " has restore points"
		return response{diagnostics: fault.Diagnostics{
			fault.At(fault.StageResolve, fault.PointUnknown, s.Name.Span, message, hint),
		}}
	}
	text := "database " + string(s.Name.Name) + " purged; " + count(uint32(len(body.Serials)), "restore point") + " erased"
	return ld.erasePoints(h, &registry.Command{Body: body, Text: text})
}

// erasePoints commits a command that may remove points, and waits until their files are deleted.
func (ld *Leader) erasePoints(h call, command *registry.Command) response {
	a, _ := ld.commitCommand(h, command)
	if a.disposition() == Completed {
		ld.cfg.Points.Sweep(ld.ctx)
	}
	return a
}

// takePoint takes an automatic point, and returns what the reply says about it.
func (ld *Leader) takePoint(r restorepoint.Request) []registry.Notice {
	point, err := ld.cfg.Points.Take(ld.ctx, r)
	if err != nil && ld.ctx.Err() == nil {
		ld.cfg.Logger.Warn("no restore point was taken", "domain", r.Domain, "for", r.Reason, "reason", restorepoint.Cause(err))
	}
	return restorepoint.Notices(point, err)
}

// pointBeforeDropDomain takes the last point of a domain. It must be stopped, so that no write can follow.
func (ld *Leader) pointBeforeDropDomain(h call, name ident.Domain) []registry.Notice {
	d := ld.State().Domains[name]
	if d == nil || d.Status == registry.Running || !d.Committing.IsZero() {
		return nil // the statement is rejected
	}
	return ld.takePoint(restorepoint.Request{
		Domain: name, Kind: registry.PointBeforeDropDomain, User: h.user, Reason: "before DROP DATABASE " + string(name),
	})
}

// pointBeforeStart takes a point of the tables and views that a START erases, if any.
func (ld *Leader) pointBeforeStart(d *registry.Domain, user ident.Name, s *ast.Start) []registry.Notice {
	at, bad := ld.preflight.Read(d)
	if len(bad) > 0 || d.Status == registry.Running {
		return nil // the START is rejected
	}
	relations := endingRelations(at.LossesOfStart(s))
	if len(relations) == 0 {
		return nil
	}
	reason := "before START"
	if s.AtNow {
		reason += " AT NOW"
	}
	return ld.takePoint(restorepoint.Request{
		Domain: d.Name, Kind: registry.PointBeforeLoss, User: user, Reason: reason, Relations: relations,
	})
}

// pointBeforeChange takes a point of the tables and views that a step drops, or whose state it ends with a loss.
// The step's operators must be paused, so that they acknowledge no write between the point and the commit.
func (ld *Leader) pointBeforeChange(d *registry.Domain, s planner.Step) []registry.Notice {
	relations, dropped := endingRelations(s.Change.Losses), droppedObjects(s)
	narrowed := tablesLosingColumns(s)
	if len(relations)+len(dropped)+len(narrowed) == 0 {
		return nil
	}
	summary := changeSummary(s.Statements, relations)
	if len(relations) == 0 && len(narrowed) > 0 {
		summary = "a change of " + object(ident.KindTable, narrowed[0])
	}
	for _, table := range narrowed {
		if !slices.Contains(relations, table) {
			relations = append(relations, table)
		}
	}

	// A view that is dropped and created again, as by nervix apply, may lose nothing. Restoring it still needs its state.
	for _, key := range dropped {
		isView := key.Kind == ident.KindView && !ast.BelongsToSession(string(key.Name))
		if isView && !slices.Contains(relations, key.Name) && planner.DropLosesState(d, s.Before.Catalog, key.In(d.Name)) {
			relations = append(relations, key.Name)
		}
	}
	return ld.takePoint(restorepoint.Request{
		Domain: d.Name, Kind: registry.PointBeforeLoss, User: s.Before.User,
		Reason:    "before " + summary,
		Relations: relations, Dropped: dropped,
	})
}

// tablesLosingColumns returns the former names of the writable tables from which a step drops a column.
func tablesLosingColumns(s planner.Step) (tables []ident.Name) {
	for _, put := range s.Change.Puts {
		before, after := ast.AsWritableTable(s.Former(put.Ref)), ast.AsWritableTable(put.Definition)
		if before == nil || !after.HasHistory() || ast.BelongsToSession(string(before.DefName())) {
			continue
		}
		kept := after.History().Numbers()
		isDropped := func(number int) bool { return !slices.Contains(kept, number) }
		if slices.ContainsFunc(before.History().Numbers(), isDropped) {
			tables = append(tables, before.DefName())
		}
	}
	return tables
}

// endingRelations returns the tables and views in a list, or nothing if none of them has a loss.
func endingRelations(list losses.List) (relations []ident.Name) {
	hasLoss := false
	for _, item := range list {
		if ast.IsSQL(item.Object.Kind) && !ast.BelongsToSession(string(item.Object.Name)) {
			relations, hasLoss = append(relations, item.Object.Name), hasLoss || item.IsLoss()
		}
	}
	if !hasLoss {
		return nil
	}
	return relations
}

// droppedObjects returns the declared objects that a step drops, including those that it creates again.
// A table that ALTER TABLE replaces with a copy does not count.
func droppedObjects(s planner.Step) (dropped []registry.Key) {
	refs := slices.Concat(s.Change.Drops, s.Change.Cascaded)
	for i, stmt := range s.Statements {
		if replacesAltered(s.Statements[i:]) {
			altered := stmt.(*ast.Drop).Name.Name
			refs = slices.DeleteFunc(refs, func(ref ident.Ref) bool { return ref.Kind == ident.KindTable && ref.Name == altered })
		}
	}
	for i, stmt := range s.Statements {
		if drop, ok := stmt.(*ast.Drop); ok && ast.IsSQL(drop.Kind) && !replacesAltered(s.Statements[i:]) {
			for _, name := range drop.Names() {
				refs = append(refs, ident.Ref{Kind: drop.Kind, Name: name.Name})
			}
		}
	}
	for _, ref := range refs {
		if def := s.Before.Catalog.Find(ref); def != nil && !ast.IsGenerated(def) {
			dropped = append(dropped, registry.Key{Kind: ref.Kind, Name: ref.Name})
		}
	}
	slices.SortFunc(dropped, registry.CompareKeys)
	return slices.Compact(dropped)
}

// replacesAltered reports whether statements begin with the DROP and the rename by which ALTER TABLE puts
// a copy in the place of a table.
func replacesAltered(statements []ast.Statement) bool {
	if len(statements) < 2 {
		return false
	}
	drop, drops := statements[0].(*ast.Drop)
	rename, renames := statements[1].(*ast.Alter)
	return drops && renames && ast.IsAlteredCopy(rename.Name.Name) && rename.NewName().Name == drop.Name.Name
}

// changeSummary names the statements of a step, as in "DROP TABLE orders, in a transaction". It quotes no
// literal, since that may be secret.
func changeSummary(statements []ast.Statement, relations []ident.Name) string {
	// A DROP explains a point best, unless it only removes what the session has staged. One that drops a
	// relation of the point is better than another.
	isDrop := func(stmt ast.Statement) bool {
		drop, ok := stmt.(*ast.Drop)
		return ok && !ast.BelongsToSession(string(drop.Name.Name))
	}
	dropsRelation := func(stmt ast.Statement) bool {
		return isDrop(stmt) && slices.Contains(relations, stmt.(*ast.Drop).Name.Name)
	}
	main := slices.IndexFunc(statements, dropsRelation)
	if main < 0 {
		main = max(slices.IndexFunc(statements, isDrop), 0)
	}
	var text string
	switch s := statements[main].(type) {
	case *ast.Drop:
		text = "DROP " + object(s.Kind, s.Name.Name)
		if s.Kind == ident.KindSchema {
			text = strings.TrimSuffix(text, ".") // see ast.NamespaceRef
		}
		if replacesAltered(statements[main:]) {
			return "a change of " + object(s.Kind, s.Name.Name)
		}
		if len(s.More) > 0 {
			text += fmt.Sprintf(" and %d more", len(s.More))
		}
	case *ast.ResetIngestor:
		text = "RESET " + subject(s)
	case *ast.Rebind:
		text = subject(s)
	case *ast.Alter, *ast.RefreshMirror, ast.Definition:
		text = "a change of " + subject(s)
	default:
		text = "a change of definitions"
	}
	if len(statements) > 1 {
		text += ", in a transaction"
	}
	return text
}
