// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/query/activity"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/registry"
)

// The namespaces of temporary and staged objects name their session with a tag: its process ID and its
// start. A session drops its own objects. CleanUp drops those of sessions that could not.

const (
	// CleanUpInterval is how often a node should call CleanUp.
	CleanUpInterval = 5 * time.Second
	cleanUpTimeout  = 30 * time.Second
)

func ownerTagOf(status activity.Status) string {
	return fmt.Sprint(status.ProcessID, "_", strconv.FormatInt(status.SessionStartNS, 36))
}

// sessionObjects returns the tables and views of a domain, which may be nil, that belong to sessions.
func sessionObjects(d *registry.Domain) (keys []registry.Key) {
	if d == nil {
		return nil
	}
	for key := range d.Definitions.All() {
		if ast.IsSQL(key.Kind) && ast.SessionOf(key.Name) != "" {
			keys = append(keys, key)
		}
	}
	return keys
}

// untilShutdown returns the context for changes that must finish even if their client is gone. They may
// wait behind others, so it ends only cleanUpTimeout after the node has begun to stop.
func (v *Service) untilShutdown() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	stop := context.AfterFunc(v.config.Running, func() {
		defer close(done)
		_ = osclock.Wait(ctx, cleanUpTimeout) // it fails if the changes finish first
		cancel()
	})
	return ctx, func() {
		cancel()
		if !stop() {
			<-done
		}
	}
}

// dropOwned drops the session's objects whose names have a prefix. Its transaction must have ended.
func (s *session) dropOwned(prefix string) {
	if !s.ownsObjects {
		return
	}
	owned := slices.DeleteFunc(sessionObjects(s.config.Control.State().Domains[s.domain]), func(key registry.Key) bool {
		return !strings.HasPrefix(string(key.Name), prefix) || ast.SessionOf(key.Name) != s.ownerTag
	})
	ctx, cancel := osclock.WithTimeout(context.Background(), revertTimeout)
	defer cancel()
	if slices.ContainsFunc(owned, func(key registry.Key) bool { return isRetained(key.Name) }) {
		// Only this node knows whether their DROP was committed, so they cannot be left to CleanUp.
		ctx, cancel = s.untilShutdown()
		defer cancel()
	}
	if err := s.newInternalSession(s.options.User, s.domain).dropLeftovers(ctx, owned); err != nil {
		for _, key := range owned {
			if ddl.IsStaged(key.Name) && !isRetained(key.Name) {
				s.abandoned.Store(key.Name, true)
			}
		}
	}
	if own := provisionalObjects(s.config.Control.State().Domains[s.domain])[s.ownerTag]; own != nil {
		internal := s.newInternalSession(s.options.User, s.domain)
		_ = internal.dropProvisional(ctx, map[string][]ident.Ref{s.ownerTag: own}) // CleanUp tries again
	}
}

// CleanUp completes the commits of failed sessions, and drops their temporary and staged objects.
// Several nodes may do so at once.
func (v *Service) CleanUp(ctx context.Context) {
	ctx, cancel := osclock.WithTimeout(ctx, cleanUpTimeout)
	defer cancel()
	for _, d := range v.config.Control.State().Domains {
		if err := v.cleanUpDomain(ctx, d); err != nil && ctx.Err() == nil {
			v.config.Logger.Warn("cannot yet finish the commit or remove the tables of an ended session",
				"domain", d.Name, "error", err)
		}
	}
}

func (v *Service) cleanUpDomain(ctx context.Context, d *registry.Domain) error {
	// The objects are listed first, so that each of their sessions has either ended or is listed too.
	objects, provisional := sessionObjects(d), provisionalObjects(d)
	if len(objects)+len(provisional) == 0 || d.Status != registry.Running {
		return nil
	}
	sessions, err := v.config.Activity.List(ctx)
	if err != nil {
		return err
	}
	for _, status := range sessions {
		tag := ownerTagOf(status)
		delete(provisional, tag)
		objects = slices.DeleteFunc(objects, func(key registry.Key) bool {
			_, abandoned := v.abandoned.Load(key.Name)
			return !abandoned && ast.SessionOf(key.Name) == tag
		})
	}
	state := v.config.Control.State()
	for _, user := range slices.Sorted(maps.Keys(state.Users)) {
		if state.May(user, ident.RightAdmin, "") { // the owner may have lost its privileges
			if err := v.newInternalSession(user, d.Name).dropLeftovers(ctx, objects); err != nil {
				return err
			}
			return v.newInternalSession(user, d.Name).dropProvisional(ctx, provisional)
		}
	}
	return nil
}

// dropLeftovers drops objects that no session uses, unless a commit is still to give them their names.
func (s *session) dropLeftovers(ctx context.Context, objects []registry.Key) error {
	if len(objects) == 0 {
		return nil
	}
	// A session that only seems to have failed could still add a marker and commit its writes. So a
	// transaction without a marker is reverted last, after the drops have made it invalid.
	state, err := s.settleTransactions(ctx, objects, false)
	if err != nil {
		return err
	}
	isPending := func(key registry.Key) bool { return s.replacementPending(state, key.Name) }
	objects = slices.DeleteFunc(slices.Clone(objects), isPending)
	for _, key := range objects {
		if !isMarker(key) {
			continue
		}
		if err := s.rescueStaged(ctx, key.Name, objects); err != nil {
			return err
		}
	}
	byOwner := map[string][]registry.Key{}
	for _, key := range objects {
		tag := ast.SessionOf(key.Name)
		byOwner[tag] = append(byOwner[tag], key)
	}
	for _, tag := range slices.Sorted(maps.Keys(byOwner)) {
		s.ownerTag = tag // this internal session acts for the owner
		if err := s.removeObjects(ctx, byOwner[tag]); err != nil {
			return err
		}
	}
	_, err = s.settleTransactions(ctx, objects, true)
	return err
}

// removeObjects drops leftovers of one session. If they include a temporary object, all of those go in one
// change. A table that an unfinished transaction has dropped gets a visible name instead.
func (s *session) removeObjects(ctx context.Context, objects []registry.Key) error {
	temporary := ast.TemporaryPrefix + s.ownerTag
	var statements []string
	var others []ident.Ref
	hasTemporary := false
	for _, key := range objects {
		_, released := s.abandoned.Load(key.Name)
		switch {
		case strings.HasPrefix(string(key.Name), temporary+"."):
			hasTemporary = true
		case isRetained(key.Name) && !released:
			recovered := recoveredName(key.Name)
			statements = append(statements, "ALTER TABLE IF EXISTS "+ddl.Quote(key.Name)+" RENAME TO "+ddl.Quote(recovered))
			s.config.Logger.Warn("an unfinished transaction has dropped a table; it is kept under another name",
				"domain", s.domain, "table", recovered)
		default:
			others = append(others, key.In(s.domain))
		}
	}
	statements = append(statements, dropCascading(others)...)
	if hasTemporary {
		statements = append(statements, "DROP SCHEMA IF EXISTS "+ddl.Quote(ident.Name(temporary))+" CASCADE")
	}
	for _, text := range statements {
		if _, err := s.send(ctx, text); err != nil {
			return err
		}
	}
	for _, key := range objects {
		s.abandoned.Delete(key.Name)
	}
	return nil
}

// dropCascading returns as few statements as possible that drop some tables and views, and all that
// depends on them.
func dropCascading(relations []ident.Ref) (statements []string) {
	for _, kind := range []ident.Kind{ident.KindView, ident.KindTable} {
		var names []string
		for _, ref := range relations {
			if ref.Kind == kind {
				names = append(names, ddl.Quote(ref.Name))
			}
		}
		for some := range slices.Chunk(names, parse.MaxSQLOperands) {
			statements = append(statements, "DROP "+kind.String()+" IF EXISTS "+strings.Join(some, ", ")+" CASCADE")
		}
	}
	return statements
}

// settleTransactions returns a state in which the transactions that name one of the objects have ended.
// Open ones without a marker count only if revertUnmarked is set.
func (s *session) settleTransactions(
	ctx context.Context, objects []registry.Key, revertUnmarked bool,
) (*registry.State, error) {
	namesObject := func(stmt ast.Statement) bool {
		var name ast.Ident
		switch stmt := stmt.(type) {
		case *ast.Alter:
			name = stmt.Name
		case *ast.Drop:
			name = stmt.Name
		}
		return slices.Contains(objects, registry.Key{Kind: ident.KindTable, Name: name.Name})
	}
	delay := osclock.Backoff{Min: 5 * time.Millisecond, Max: 200 * time.Millisecond}
	for {
		state, err := s.config.Control.ConfirmedState(ctx)
		if err != nil {
			return nil, err
		}
		var unfinished *registry.Transaction
		for _, t := range state.Transactions() {
			counts := t.State == registry.TransactionCommitting || revertUnmarked && t.State == registry.TransactionOpen
			if t.Domain == s.domain && counts && slices.ContainsFunc(parseQueued(queuedTexts(t)), namesObject) {
				unfinished = t
			}
		}
		prepared, marker := control.Prepared(state, s.domain)
		if slices.Contains(objects, registry.Key{Kind: ident.KindTable, Name: marker}) {
			unfinished = prepared
		}
		if unfinished == nil {
			return state, nil
		}
		if unfinished.State == registry.TransactionOpen {
			err = s.settle(ctx, unfinished)
		}
		if err := cmp.Or(err, osclock.Wait(ctx, delay.Next())); err != nil {
			return nil, err
		}
	}
}
