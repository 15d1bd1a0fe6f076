// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"math"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/activity"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/query/pgcatalog"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// systemAccess implements exec.System for one statement.
//
// It has a copy of what it needs from the session, because a native client can read a result while
// its session runs another statement.
type systemAccess struct {
	// live is the session of a catalogQuery, which runs within one call. It replaces the other fields.
	live *session

	service   *Service
	user      ident.Name
	serial    uint64
	processID uint32
	postgres  bool
	domain    ident.Domain
	settings  *settings
	ownerTag  string
	// queued is empty unless the session uses a draft.
	queued []string
	// described is set once the compiler has called Session.
	described bool
}

func (s *session) systemAccess() systemAccess {
	a := systemAccess{
		service: s.Service, user: s.options.User, serial: s.serial, processID: s.options.ProcessID,
		postgres: s.options.Postgres, domain: s.domain, settings: s.settings, ownerTag: s.ownerTag,
	}
	if len(s.txn.queued) > 0 && s.usesDraft() {
		a.queued = s.txn.queued
	}
	return a
}

// detached returns a session of the same client, which has only the definitions of its transaction.
func (a *systemAccess) detached() *session {
	options := query.SessionOptions{User: a.user, ProcessID: a.processID, Postgres: a.postgres}
	return &session{
		Service: a.service, options: options, serial: a.serial, domain: a.domain, settings: a.settings,
		ownerTag: a.ownerTag, txn: transaction{queued: a.queued, explicit: a.queued != nil},
	}
}

// Session implements exec.System.
func (a *systemAccess) Session() sqlapi.Session {
	s := a.detached()
	a.described = true
	return sqlapi.Session{
		User: string(a.user), Role: string(s.role()), Database: s.database(), SearchPath: s.searchPath(), ProcessID: a.processID,
		Setting: catalogSettings{s}.Get,
	}
}

// IsPaced implements exec.System.
func (a *systemAccess) IsPaced() bool { return a.client().isPaced() }

func (a *systemAccess) client() *session {
	if a.live != nil {
		return a.live
	}
	return a.detached()
}

func (s *session) isPaced() bool {
	d := s.config.Control.State().Domains[s.domain]
	return d != nil && d.Pace == registry.Paced
}

// Relation implements exec.System.
func (a *systemAccess) Relation(name ident.Name) *sqlapi.Relation {
	return pgcatalog.Describe(string(name))
}

// Function implements exec.System.
func (a *systemAccess) Function(name string) []*sqlapi.CatalogFunction {
	return pgcatalog.FindFunction(name)
}

// Open implements exec.System.
func (a *systemAccess) Open(ctx context.Context) exec.Catalog {
	client := a.client().catalogSession()
	client.AllowsEffects = a.live != nil
	return pgcatalog.NewReader(ctx, client)
}

// Signal implements exec.System.
func (a *systemAccess) Signal(ctx context.Context, signal sqlapi.Signal, processID int64) (bool, error) {
	s := a.detached()
	if err := s.authorize(ctx, ident.RightLogin); err != nil {
		return false, err
	}
	if processID <= 0 || processID > math.MaxInt32 {
		return false, nil
	}
	return s.config.Activity.Send(ctx, activity.Signal{
		ProcessID: uint32(processID), Terminate: signal == sqlapi.TerminateBackend,
		Sender: a.user, Administrator: s.holds(s.config.Control.State(), ident.RightAdmin, ""),
	})
}

// isUserRelation reports whether an operand of FROM cannot be a system relation.
func isUserRelation(item *ast.FromItem) bool {
	return pgcatalog.Describe(strings.ToLower(item.Name.Text)) == nil
}
