// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/database"
)

// indexClause omits the name of a constraint, which must be unique in the database. For unique indexes,
// see uniqueActions.
var indexClause = regexp.MustCompile("(?m)^  (?:CONSTRAINT `.*?` )?((?:KEY|FULLTEXT|SPATIAL|FOREIGN|CHECK) .*?),?$")

var (
	// columnCheck matches a CHECK in the definition of a MariaDB column, outside its quoted texts.
	columnCheck = regexp.MustCompile("(?m)^  `(?:[^'\n]|'[^'\n]*')*? (CHECK \\(.*\\)),?$")
	// jsonCheck matches the CHECK that is part of MariaDB's type JSON, and so must not outlast that type.
	jsonCheck       = regexp.MustCompile("(?m)^(  `.*) CHECK \\(json_valid\\(`[^`]*`\\)\\)")
	uniqueClause    = regexp.MustCompile("(?m)^  UNIQUE (KEY `.*?` (\\(.*?)),?$")
	partitionClause = regexp.MustCompile(`(?s)\n(?:/\*!\d+)? PARTITION BY .*`)
)

var (
	// tableOptions has a group for the character set, and one for the options that follow it.
	tableOptions = regexp.MustCompile(
		`\n\).*? ENGINE=\w+(?: AUTO_INCREMENT=\d+)?((?: DEFAULT CHARSET=\w+)?(?: COLLATE=\w+)?)(.*)`)
	// attributeToken matches the attributes that columnOptions separates, and quoted texts, which may
	// have the same words.
	attributeToken = regexp.MustCompile(`'[^']*'|^ NOT NULL|^ NULL| DEFAULT NULL| CHECK \(.*`)
)

// tableDefinition is a table with the result of SHOW CREATE TABLE.
type tableDefinition struct {
	*catalogTable
	text string
}

// columnOptions is what follows the type of a column, except whether it is nullable.
type columnOptions struct {
	// text has the default, the comment and the like, and check the CHECK of a MariaDB column. Each
	// is empty or starts with a space.
	text, check string
	generated   bool
}

// options returns those of a column, which are zero if there is none.
func (d tableDefinition) options(name string) (o columnOptions) {
	c := d.column(name)
	if c == nil {
		return o
	}
	attributes, _ := c.attributesIn(d.text)
	attributes = strings.Replace(attributes, commentClause+database.WidenedMark, commentClause, 1)
	o.generated = strings.HasPrefix(attributes, " GENERATED ")
	o.text = attributeToken.ReplaceAllStringFunc(attributes, func(token string) string {
		if strings.HasPrefix(token, "'") {
			return token
		}
		if strings.HasPrefix(token, " CHECK") {
			o.check = token
		}
		return ""
	})
	o.text = strings.TrimSuffix(o.text, commentClause+"'")
	return o
}

// missing returns the statements that give d what only old has. types is keptTypes.byColumn.
func (d tableDefinition) missing(old tableDefinition, types map[string]string) (statements []string) {
	name := d.tableName.String()
	for _, column := range old.columnNames() {
		for _, action := range d.columnActions(old, column, types[column]) {
			statements = append(statements, "ALTER TABLE "+name+" "+action)
		}
	}
	wanted, present := tableOptions.FindStringSubmatch(old.text), tableOptions.FindStringSubmatch(d.text)
	for i := 1; i < len(wanted); i++ {
		if present == nil || !strings.Contains(present[i], wanted[i]) {
			statements = append(statements, "ALTER TABLE "+name+wanted[i])
		}
	}

	// Indexes come after the columns, whose types and NOT NULL they may need.
	oldText := jsonCheck.ReplaceAllString(old.text, "$1")
	statements = append(statements, database.MissingClauses(name, d.text, oldText, indexClause)...)
	statements = append(statements, database.MissingClauses(name, d.text, oldText, columnCheck)...)
	for _, action := range d.uniqueActions(old) {
		statements = append(statements, "ALTER TABLE "+name+" "+action)
	}
	partitioning := partitionClause.FindString(oldText)
	if partitioning != "" && !partitionClause.MatchString(d.text) {
		statements = append(statements, "ALTER TABLE "+name+partitioning)
	}
	return statements
}

// uniqueActions adds the unique indexes that old has beside its primary key. The sink allows only those
// that follow from its key, so one that lacks a column of the new key becomes an ordinary index.
func (d tableDefinition) uniqueActions(old tableDefinition) (actions []string) {
	if len(d.keys) == 0 || !strings.Contains(old.text, "\n  PRIMARY KEY ") {
		return nil
	}
	for _, match := range uniqueClause.FindAllStringSubmatch(old.text, -1) {
		index, columns := match[1], match[2]
		lacks := func(name string) bool { // a length after the name means a prefix
			return !strings.Contains(columns, quote(name)) || strings.Contains(columns, quote(name)+"(")
		}
		switch {
		case strings.Contains(d.text, index):
		case slices.ContainsFunc(d.keys[0].columns, lacks):
			actions = append(actions, "ADD "+index)
		default:
			actions = append(actions, "ADD UNIQUE "+index)
		}
	}
	return actions
}

// columnActions returns the actions of ALTER TABLE for one column of old. keptType may be empty.
func (d tableDefinition) columnActions(old tableDefinition, name, keptType string) (actions []string) {
	was, is := old.column(name), d.column(name)
	wanted, present := old.options(name), d.options(name)

	// The NOT NULL of the old key came from the sink, and may no longer hold.
	wasKey := len(old.keys) > 0 && slices.Contains(old.keys[0].columns, name)
	switch {
	case is == nil && wanted.generated:
		return []string{"ADD " + quote(name) + " " + was.sourceType() + wanted.text}
	case is == nil && wanted.text != "": // it fails, which reports the loss
		return []string{"MODIFY " + quote(name) + " " + was.sourceType() + wanted.text}
	case is == nil && !was.nullable && !wasKey: // likewise
		return []string{"MODIFY " + quote(name) + " " + was.sourceType() + " NOT NULL"}
	case is == nil, wanted.generated:
		return nil
	}

	nullable := is.nullable && (was.nullable || wasKey)
	columnType := cmp.Or(keptType, is.sourceType())
	modify := "MODIFY " + quote(name) + " " + columnType
	if !nullable {
		modify += " NOT"
	}

	// With two steps, a default that does not fit the new type does not cost the NOT NULL.
	if nullable != is.nullable || columnType != is.sourceType() {
		actions = append(actions, modify+" NULL"+present.text+present.check)
	}
	if wanted.text != "" && present.text == "" {
		actions = append(actions, modify+" NULL"+wanted.text+present.check)
	}
	return actions
}
