// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"cmp"
	"context"
	"io"
	"math/rand/v2"
	"slices"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/upstream"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/host/wire/backupfmt"
)

// RestoreDomain implements restorepoint.Restorer. It takes the steps of a restore, with the point in place
// of an archive.
func (ps *Points) RestoreDomain(
	ctx context.Context, point *restorepoint.Opened, user ident.Name, as ident.Domain, id registry.Restore,
) (err error) {
	done := ps.Protect(ctx, point.Domain.Name, point.Point)
	defer func() { done(err == nil) }()

	archived, definitions := Archived(point)
	definitions.Grants = nil // a role of the same name may be another one by now
	t := &target{archived: archived, Restored: control.Restored{
		User: user, Name: as, Reference: id.Reference, Digest: id.Digest, Generation: archived.Generation,
		Paced: archived.Paced, Definitions: definitions,
		Sources: control.RestoredSources{
			WithState: archived.Generation > 0, WithPositions: true, GroupOffsets: true, Renamed: as != archived.Name,
			GroupTags: map[ident.Name][]string{},
		},
	}}
	var ingestors []registry.Key
	for key := range point.Domain.OfKind(ident.KindIngestor) {
		ingestors = append(ingestors, key)
	}
	if ingestors != nil {
		if err := ps.Export(ctx, point, ingestors, t.addGroupTags); err != nil {
			return err
		}
	}
	versions := versionsOf(definitions)
	for _, v := range versions {
		defer ps.s.cfg.Resources.Hold(v.Digest)()
		if err := ps.s.fetch(ctx, v); err != nil {
			return err
		}
	}

	r := &restorer{job: &job{Service: ps.s, user: user}}
	return r.retry(ctx, func() error {
		attempt, err := beginRPC.callLeader(ctx, ps.s, t.Restored)
		if err != nil || attempt == 0 { // an earlier attempt has finished
			return err
		}
		ps.s.cfg.Log.Info("a database is copied from a restore point", "domain", as, "point", point.Point.Name)
		if err := r.spread(ctx, t, attempt, versions); err != nil {
			return err
		}
		committed := ps.s.state()
		request := importRequest{domainAt: domainAt{as, committed.Revision}, Attempt: attempt, Generation: archived.Generation}
		err = ps.sendState(ctx, request, archived.Epochs, func(send sectionFunc) error {
			return ps.Export(ctx, point, nil, send)
		})
		if err != nil {
			return err
		}
		_, err = finishRPC.callLeader(ctx, ps.s, control.Activation{
			User: user, Name: as, Attempt: attempt, Written: committed.Revision,
		})
		return err
	})
}

// A sectionFunc takes a section of records. Its content is valid only during the call.
type sectionFunc = func(s *backupfmt.Section, content []byte) error

// sendState has the owner of shard 0 import some epochs, and the sections that produce sends.
func (ps *Points) sendState(
	ctx context.Context, request importRequest, epochs tableEpochs, produce func(sectionFunc) error,
) error {
	d, err := ps.s.owned(request.domainAt)
	if err != nil {
		return err
	}
	_, err = ps.s.sendImport(ctx, d.Shard(0).Owner(), request, epochs, func(to io.Writer) error {
		return produce(func(s *backupfmt.Section, content []byte) error {
			if err := backupfmt.WriteFrame(to, sectionFrame{Section: s}); err != nil {
				return err
			}
			_, err := to.Write(content)
			return err
		})
	})
	return err
}

// StoreReserved implements restorepoint.Restorer.
func (ps *Points) StoreReserved(
	ctx context.Context, point *restorepoint.Opened, reservation ident.Revision, imports []restorepoint.Import,
) (err error) {
	if len(imports) == 0 {
		return nil
	}
	done := ps.Protect(ctx, point.Domain.Name, point.Point)
	defer func() { done(err == nil) }()

	locations, err := ps.s.cfg.Engine.Locations(point.Domain)
	if err != nil {
		return err
	}
	c := &stateCopy{point: point, locations: locations, imports: imports, salt: origin.Salt(rand.Uint32() | 1)}
	c.newReloader = ps.s.cfg.Points.NewReloader
	request := importRequest{domainAt: domainAt{point.Domain.Name, reservation}, Attempt: reservation}
	var originals []registry.Key
	epochs := tableEpochs{}
	for _, i := range imports {
		originals = append(originals, registry.Key(i.From))
		request.Reserved = append(request.Reserved, reservedOperator{registry.Key(i.To), i.StorageName})
		if epoch, published := point.Epochs[i.From.Name]; published && i.From.Kind == ident.KindResultTable {
			epochs[i.To.Name] = epoch
		}
	}
	return ps.sendState(ctx, request, epochs, func(send sectionFunc) error {
		c.send = send
		if err := ps.Export(ctx, point, originals, c.add); err != nil {
			return err
		}
		return c.endTask()
	})
}

// pointReloader explains the errors of a stateful.Reloader to users.
type pointReloader struct {
	stateful.Reloader
	point string
}

func (r pointReloader) Keep(t keyed.Table, subkey, value []byte) (bool, error) {
	keep, err := r.Reloader.Keep(t, subkey, value)
	if err != nil {
		return false, fault.Diagnostics{{
			Stage: fault.StageApply, Code: fault.PointUnavailable, Hint: "use another restore point",
			Message: "restore point '" + r.point + "' cannot be used, because " + err.Error(),
		}}
	}
	return keep, nil
}

// A stateCopy rewrites the sections of some operators of a restore point for the operators that continue
// from them.
type stateCopy struct {
	point     *restorepoint.Opened
	locations []operator.Location
	imports   []restorepoint.Import
	salt      origin.Salt
	send      sectionFunc
	// newReloader is PointsConfig.NewReloader.
	newReloader func(*model.Node, model.Side) stateful.Reloader

	// original is the current task, and rewrite takes its records. copier is nil unless it has keyed state.
	original backupfmt.Task
	rewrite  func(key, value []byte) error
	copier   *stateful.Copier
	// section is that of the new task, and content has its records so far.
	section backupfmt.Section
	content []byte
}

// add takes the next section of the point.
func (c *stateCopy) add(s *backupfmt.Section, content []byte) error {
	if s.Task != c.original {
		if err := c.endTask(); err != nil {
			return err
		}
		c.beginTask(s)
	}
	return backupfmt.ReadRecords(s, content, c.rewrite)
}

func (c *stateCopy) beginTask(s *backupfmt.Section) {
	from := ast.Object(s.Task.Key)
	i := c.imports[slices.IndexFunc(c.imports, func(i restorepoint.Import) bool { return i.From == from })]
	c.original, c.copier = s.Task, nil
	c.section = backupfmt.Section{
		Kind: s.Kind, Domain: s.Domain, Task: backupfmt.Task{Key: backupfmt.Key(i.To), Subtask: s.Task.Subtask},
	}

	// A table with a key has the streams of its source in its own entries, so those keep their ids. No other
	// ingestor has them, because the table was dropped.
	definitions, ref := c.point.Graph.Catalog(), from.In(c.point.Domain.Name)
	inputSalt := c.salt
	if ast.AsKeyedTable(definitions.Find(definitions.Declared(ref))) != nil {
		inputSalt = 0
	}
	if s.Kind.HasPositions() {
		c.rewrite = func(key, value []byte) error {
			return c.emit(key, state.EditPosition(value, func(p *state.Position) {
				p.Sequence = state.RestoredSequence(registry.PointBase(c.point.Point.Serial))
				p.Tracking = upstream.SaltRecord(p.Tracking, inputSalt)
			}))
		}
		return
	}

	c.copier = &stateful.Copier{Salt: c.salt, InputSalt: inputSalt, Emit: c.emit}
	plan := c.point.Graph.Node(ref.Kind, ref.Name)
	if ref.Kind == ident.KindResultTable { // its emitters get all rows again
		c.copier.Unsent = plan.Routes[0].Relay
	}
	if i.Reloads != 0 {
		c.copier.Reloader = pointReloader{c.newReloader(plan, model.Side(i.Reloads)), c.point.Point.Name}
	}
	location := c.locations[slices.IndexFunc(c.locations, func(l operator.Location) bool { return l.Ref == ref })]
	c.rewrite = func(key, value []byte) error {
		if location.NotRestored != nil && location.NotRestored(key) {
			return nil
		}
		return c.copier.Add(key, value)
	}
}

func (c *stateCopy) endTask() error {
	var err error
	if c.copier != nil {
		err = c.copier.Flush()
	}
	return cmp.Or(err, c.sendSection())
}

// emit adds a record of the new task.
func (c *stateCopy) emit(key, value []byte) error {
	c.content = backupfmt.AppendRecord(c.content, key, value)
	if len(c.content) < backupfmt.SectionBytes {
		return nil
	}
	return c.sendSection()
}

func (c *stateCopy) sendSection() error {
	if len(c.content) == 0 {
		return nil
	}
	c.section.Size = uint64(len(c.content))
	err := c.send(&c.section, c.content)
	c.content = c.content[:0]
	return err
}
