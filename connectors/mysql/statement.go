// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// token is a word, a quoted name or string without its quotes, or one other character.
type token struct {
	text   string
	quoted bool
}

// is reports whether the token is one of some keywords or punctuation marks.
func (t token) is(words ...string) bool {
	return !t.quoted && slices.ContainsFunc(words, func(word string) bool { return strings.EqualFold(word, t.text) })
}

// tokens is the rest of a statement.
type tokens []token

// tokenize drops comments, except those that the server executes.
func tokenize(sql string) (all tokens) {
	endsWord := func(r rune) bool {
		return r < utf8.RuneSelf && r != '_' && r != '$' && (r < '0' || r > '9') && (r|0x20 < 'a' || r|0x20 > 'z')
	}
	for sql += "\n"; sql != ""; {
		switch first := sql[0]; {
		case first <= ' ':
			sql = sql[1:]
		case strings.HasPrefix(sql, "/*!"), strings.HasPrefix(sql, "/*M!"):
			_, sql, _ = strings.Cut(sql, "!")
			sql = strings.TrimLeft(sql, "0123456789")
		case strings.HasPrefix(sql, "*/"):
			sql = sql[2:]
		case strings.HasPrefix(sql, "/*"):
			_, sql, _ = strings.Cut(sql[2:], "*/")
		case first == '#', strings.HasPrefix(sql, "--") && sql[2] <= ' ':
			_, sql, _ = strings.Cut(sql, "\n")
		case first == '`', first == '"', first == '\'':
			t := token{quoted: true}
			t.text, sql = cutQuoted(sql)
			all = append(all, t)
		default:
			end := max(strings.IndexFunc(sql, endsWord), 1)
			all = append(all, token{text: sql[:end]})
			sql = sql[end:]
		}
	}
	return all
}

func cutQuoted(sql string) (content, rest string) {
	mark := sql[:1]
	for i := 1; i < len(sql); i++ {
		if sql[i] == '\\' && mark != "`" || sql[i] == mark[0] && strings.HasPrefix(sql[i+1:], mark) {
			i++
		} else if sql[i] == mark[0] {
			return strings.ReplaceAll(sql[1:i], mark+mark, mark), sql[i+1:]
		}
	}
	return "", ""
}

// next removes a token. It returns zero at the end.
func (ts *tokens) next() (t token) {
	if len(*ts) > 0 {
		t, *ts = (*ts)[0], (*ts)[1:]
	}
	return t
}

// accept removes the next token if it is one of words.
func (ts *tokens) accept(words ...string) bool {
	found := len(*ts) > 0 && (*ts)[0].is(words...)
	if found {
		ts.next()
	}
	return found
}

// skipPast removes the tokens up to one of words, and reports whether there was any.
func (ts *tokens) skipPast(words ...string) bool {
	for len(*ts) > 0 {
		if ts.next().is(words...) {
			return true
		}
	}
	return false
}

// table reads a name with an optional database, and any IF [NOT] EXISTS before it.
func (ts *tokens) table(defaultSchema string) tableName {
	if ts.accept("IF") {
		ts.skipPast("EXISTS")
	}
	first := ts.next().text
	if ts.accept(".") {
		return tableName{first, ts.next().text}
	}
	return tableName{defaultSchema, first}
}

// nameList reads the next list in parentheses.
func (ts *tokens) nameList() (names []string) {
	for more := ts.skipPast("("); more; more = ts.next().is(",") {
		names = append(names, ts.next().text)
	}
	return names
}

// effect is what a logged statement may do to rows, beyond any row events.
type effect struct {
	// changed has the tables whose rows may differ afterwards. An empty name stands for a whole database.
	changed []tableName
	// truncates means that the statement empties its table, and writes that it is not DDL.
	truncates, writes bool
	// droppedIndexes belong to indexed. They matter only if they keep the declared key unique.
	indexed        tableName
	droppedIndexes []string
}

// effectOf scans a statement for the names of tables. It errs on the side of a change.
func effectOf(sql, schema string) (e effect) {
	ts := tokenize(sql)
	if ts.accept("SET") && !(ts.accept("STATEMENT") && ts.skipPast("FOR")) {
		return e
	}
	verb := ts.next()
	switch {
	case verb.is("", "GRANT", "REVOKE", "FLUSH", "ANALYZE", "OPTIMIZE", "REPAIR", "INSTALL", "UNINSTALL", "RELEASE"):
		return e
	case verb.is("TRUNCATE"):
		ts.accept("TABLE")
		return effect{changed: []tableName{ts.table(schema)}, truncates: true}
	case !verb.is("CREATE", "ALTER", "DROP", "RENAME"):
		// Through views, triggers and functions it can write to tables that it does not name.
		e = effect{changed: []tableName{{schema: schema}}, writes: true}
		for i := 1; i < len(ts); i++ {
			if ts[i].is(".") {
				e.changed = append(e.changed, tableName{schema: ts[i-1].text})
			}
		}
		return e
	}

	replaces := ts.accept("OR") && ts.accept("REPLACE")
	ts.accept("ONLINE")
	dropsRows := ts.accept("IGNORE")
	ts.accept("ONLINE")
	switch object := ts.next(); {
	case object.is("DATABASE", "SCHEMA") && (replaces || verb.is("DROP")):
		e.changed = []tableName{{schema: ts.table("").name}}
	case object.is("INDEX") && verb.is("DROP"):
		e.droppedIndexes = []string{ts.table("").name}
		ts.skipPast("ON")
		e.indexed = ts.table(schema)
	case !object.is("TABLE", "TABLES"):
	case verb.is("CREATE"):
		// MySQL logs IF NOT EXISTS even if the table exists. Otherwise the table was dropped before.
		if !ts.accept("IF") {
			e.changed = []tableName{ts.table(schema)}
		}
	case verb.is("ALTER"):
		return effectOfAlter(ts, schema, dropsRows)
	default:
		for more := true; more; more = ts.skipPast(",", "TO") {
			e.changed = append(e.changed, ts.table(schema))
		}
	}
	return e
}

// effectOfAlter scans what follows ALTER TABLE. Clauses that keep all values need no snapshot. A new
// column that is declared already is found in the catalog.
func effectOfAlter(ts tokens, schema string, changes bool) effect {
	e := effect{indexed: ts.table(schema)}
	for depth, startsClause := 0, true; len(ts) > 0; {
		t := ts.next()
		switch {
		case t.is("("):
			depth++
		case t.is(")"):
			depth--
		case t.is("TABLE"), t.is("RENAME") && !ts.accept("COLUMN", "INDEX", "KEY"):
			ts.accept("TO", "AS", "=")
			e.changed = append(e.changed, ts.table(schema))
			changes = true
		case t.is("DROP") && ts.accept("INDEX", "KEY"):
			e.droppedIndexes = append(e.droppedIndexes, ts.table("").name)
		case startsClause && !t.is("ADD", "ALTER", "ALGORITHM", "LOCK", "COMMENT", "AUTO_INCREMENT", "ENABLE", "DISABLE"):
			changes = true
		}
		startsClause = depth == 0 && t.is(",")
	}
	if changes {
		e.changed = append(e.changed, e.indexed)
	}
	return e
}
