// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"cmp"
	"context"
	"errors"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// oldCopy is a target that had only the mirror's rows when its descriptor.Replacement began. It is
// not stored, so the old copy is kept if the leader changes before the swap.
type oldCopy struct {
	replacementID string
	// table is the definition under which it was written.
	table *table
	rows  digest
}

func (t *table) replacement() descriptor.Replacement { return t.def.Inferred.History.Replacement }

// InspectOldCopy remembers whether the target of a table may be dropped after a replacement, which is
// about to begin. After an error it may not.
func (v *Inspection) InspectOldCopy(ctx context.Context, ref ident.Ref, next descriptor.Replacement) {
	_ = v.inspect(ctx, ref, func(ctx context.Context, t *table) error {
		old := &t.state.oldCopy
		if t.replacement().Filling() { // the same copy is still in use
			if old.replacementID == t.replacement().ID {
				old.replacementID = next.ID
			}
			return nil
		}
		*old = oldCopy{}
		if owns, err := t.ownsTarget(ctx); !owns {
			return err
		}
		rows, err := t.sumTarget(ctx)
		if err == nil {
			*old = oldCopy{next.ID, t, rows}
		}
		return err
	})
}

func (t *table) sumTarget(ctx context.Context) (rows digest, _ error) {
	_, err := t.readAll(ctx, sideTarget, func(_ side, entries []byte) error {
		return eachEntry(entries, func(_ []byte, checksum uint64) error {
			rows.add(checksum)
			return nil
		})
	})
	return rows, err
}

// ownedColumns returns descriptor.Replacement.OwnedColumns, which is empty if the rows have changed.
func (c oldCopy) ownedColumns(ctx context.Context) (names []string) {
	if rows, err := c.table.sumTarget(ctx); err != nil || rows != c.rows {
		return nil
	}
	for _, column := range c.table.scan.Columns {
		names = append(names, column.Name)
	}
	return names
}

// FillingTables returns the tables of a mirror that are filling a new copy, and its creator.
func (v *Verifier) FillingTables(mirror ident.Ref) (tables []ident.Ref, creator ident.Name, _ error) {
	_, graph, err := v.runningDomain(mirror.Domain)
	if err != nil {
		return nil, "", err
	}
	definitions := graph.Catalog()
	for _, def := range mirrors.Tables(definitions, mirror.Name) {
		if def.Inferred.History.Replacement.Filling() {
			tables = append(tables, definitions.Ref(def))
			creator = definitions.Find(mirror).Head().Mirror.Creator
		}
	}
	return tables, creator, nil
}

// AwaitNewCopy waits until the new copy of a table has the rows of its source, and returns its
// replacement as filled. Any repair is a change by user.
//
// The target may never accept some row or value, which must not keep all other rows stale. It allows
// the swap, but the emitter stays marked and the old copy is kept. AwaitNewCopy fails while half of the
// rows are missing, because the old copy then serves its readers better.
func (v *Verifier) AwaitNewCopy(ctx context.Context, ref ident.Ref, user ident.Name) (descriptor.Replacement, error) {
	before, err := v.resolve(ref)
	if err != nil {
		return descriptor.Replacement{}, err
	}
	r := before.replacement()
	result, err := v.Verify(ctx, ref, Options{Repair: true, User: user, newCopy: true})
	if err != nil || !result.usable {
		return r, cmp.Or(err, errors.New(result.Reason))
	}
	err = v.withTable(ctx, ref, false, func(t *table) error {
		if old := t.state.oldCopy; old.replacementID == r.ID && result.Reason == "" {
			r.OwnedColumns = old.ownedColumns(ctx)
		}
		return t.await(ctx, func() (bool, error) { // a missing table equals an empty source
			page, err := t.readPage(ctx, sideTarget, nil, 0)
			if err == nil && page.Incarnation == "" {
				err = errors.New("its new copy has not been created; see DESCRIBE MIRROR")
			}
			return err == nil, err
		})
	})
	r.Filled = true
	return r, err
}

// errNotSwapped is also the cause of the mark of an emitter until its swap.
const errNotSwapped = suspendedError("its new copy has not replaced the old one yet; see DESCRIBE MIRROR")

// checkSwapped returns errNotSwapped unless the latest replacement, if any, has taken the name of the
// target. It updates the mark of the emitter accordingly.
func (t *table) checkSwapped(ctx context.Context) error {
	r, sink := t.replacement(), t.emitter.Sink
	waits := r.Filling()
	if r.Filled && t.state.swappedID != r.ID {
		ctx, cancel := osclock.WithTimeout(ctx, pageTimeout)
		defer cancel()
		options := mirrors.WithTableName(sink.Options, r.NewName)
		scan := descriptor.ChecksumScan{Target: true}
		page, err := t.Connectors.Checksum(ctx, t.domain.Name, sink.Kind, t.emitter.Client.Config, options, scan)
		if err != nil {
			return err
		}
		waits = page.Incarnation != ""
	}
	if waits {
		return cmp.Or[error](t.setPending(ident.KindEmitter, string(errNotSwapped)), errNotSwapped)
	}
	t.state.swappedID = r.ID
	return t.setPending(ident.KindEmitter, "")
}

// awaitSwap waits until a filled copy has taken the name of the target.
func (t *table) awaitSwap(ctx context.Context) error {
	return t.await(ctx, func() (bool, error) {
		err := t.checkSwapped(ctx)
		if err == nil || t.replacement().Filling() {
			return true, nil
		}
		return false, err
	})
}
