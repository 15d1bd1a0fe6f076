// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/connectors/database"
	"github.com/nervix-go/nervix/plugins/sdk"
)

var _ sdk.RowChecker = (*sink)(nil)

// HasRows implements sdk.RowChecker. A table in which row security may hide rows counts as having some.
func (s *sink) HasRows(ctx context.Context) (found bool, _ error) {
	err := s.use(ctx, func(conn *pgconn.PgConn) error {
		result := conn.ExecParams(ctx, "SELECT 1 FROM "+s.target.table+" LIMIT 1", nil, nil, nil, nil).Read()
		found = len(result.Rows) > 0
		if found || result.Err != nil {
			return result.Err
		}
		security, err := s.target.readRowSecurity(ctx, conn)
		found = security.HidesRows
		return err
	})
	return found, err
}

// use calls f with a connection of the pool.
func (s *sink) use(ctx context.Context, f func(*pgconn.PgConn) error) error {
	err := s.pool.Reserve(ctx)
	if err == nil {
		err = s.pool.Use(ctx, s.connect, f)
	}
	if err != nil {
		return s.failure(err)
	}
	return nil
}

// newAlteration returns nil unless the source has changed the type of some column.
func (s *sink) newAlteration() *database.Alteration {
	if !database.HasFormerTypes(s.wanted) {
		return nil
	}
	return database.NewAlteration(func(ctx context.Context) error {
		if err := s.use(ctx, func(conn *pgconn.PgConn) error { return s.alterColumns(ctx, conn) }); err != nil {
			return sdk.Reopen(err)
		}
		return nil
	})
}

// outdatedColumn is a column that has a former type of its source.
type outdatedColumn struct{ name, newType string }

// outdatedColumns compares the columns with their source, and updates their warnings.
func (s *sink) outdatedColumns(ctx context.Context, conn *pgconn.PgConn) (outdated []outdatedColumn, _ error) {
	const query = `SELECT pg_catalog.format_type(atttypid, atttypmod) FROM pg_catalog.pg_attribute
WHERE attrelid = pg_catalog.to_regclass($1) AND attname = $2`
	for i, c := range s.wanted.Columns {
		if len(c.FormerTypes) == 0 {
			continue
		}
		name := s.target.values[i].Name // as the table spells it
		result := conn.ExecParams(ctx, query, asBytes([]string{s.target.table, name}), nil, nil, nil).Read()
		if result.Err != nil {
			return nil, result.Err
		}
		if len(result.Rows) == 0 {
			continue
		}
		stored, next := string(result.Rows[0][0]), c.SourceType
		if next == "" && c.Type == "VARCHAR" { // the source has a type of its own, such as an enum
			next = "text"
		}
		hasFormerType := stored != next && slices.Contains(c.FormerTypes, stored)
		s.formerTypes.Observe(name, hasFormerType)
		if hasFormerType {
			outdated = append(outdated, outdatedColumn{name, next})
		}
	}
	return outdated, nil
}

// alterColumns updates each column that has a former type of its source. Without USING, the server
// refuses to truncate a value. A refusal is only a warning, because most changes may still fit.
func (s *sink) alterColumns(ctx context.Context, conn *pgconn.PgConn) error {
	outdated, err := s.outdatedColumns(ctx, conn)
	if err != nil {
		return err
	}
	for _, c := range outdated {
		builtin, err := isBuiltinType(ctx, conn, c.newType)
		if err != nil {
			return err
		}
		if !builtin {
			s.formerTypes.Refuse(c.name, "its new type is not built into the server")
			continue
		}
		err = conn.Exec(ctx, "SET LOCAL statement_timeout = 0; ALTER TABLE "+s.target.table+" ALTER "+quote(c.name)+
			" TYPE "+c.newType).Close()
		refusal, isServerError := errors.AsType[*pgconn.PgError](err)
		switch {
		case err == nil:
			s.formerTypes.Observe(c.name, false)
		case isServerError && !hasCode(refusal, serverClasses):
			s.formerTypes.Refuse(c.name, cause(err))
		default:
			return err
		}
	}
	return nil
}
