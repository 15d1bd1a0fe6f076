// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/database"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/sdk"
)

var _ sdk.RowChecker = (*sink)(nil)

// HasRows implements sdk.RowChecker.
func (s *sink) HasRows(ctx context.Context) (found bool, _ error) {
	err := s.use(ctx, func(c *session) error {
		rows, err := c.query(0, "SELECT 1 FROM "+s.target.name.String()+" LIMIT 1")
		found = len(rows) > 0
		return err
	})
	return found, err
}

// newAlteration returns nil unless the source has changed the type of some column.
func (s *sink) newAlteration() *database.Alteration {
	if !database.HasFormerTypes(s.target.wanted) {
		return nil
	}
	return database.NewAlteration(func(ctx context.Context) error {
		s.expires = osclock.After(0)
		if err := s.use(ctx, s.alterColumns); err != nil {
			return sdk.Reopen(err)
		}
		return nil
	})
}

// outdatedColumn is a column that has a former type of its source.
type outdatedColumn struct {
	*catalogColumn
	newType string
}

// outdatedColumns compares the inspected columns with their source, and updates their warnings.
func (s *sink) outdatedColumns(c *session) (outdated []outdatedColumn, _ error) {
	t := &s.target
	collations, err := c.readCollations()
	if err != nil {
		return nil, err
	}
	for i, wanted := range t.wanted.Columns {
		stored := t.columns[i]
		// The column was created by columnType, or from a dump of the source.
		matches := func(sourceType string) bool {
			column := wanted
			column.SourceType = sourceType
			return stored.hasType(sourceType) || stored.hasType(t.columnType(column, collations, c.mariaDB))
		}
		hasFormerType := !matches(wanted.SourceType) && slices.ContainsFunc(wanted.FormerTypes, matches)
		s.formerTypes.Observe(stored.name, hasFormerType)
		if hasFormerType {
			outdated = append(outdated, outdatedColumn{stored, t.columnType(wanted, collations, c.mariaDB)})
		}
	}
	return outdated, nil
}

// alterColumns updates each column that has a former type of its source. In strict mode, the server
// refuses to truncate a value. A refusal is only a warning, because most changes may still fit.
func (s *sink) alterColumns(c *session) error {
	if err := s.target.inspect(c); err != nil { // the first write can come long after Open
		return err
	}
	outdated, err := s.outdatedColumns(c)
	if err != nil {
		return err
	}
	for _, column := range outdated {
		err := s.target.alterColumn(c, column)
		switch code := errorCode(err); {
		case err == nil:
			s.formerTypes.Observe(column.name, false)
		case errors.Is(err, errUnknownDefinition):
			s.formerTypes.Refuse(column.name, err.Error())
		case isDenied(err):
			s.formerTypes.Refuse(column.name, "the user lacks the privilege ALTER on the table")
		case slices.Contains([]int{0, 1053, 1205, 1213, 1317}, int(code)):
			return err // no refusal: a lost connection, shutdown, lock timeout, deadlock or interruption
		default: // the message may quote a value
			s.formerTypes.Refuse(column.name, fmt.Sprint("the server reports error ", code))
		}
	}
	return nil
}

var errUnknownDefinition = errors.New("the sink does not understand its definition")

func (t *target) alterColumn(c *session, column outdatedColumn) error {
	definition, err := c.queryRow(2, "SHOW CREATE TABLE "+t.name.String())
	if err != nil {
		return err
	}
	attributes, found := column.attributesIn(definition[1])
	if !found {
		return errUnknownDefinition
	}
	return c.exec(fmt.Sprintf("ALTER TABLE %s MODIFY %s %s%s", t.name, quote(column.name), column.newType, attributes))
}

var (
	// displayWidth matches what only MariaDB shows of an integer type.
	displayWidth   = regexp.MustCompile(`^([a-z]*int)\(\d+\)`)
	charsetClauses = regexp.MustCompile(`^( CHARACTER SET \w+)?( COLLATE \w+)?`)
)

// hasType compares the column with a type that is spelled like sourceType.
func (c *catalogColumn) hasType(text string) bool {
	return displayWidth.ReplaceAllString(text, "$1") == displayWidth.ReplaceAllString(c.sourceType(), "$1")
}

// attributesIn returns what follows the column's type in the result of SHOW CREATE TABLE, such as its
// default. MODIFY drops whatever it does not repeat.
func (c *catalogColumn) attributesIn(definition string) (attributes string, found bool) {
	_, rest, found := strings.Cut(definition, "\n  "+quote(c.name)+" "+c.fullType)
	line, _, _ := strings.Cut(rest, "\n")
	return charsetClauses.ReplaceAllString(strings.TrimSuffix(line, ","), ""), found
}
