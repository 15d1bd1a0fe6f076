// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/database"
)

// indexClause matches only the first line of a projection. The server refuses that, as it would by
// default for a ReplacingMergeTree, so the old copy is kept.
var indexClause = regexp.MustCompile(`(?m)^    ((?:INDEX|CONSTRAINT|PROJECTION) .*?),?$`)

// tableDefinition has the quoted name of a table, the result of SHOW CREATE TABLE, and its columns.
type tableDefinition struct {
	name, text string
	columns    []tableColumn
}

// clause returns the rest of the line that starts with a keyword, or "".
func (d tableDefinition) clause(keyword string) string {
	_, rest, _ := strings.Cut(d.text, "\n"+keyword+" ")
	line, _, _ := strings.Cut(rest, "\n")
	return line
}

// tupleBreak matches the line break before a member of a named tuple, which is indented more than a column.
var tupleBreak = regexp.MustCompile(`\n {8,}`)

// joinTupleLines puts each named tuple on one line. Whether the server breaks it depends on its settings.
func joinTupleLines(text string) string {
	return tupleBreak.ReplaceAllString(strings.ReplaceAll(text, ",\n        ", ", \n        "), "")
}

// options returns what follows the type of a column, such as its default and codec, with a leading space.
func (d tableDefinition) options(c tableColumn) string {
	columnType := joinTupleLines(strings.ReplaceAll(c.Type, "\n", "\n    "))
	for line := range strings.Lines(joinTupleLines(d.text)) {
		name, rest := cutName(strings.TrimSpace(line))
		options, found := strings.CutPrefix(rest, " "+columnType)
		if found && name == c.Name {
			return strings.TrimSuffix(options, ",")
		}
	}
	return ""
}

// missing returns the statements that give d what only old has. One that the server must refuse, as
// for another engine, reports the loss.
func (d tableDefinition) missing(old tableDefinition) (statements []string) {
	alter := func(action string) { statements = append(statements, "ALTER TABLE "+d.name+" "+action) }
	for _, was := range old.columns {
		at := slices.Index(namesOf(d.columns), was.Name)
		name, options := quoteName(was.Name), old.options(was)
		generated := was.Kind == "MATERIALIZED" || was.Kind == "ALIAS"
		switch {
		case at < 0 && generated && options == "":
			alter("MODIFY COLUMN " + name + " " + was.Kind) // its expression was not found
		case at < 0 && generated:
			alter("ADD COLUMN " + name + " " + was.Type + options)
		case options != "" && (at < 0 || d.options(d.columns[at]) == ""):
			alter("MODIFY COLUMN " + name + options)
		}
	}

	// The sorting key is left out, because it follows from the new key.
	oldEngine, _ := cutName(old.clause("ENGINE ="))
	if !strings.HasPrefix(d.clause("ENGINE ="), oldEngine) {
		alter("MODIFY ENGINE " + oldEngine)
	}
	for _, setting := range splitList(old.clause("SETTINGS")) {
		if !slices.Contains(splitList(d.clause("SETTINGS")), setting) {
			alter("MODIFY SETTING " + setting)
		}
	}
	for _, keyword := range []string{"PARTITION BY", "SAMPLE BY", "TTL", "COMMENT"} {
		if old.clause(keyword) != "" && d.clause(keyword) == "" {
			alter("MODIFY " + keyword + " " + old.clause(keyword))
		}
	}
	return append(statements, database.MissingClauses(d.name, d.text, old.text, indexClause)...)
}
