// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/query/activity"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
)

// The status relations show what runs, instead of what is defined.
const (
	nervixSchema     = "nervix"
	activityRelation = "pg_stat_activity"
)

func (r *systemRelation) showsStatus() bool {
	return r.schema == nervixSchema || r.name == activityRelation
}

func activityRows(c *catalog, emit func(columns)) {
	sessions, err := c.x.session.Activity(c.x.ctx)
	abortOn(err)
	for _, s := range sessions {
		waitType, waitEvent := waitOf(s)
		emit(columns{
			"pid": int64(s.ProcessID), "node": s.Node.String(), "backend_type": "client backend",
			"datid": nullIfZero(c.oidOf(databaseObject, "", s.Database)), "datname": nullIfZero(s.Database),
			"usesysid": nullIfZero(c.oidOf(roleObject, "", string(s.User))), "usename": nullIfZero(string(s.User)),
			"application_name": s.Application, "state": nullIfZero(string(s.State)), "query": s.Query,
			"wait_event_type": nullIfZero(waitType), "wait_event": nullIfZero(waitEvent),
			"memory_bytes":  valueIf(s.User != "", s.MemoryBytes), // the sessions of other users are hidden
			"client_addr":   valueIf(s.Client.IsValid(), s.Client.Addr().Unmap().String()),
			"client_port":   valueIf(s.Client.IsValid(), int64(s.Client.Port())),
			"backend_start": timeOrNull(s.SessionStartNS), "xact_start": timeOrNull(s.TransactionStartNS),
			"query_start": timeOrNull(s.QueryStartNS), "state_change": timeOrNull(s.StateChangeNS),
		})
	}
}

// waitOf returns wait_event_type and wait_event, which are empty unless the session waits.
func waitOf(s activity.Status) (kind, event string) {
	switch {
	case s.WaitsForMemory:
		return "Memory", "Reservation"
	case s.WaitsForLock != "":
		return "Lock", s.WaitsForLock
	case s.WaitsFor != "":
		return "View", s.WaitsFor
	}
	return "", ""
}

func relationStatusRows(c *catalog, emit func(columns)) {
	for _, s := range c.list(describe.ListRelations) {
		emit(columns{
			"name": string(s.Name), "kind": strings.ToLower(s.Kind.String()), "status": s.Status,
			"detail": nullIfZero(s.Detail), "lag_seconds": secondsOrNull(s.Lag), "rows": countOrNull(s.Rows),
			"state_bytes": countOrNull(s.StateBytes), "cpu_seconds": secondsOrNull(s.CPUTime),
			"incomplete": s.Incomplete,
		})
	}
}

func sourceStatusRows(c *catalog, emit func(columns)) {
	for _, s := range c.list(describe.ListSources) {
		emit(columns{
			"name": string(s.Name), "status": s.Status, "detail": nullIfZero(s.Detail), "records": countOrNull(s.Rows),
			"backlog": countOrNull(s.Backlog), "last_record_at": timeOrNull(s.LastRecordNS),
		})
	}
}

func sinkStatusRows(c *catalog, emit func(columns)) {
	for _, s := range c.list(describe.ListSinks) {
		emit(columns{
			"name": string(s.Name), "status": s.Status, "detail": nullIfZero(s.Detail),
			"lag_seconds": secondsOrNull(s.Lag), "pending": countOrNull(s.Backlog), "incomplete": s.Incomplete,
		})
	}
}

// RestorePoint is a row of nervix.restore_points or nervix.dropped_restore_points.
type RestorePoint struct {
	restorepoint.Listed
	// Bytes is nil if no holder has responded.
	Bytes *uint64
}

func restorePointRows(dropped bool) func(*catalog, func(columns)) {
	return func(c *catalog, emit func(columns)) {
		points, err := c.x.session.RestorePoints(c.x.ctx, dropped)
		abortOn(err)
		for _, p := range points {
			row := columns{
				"name": p.Name, "created_at": timeOrNull(p.CreatedAt.NS()), "created_by": nullIfZero(string(p.CreatedBy)),
				"reason": p.Reason, "relations": strings.Join(p.RelationNames(), ", "), "bytes": countOrNull(p.Bytes),
				"expires_at": timeOrNull(p.ExpiresAt.NS()),
			}
			if dropped {
				row["database"], row["dropped_at"] = string(p.Domain), timeOrNull(p.DroppedAt.NS())
			}
			emit(row)
		}
	}
}

func (c *catalog) list(listing describe.Listing) []describe.Summary {
	list, err := c.x.session.List(c.x.ctx, listing)
	abortOn(err)
	return list
}

func nullIfZero[T int64 | string](v T) value {
	var zero T
	return valueIf(v != zero, v)
}

// timeOrNull converts nanoseconds since 1970, of which 0 stands for NULL.
func timeOrNull(ns int64) value {
	return valueIf(ns != 0, time.Unix(0, ns).UTC().Truncate(time.Microsecond))
}

func secondsOrNull(d *time.Duration) value {
	if d == nil {
		return nil
	}
	return d.Seconds()
}

func countOrNull(n *uint64) value {
	if n == nil {
		return nil
	}
	return int64(*n)
}
