// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/connectors/database"
	"github.com/nervix-go/nervix/connectors/database/sinkrows"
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
func (s *sink) newAlteration(r sdk.SinkRequest) *database.Alteration {
	if !database.HasFormerTypes(s.wanted) {
		return nil
	}
	return database.NewAlteration(s.formerTypes, func(ctx context.Context) error {
		schema, err := sinkrows.SchemaOf(r)
		if err != nil {
			return err
		}
		err = s.use(ctx, func(conn *pgconn.PgConn) error {
			if err := s.checkLoop(ctx, conn); err != nil {
				return err
			}
			if err := s.alterColumns(ctx, conn); err != nil {
				return err
			}
			schema.Altered()
			return checkScales(ctx, conn, s.target.table, schema)
		})
		if err != nil {
			return sdk.Reopen(err)
		}
		return nil
	})
}

// outdatedColumn is a column that has a former type of its source, or has been widened.
type outdatedColumn struct {
	name, newType string
	// wideType holds both old and new values. It is empty if there is no such type.
	wideType string
	// widened means that the column has database.WidenedMark, which comment omits.
	widened bool
	comment string
}

// wideTypes has outdatedColumn.wideType by the SQL type of the values.
var wideTypes = map[string]string{
	"VARCHAR": "text", "SMALLINT": "bigint", "INTEGER": "bigint", "BIGINT": "bigint",
	"VARCHAR[]": "text[]", "SMALLINT[]": "bigint[]", "INTEGER[]": "bigint[]", "BIGINT[]": "bigint[]",
}

// outdatedColumns compares the columns with their source, and updates their warnings.
func (s *sink) outdatedColumns(ctx context.Context, conn *pgconn.PgConn) (outdated []outdatedColumn, _ error) {
	const query = `SELECT pg_catalog.format_type(atttypid, atttypmod), pg_catalog.col_description(attrelid, attnum)
FROM pg_catalog.pg_attribute WHERE attrelid = pg_catalog.to_regclass($1) AND attname = $2`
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
		comment, marked := strings.CutPrefix(string(result.Rows[0][1]), database.WidenedMark)
		column := outdatedColumn{name: name, newType: next, wideType: wideTypes[c.Type], comment: comment}
		column.widened = marked && stored == column.wideType
		hasFormerType := stored != next && (column.widened || slices.Contains(c.FormerTypes, stored))
		s.formerTypes.Observe(name, hasFormerType)
		if hasFormerType {
			outdated = append(outdated, column)
		}
	}
	return outdated, nil
}

// alterColumns updates each column that has a former type of its source. A refusal is only a
// warning, because most changes may still fit.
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
		err = s.alterColumn(ctx, conn, c)
		refusal, isServerError := errors.AsType[*pgconn.PgError](err)
		switch {
		case errors.Is(err, errCannotRebuild):
			s.formerTypes.Refuse(c.name, err.Error())
		case isServerError && !hasCode(refusal, serverClasses):
			s.formerTypes.Refuse(c.name, cause(err))
		case err != nil:
			return err
		}
	}
	return nil
}

// alterColumn sets the new type of a column. If some rows do not fit that, it widens the column
// instead: the changes that replace those rows may not fit the old type.
func (s *sink) alterColumn(ctx context.Context, conn *pgconn.PgConn, c outdatedColumn) error {
	if c.widened {
		fits, err := s.rowsFit(ctx, conn, c)
		if !fits {
			s.formerTypes.Widened(c.name)
			return err
		}
	}
	err := s.setColumnType(ctx, conn, c.name, c.newType, c.comment)
	if err == nil {
		s.formerTypes.Observe(c.name, false)
	}
	if !rowError(err) || c.widened || c.wideType == "" {
		return err
	}
	err = s.setColumnType(ctx, conn, c.name, c.wideType, database.WidenedMark+c.comment)
	if err == nil {
		s.formerTypes.Widened(c.name)
	}
	return err
}

// rowsFit reports whether the new type of a column keeps the text of every value. Unlike an ALTER
// that fails, the scan blocks no reader.
func (s *sink) rowsFit(ctx context.Context, conn *pgconn.PgConn, c outdatedColumn) (bool, error) {
	sql := disableLocalTimeouts + fmt.Sprintf("; SELECT 1 FROM %s WHERE concat(%s::%s) <> concat(%[2]s) LIMIT 1",
		s.target.table, quote(c.name), c.newType)
	results, err := conn.Exec(ctx, sql).ReadAll()
	if rowError(err) {
		return false, nil
	}
	return err == nil && len(results[1].Rows) == 0, err
}

// setColumnType changes the type and the comment of a column in one transaction.
//
// It prefers an assignment cast, which refuses to truncate. Without one, it converts the values'
// text. If the source has converted a value differently, a change of that row follows.
func (s *sink) setColumnType(ctx context.Context, conn *pgconn.PgConn, name, newType, comment string) error {
	const noAssignmentCast = "42804"
	change := typeChange{conn: conn, table: s.target.table, column: name, newType: newType, value: quote(name), comment: comment}
	err := change.apply(ctx)
	if sqlState(err) == noAssignmentCast {
		change.value += "::text::" + newType
		return change.apply(ctx)
	}
	return err
}
