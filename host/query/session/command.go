// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"

	"github.com/nervix-go/nervix/host/query"
)

// recovers reports whether a failed transaction accepts the command.
func (c *command) recovers() bool {
	return c.verb == verbCommit || c.verb == verbRollback || c.verb == verbRollbackTo
}

func (s *session) prepareCommand(
	ctx context.Context, c *command, text string, declared []query.Column,
) (*statement, error) {
	st := &statement{recovers: c.recovers()}
	switch {
	case c.verb == verbDeclare:
		return s.prepareDeclare(ctx, c, blankBefore(text, c.source), declared)
	case c.verb == verbExecute:
		return s.prepareExecute(ctx, c)
	case c.verb == verbPrepare:
		st.run = func(ctx context.Context, _ query.Call) (query.Result, error) {
			return query.Result{Command: c.tag}, s.executePrepare(ctx, c, blankBefore(text, c.source))
		}
		return st, nil
	case c.verb == verbFetch:
		source, err := s.findCursor(c.name)
		if err != nil {
			return nil, err
		}
		st.columns = source.columns
	case c.verb == verbShow && c.name == "":
		st.columns = textColumns("name", "setting", "description")
	case c.verb == verbShow && settingTable[c.name] != nil:
		st.columns = textColumns(settingTable[c.name].name)
	case c.verb == verbShow:
		st.columns = textColumns(c.name)
	}
	st.run = func(ctx context.Context, _ query.Call) (query.Result, error) {
		return s.executeCommand(ctx, c, st.columns)
	}
	return st, nil
}

// executeCommand executes a command whose result was described with the given columns.
func (s *session) executeCommand(ctx context.Context, c *command, columns []query.Column) (result query.Result, err error) {
	result.Command = c.tag
	switch c.verb {
	case verbBegin:
		err = s.begin(c.assignments)
	case verbCommit, verbRollback:
		result.Command, err = s.end(ctx, c)
	case verbSavepoint:
		err = s.addSavepoint(ctx, c.name)
	case verbRelease:
		err = s.txn.releaseSavepoint(c.name)
	case verbRollbackTo:
		result.RestoredSavepoint, err = s.rollbackTo(ctx, c.name)
	case verbSet:
		err = s.assign(c.assignments...)
	case verbResetAll:
		s.resetSettings("role") // as in PostgreSQL
	case verbShow:
		result.Rows, err = s.show(c.name)
	case verbDiscardAll:
		if s.txn.explicit {
			return result, errInTransaction(c.tag)
		}
		s.resetSettings()
		s.closeCursors(0)
		s.locks.UnlockAll()
		s.deallocateAll()
		s.drawn, s.lastDrawn = nil, nil
		result.DeallocateAll = true
		err = s.discardTemporary(ctx)
	case verbDiscardSequences:
		s.drawn, s.lastDrawn = nil, nil
	case verbDiscardTemporary:
		err = s.discardTemporary(ctx)
	case verbDeallocate:
		if s.named[c.name] != nil {
			s.deallocate(c.name)
			break
		}
		if c.name == "" {
			s.deallocateAll()
		}
		result.Deallocate, result.DeallocateAll = c.name, c.name == ""
	case verbFetch:
		result.Rows, err = s.fetch(c, columns)
	case verbMove:
		if s.options.Postgres && s.cursors[c.name] == nil {
			result.MovePortal, result.Affected = c.name, c.count
			break
		}
		result.Affected, err = s.move(ctx, c)
	case verbClose:
		err = s.executeClose(c.name)
	case verbLock:
		err = s.checkTablesExist(ctx, c.list)
	case verbIgnore, verbDeclare, verbPrepare, verbExecute:
	}
	return result, err
}

// resetSettings restores the values of the login, except for the named settings.
func (s *session) resetSettings(except ...string) {
	session, local := map[string]string{}, s.settings.modes()
	for _, name := range except {
		if value, ok := s.settings.session[name]; ok {
			session[name] = value
		}
		if value, ok := s.settings.local[name]; ok {
			local[name] = value
		}
	}
	s.useSettings(newSettings(s.settings.login, session, local))
}

// show returns a setting, or all of them if name is empty.
func (s *session) show(name string) (query.Rows, error) {
	current := catalogSettings{s}
	if name != "" {
		value, err := current.Get(name)
		return textRows([]string{value}), err
	}
	names := current.Names()
	values := make([]string, len(names))
	for i, name := range names {
		values[i], _ = current.Get(name)
	}
	return textRows(names, values, make([]string, len(names))), nil
}
