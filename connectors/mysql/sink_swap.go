// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"context"
	"fmt"
	"regexp"

	"github.com/nervix-go/nervix/connectors/database"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// swapper implements database.Swapper. The caller bounds its statements with session.within.
type swapper struct {
	target  *target
	session *session
}

func (s swapper) qualified(table string) tableName { return tableName{s.target.name.schema, table} }

// Inspect ignores views and grants, which refer to a table by its name.
func (s swapper) Inspect(_ context.Context, table string) (facts database.TableFacts, _ error) {
	found, err := s.session.readTable(s.qualified(table))
	if found == nil {
		return facts, err
	}
	facts.Columns = found.columnNames()
	rows, err := s.session.query(2, `SELECT 'trigger', trigger_name FROM information_schema.triggers
  WHERE event_object_schema = ? AND event_object_table = ?
UNION SELECT 'foreign key', constraint_name FROM information_schema.key_column_usage
  WHERE referenced_table_schema = ? AND referenced_table_name = ?`, found.schema, found.name, found.schema, found.name)
	for _, row := range rows {
		facts.Dependents = append(facts.Dependents, row[0]+" "+quote(row[1]))
	}
	return facts, err
}

// indexClause omits the name of a constraint, which must be unique in the database. It does not match
// a unique index: the sink allows only those that follow from the old key.
var indexClause = regexp.MustCompile("(?m)^  (?:CONSTRAINT `.*?` )?((?:KEY|FULLTEXT|SPATIAL|FOREIGN|CHECK) .*?),?$")

var (
	// columnCheck matches a CHECK in the definition of a MariaDB column, outside its quoted texts.
	columnCheck = regexp.MustCompile("(?m)^  `(?:[^'\n]|'[^'\n]*')*? (CHECK \\(.*\\)),?$")
	// jsonCheck matches the CHECK that is part of MariaDB's type JSON, and so must not outlast that type.
	jsonCheck       = regexp.MustCompile("(?m)^(  `.*) CHECK \\(json_valid\\(`[^`]*`\\)\\)")
	partitionClause = regexp.MustCompile(`(?s)\n(?:/\*!\d+)? PARTITION BY .*`)
)

func (s swapper) MissingIndexes(_ context.Context, table, newName string) ([]string, error) {
	var definitions []string
	for _, name := range []string{newName, table} {
		row, err := s.session.queryRow(2, "SHOW CREATE TABLE "+s.qualified(name).String())
		if err != nil {
			return nil, err
		}
		definitions = append(definitions, row[1])
	}
	name := s.qualified(newName).String()
	current, old := definitions[0], jsonCheck.ReplaceAllString(definitions[1], "$1")
	statements := database.MissingClauses(name, current, old, indexClause)
	statements = append(statements, database.MissingClauses(name, current, old, columnCheck)...)
	partitioning := partitionClause.FindString(old)
	if partitioning != "" && !partitionClause.MatchString(current) {
		statements = append(statements, "ALTER TABLE "+name+partitioning)
	}
	return statements, nil
}

func (s swapper) Define(_ context.Context, statement string) error {
	return s.target.define(s.session, statement)
}

func (s swapper) Replace(_ context.Context, table, oldName, newName string) error {
	statement := "RENAME TABLE "
	if oldName != "" {
		statement += fmt.Sprintf("%s TO %s, ", s.qualified(table), s.qualified(oldName))
	}
	statement += fmt.Sprintf("%s TO %s", s.qualified(newName), s.qualified(table))
	err := s.target.define(s.session, statement)
	if isDenied(err) {
		return sdk.UnusableTarget(s.target.name.String(), "its new copy is ready; grant ALTER and DROP, or run "+statement)
	}
	return err
}

func (s swapper) Drop(_ context.Context, table string) error {
	return s.target.define(s.session, "DROP TABLE IF EXISTS "+s.qualified(table).String())
}
