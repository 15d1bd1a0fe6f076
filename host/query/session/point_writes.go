// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/write"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
)

// pointWait is how long a commit waits for its restore point.
const pointWait = 10 * time.Second

var _ write.RowKeeper = waitingLog{}

// KeepRows implements write.RowKeeper.
func (l waitingLog) KeepRows(
	ctx context.Context, d *registry.Domain, tables []write.Overwrite,
) (taken bool, settle func(conflict bool)) {
	point, notices := l.takePoint(ctx, d, tables)
	return point != nil, func(conflict bool) {
		switch {
		case !conflict:
			for _, n := range notices {
				l.notice(n.Code, n.Text)
			}
		case point != nil:
			l.config.Points.Withdraw(ctx, d.Name, point)
		}
	}
}

// takePoint takes one point of all tables that need one. The notices name it, or say why a table has none.
func (l waitingLog) takePoint(
	ctx context.Context, d *registry.Domain, tables []write.Overwrite,
) (_ *registry.RestorePoint, notices []registry.Notice) {
	newest := l.config.Control.State().Domains[d.Name]
	if l.config.Points == nil || newest == nil || newest.Points.Retention() == 0 {
		return nil, nil
	}
	wait := pointWait
	if limit := l.settings.timeout; limit != 0 { // the point must not use it up
		wait = min(wait, limit/4)
	}
	ctx, cancel := osclock.WithTimeout(ctx, wait)
	defer cancel()

	request := restorepoint.Request{Domain: d.Name, Kind: registry.PointBeforeWrite, User: l.options.User}
	var reasons []string
	for _, o := range tables {
		// A table that cannot be counted may need the point.
		rows, err := l.countRows(ctx, d, o.Table, o.Cause.RowsToCount(o.Rows))
		if err == nil && !o.Cause.Needed(o.Rows, rows) {
			continue
		}
		if last := o.Cause.Throttled(newest.Points, o.Table, osclock.UTC()); last != nil {
			text := "no restore point was taken of TABLE " + string(o.Table) +
				", because it is overwritten too often; its last is '" + last.Name + "'"
			notices = append(notices, registry.Notice{Code: fault.PointNotTaken, Text: text})
			continue
		}
		request.Relations, reasons = append(request.Relations, o.Table), append(reasons, describeOverwrite(o))
	}
	if len(reasons) == 0 {
		return nil, notices
	}
	const maxReasons = 3
	request.Reason = "before " + strings.Join(reasons[:min(len(reasons), maxReasons)], ", ")
	if len(reasons) > maxReasons {
		request.Reason += " and more"
	}
	point, err := l.config.Points.Take(ctx, request)
	return point, append(notices, restorepoint.Notices(point, err)...)
}

// warnOfExpiry sends a notice if the statement is a RESTORE TABLE whose rows may expire at once.
func (p *planned) warnOfExpiry() {
	restore, ok := p.written.(*ast.RestoreTable)
	if !ok {
		return
	}
	table := p.revision.graph.Catalog().Relation(p.write.Target())
	if text := restorepoint.ExpiryWarning(table, restore.Table.Name, restore.Point.Value); text != "" {
		p.session.notice("", "warning: "+text)
	}
}

func describeOverwrite(o write.Overwrite) string {
	switch o.Cause {
	case restorepoint.Truncate:
		return "TRUNCATE " + string(o.Table)
	case restorepoint.Restore:
		return "RESTORE TABLE " + string(o.Table)
	default:
		return "updating or deleting most rows of " + string(o.Table)
	}
}

// countRows returns the number of rows that a table has now, but stops counting once it has found enough.
// So its cost depends on the size of the commit, and not on that of the table.
func (v *Service) countRows(ctx context.Context, d *registry.Domain, table ident.Name, enough int64) (count int64, _ error) {
	if enough == 0 {
		return 0, nil
	}
	snapshot, err := v.config.Store.Snapshot(ctx, d, []ident.Name{table}, query.ReadOptions{})
	if err != nil {
		return 0, err
	}
	defer snapshot.Release()
	rows, err := snapshot.Scan(ctx, query.Scan{Relation: table})
	if err != nil {
		return 0, err
	}
	defer rows.Close()
	for count < enough {
		batch, err := rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return 0, err
		}
		count += batch.NumRows()
	}
	return count, nil
}
