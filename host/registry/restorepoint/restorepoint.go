// SPDX-License-Identifier: Apache-2.0

// Package restorepoint defines how restore points are requested and opened, and decides which ones are
// taken and kept. It is pure. Package backup implements Service, and package registry lists the points.
package restorepoint

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/wire/backupfmt"
)

// Service takes and opens restore points from any node. It is safe for concurrent use, and checks no
// privileges.
type Service interface {
	// Take returns a point once its holders have stored it and this node lists it. The point has every
	// commit that had returned before the call. It takes no lock and pauses nothing.
	//
	// Take returns neither a point nor an error if the request needs none, for example because
	// restore_retention is 0. An error is point.not_taken with the reason, and must not fail the statement
	// that an automatic point precedes; see Notices.
	Take(ctx context.Context, r Request) (*registry.RestorePoint, error)
	// Withdraw deletes the point of a write that has not happened. If that fails, the point expires as usual.
	Withdraw(ctx context.Context, domain ident.Domain, p *registry.RestorePoint)
	// Open reads the description of a listed point, also of a dropped domain. It fails with point.unknown
	// if the point has been deleted, and with point.unavailable if a shard has no holder that is up.
	Open(ctx context.Context, domain ident.Domain, p *registry.RestorePoint) (*Opened, error)
	// Protect keeps the holders from evicting a point while it is restored. Otherwise a copy that does not fit
	// on the disk would delete its own source. The caller must call done, and tell whether the copy is complete.
	Protect(ctx context.Context, domain ident.Domain, p *registry.RestorePoint) (done func(restored bool))
	// Sizes returns the bytes that each point takes beyond the live state, by serial, summed over the
	// holders that respond.
	Sizes(ctx context.Context) map[uint64]uint64
}

// Request asks for a restore point. It is sent between nodes as JSON.
type Request struct {
	Domain ident.Domain
	Kind   registry.PointKind
	// User, Reason, Relations and Dropped are as in registry.RestorePoint. Temporary and staged tables
	// are left out. Relations is ignored if Kind.WholeDomain.
	User      ident.Name
	Reason    string
	Relations []ident.Name
	Dropped   []registry.Key

	// Fingerprint is that of a timed point.
	Fingerprint uint64 `json:",omitempty"`
	// Name and Statement are set for a named point, which only the leader can request. Statement is the
	// command of CREATE RESTORE POINT without its body. It is committed with the point.
	Name      string            `json:"-"`
	Statement *registry.Command `json:"-"`
}

// Opened is a restore point that can be read. It needs no closing and does not keep the point from being
// deleted, so a later read may still fail. Its contents are shared and must not be modified.
type Opened struct {
	Point *registry.RestorePoint
	// Domain has the definitions, layout, marks and state generations of the point's time, so it yields the
	// keys of the stored state. The owner of each shard is a holder that was up during Open: OwnerOf returns
	// the node whose store has a task.
	//
	// Unless Point.Kind.WholeDomain, it may have only the definitions that Point.Relations and Point.Dropped
	// need. Its Model may equal that of the live domain, so a cache must also compare Domain.PointSerial.
	Domain *registry.Domain
	// Graph is compiled from Domain.
	Graph *model.Graph
	// Epochs has the epoch at which each result table must be read. A table without an entry had
	// published none, because it was still loading or had never run.
	Epochs map[ident.Name]backupfmt.TableEpoch
	// Grants has the privileges that restricted users had on the domain.
	Grants map[ident.Name]ident.Right
}

// Notices returns what the reply to a statement says about the result of Take: the name of the point, a
// warning, or nothing.
func Notices(p *registry.RestorePoint, err error) []registry.Notice {
	switch {
	case err != nil:
		return []registry.Notice{{
			Kind: registry.NoticeNoRestorePoint, Code: fault.PointNotTaken, Text: "no restore point was taken: " + Cause(err),
		}}
	case p != nil:
		return []registry.Notice{{
			Kind: registry.NoticeRestorePoint, Code: fault.PointTaken, Text: "restore point '" + p.Name + "' was taken",
		}}
	}
	return nil
}
