// SPDX-License-Identifier: Apache-2.0

package lex

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

// region is a part of a script. It determines whether the rules of NSPL or of SQL apply.
type region uint8

const (
	inNSPL region = iota
	betweenStatements
	afterSQL // like betweenStatements, after a query or view
	inCreate // between CREATE and the kind of the object
	afterAlter
	inAlterTable    // up to ADD or ALTER
	inAlterDatabase // up to SET or RESET
	atUserName      // after ALTER USER
	inAlterUser     // after that name, up to SET or RESET
	afterDelete
	afterDrop
	afterGrant   // or after REVOKE
	inQuery      // up to the end of the statement
	inColumns    // up to the end of the column list of CREATE TABLE or FUNCTION
	afterColumns // like inMixed, directly after that list
	inMixed      // NSPL with block comments: the rest of those statements, and others that SQL has too
	inRetention  // SQL within NSPL: from RETENTION INTERVAL up to ON
	inRetentionColumn
	inRoutine    // like inQuery, from RETURNS after the parameters of a function
	inAtomicBody // after its BEGIN ATOMIC, where the semicolon before END does not end the statement
)

// state is what After needs to know about the tokens so far.
type state struct {
	region region
	// outer is the region that the word RETENTION stood in, directly after that and within its clause.
	// Otherwise it is inNSPL.
	outer region
	depth int // of parentheses, in inColumns
}

// First scans the token after offset, where a statement may begin.
func First(src string, offset int) Token { return state{region: betweenStatements}.scan(src, offset) }

// SQL scans the token after offset by the rules of SQL, which then apply up to the next semicolon.
func SQL(src string, offset int) Token { return state{region: inQuery}.scan(src, offset) }

// After scans the token that follows t, by the rules of the statement that t belongs to.
func After(src string, t Token) Token { return t.after.scan(src, t.Span.End()) }

// AsName scans t again as Name would. A quoted token stays as it is.
func AsName(src string, t Token) Token {
	if t.Kind == EOF || t.Kind == String || !isWordByte(src[t.Span.Offset]) {
		return t
	}
	name := Name(src, t.Span.Offset)
	name.Trivia, name.after = t.Trivia, t.after
	return name
}

// InSQL reports whether the text after t follows the rules of SQL.
func (t Token) InSQL() bool { return t.after.inSQL() }

// BeginsQuery reports whether a statement whose first token is t is a query, or a write after WITH.
func (t Token) BeginsQuery() bool {
	return t.IsWord("SELECT", "WITH", "FROM", "TABLE", "VALUES", "PIVOT", "UNPIVOT") || t.IsSign("(")
}

// sqlVerbs begin the other statements that follow the rules of SQL. Unsupported ones are listed too, so
// that their end is found.
var sqlVerbs = strings.Fields("INSERT UPDATE TRUNCATE COPY SUBSCRIBE REPLAY SET DECLARE PREPARE EXECUTE MERGE COMMENT")

// mixedVerbs begin the statements of the region inMixed.
var mixedVerbs = strings.Fields("BEGIN COMMIT ROLLBACK REFRESH VACUUM")

// IsSign reports whether t is the given sign.
func (t Token) IsSign(sign string) bool { return t.Kind == Sign && t.Text == sign }

// IsWord reports whether t is one of the given words, in any case.
func (t Token) IsWord(words ...string) bool {
	return t.Kind == Word && slices.ContainsFunc(words, func(w string) bool { return strings.EqualFold(w, t.Text) })
}

func (s state) inSQL() bool {
	return s.region == inQuery || s.region == inColumns || s.region == inRetention || s.region == inRetentionColumn ||
		s.region == inRoutine || s.region == inAtomicBody
}

func (s state) hasBlockComments() bool {
	return s.inSQL() || s.region == inMixed || s.region == inAlterTable || s.region == inAlterDatabase ||
		s.region == afterColumns
}

func (s state) scan(src string, offset int) Token {
	var t Token
	if s.inSQL() {
		t = scanSQL(src, offset)
	} else {
		t = Next(src, offset)
	}
	if t.Kind == Invalid && !s.inSQL() && strings.HasPrefix(src[t.Span.Offset:], "/*") {
		t = s.afterBlockComment(src, t)
	}
	if s.region == inAtomicBody && t.IsSign(";") {
		if end := scanSQL(src, t.Span.End()); end.IsWord("END") {
			end.Trivia = t.Trivia.Cover(end.Trivia)
			t, s.region = end, inQuery
		}
	}
	t.after = s.advance(t)
	return t
}

// afterBlockComment returns the token after a block comment that is next to SQL. NSPL has no such
// comments, so elsewhere it returns stray, extended over the comment.
func (s state) afterBlockComment(src string, stray Token) Token {
	t := stray
	for strings.HasPrefix(src[t.Span.Offset:], "/*") {
		end := blockCommentEnd(src, t.Span.Offset)
		if end < 0 && s.region == inNSPL { // more likely a glob without quotes
			return stray
		}
		if end < 0 {
			unclosed := scanSQL(src, t.Span.Offset)
			stray.Span, stray.Problem = stray.Span.Cover(unclosed.Span), unclosed.Problem
			return stray
		}
		stray.Span.Length = end - stray.Span.Offset
		t = Next(src, end)
	}
	const longestHead = 7 // EXPLAIN CREATE IF NOT EXISTS MATERIALIZED VIEW
	ahead := s
	for i, word := 0, t; i < longestHead && !ahead.hasBlockComments() && ahead.region != inNSPL; i++ {
		ahead = ahead.advance(word)
		word = Next(src, word.Span.End())
	}
	if !ahead.hasBlockComments() && s.region != afterSQL {
		return stray
	}
	t.Trivia = fault.Span{Offset: stray.Trivia.Offset, Length: t.Span.Offset - stray.Trivia.Offset}
	return t
}

// advance returns the state after t.
func (s state) advance(t Token) state {
	switch {
	case t.IsSign(";"):
	case s.region == inRetention && t.IsWord("ON"):
		return state{region: inRetentionColumn, outer: s.outer}
	case s.region == inRetention, s.outer != inNSPL && s.region != inRetentionColumn && t.IsWord("INTERVAL"):
		return state{region: inRetention, outer: s.outer}
	case s.region == inRetentionColumn:
		return state{region: s.outer}
	}
	next := s.advanceOutsideRetention(t)
	next.outer = inNSPL
	if !s.inSQL() && s.hasBlockComments() && t.IsWord("RETENTION") {
		next.outer = s.region
	}
	return next
}

func (s state) advanceOutsideRetention(t Token) state {
	between := s.region == betweenStatements || s.region == afterSQL
	switch {
	case t.IsSign(";") && s.hasBlockComments():
		return state{region: afterSQL}
	case t.IsSign(";"):
		return state{region: betweenStatements}
	case between && t.IsWord("EXPLAIN", "ANALYZE", "VERBOSE"):
	case between && t.IsWord("CREATE"):
		s.region = inCreate
	case between && t.IsWord("ALTER"):
		s.region = afterAlter
	case between && t.IsWord("DELETE"):
		s.region = afterDelete
	case s.region == afterAlter && t.IsWord("TABLE"):
		s.region = inAlterTable
	case s.region == afterAlter && t.IsWord("DATABASE"):
		s.region = inAlterDatabase
	case s.region == afterAlter && t.IsWord("USER"):
		s.region = atUserName
	case s.region == atUserName:
		s.region = inAlterUser
	case (s.region == inAlterDatabase || s.region == inAlterUser) && t.IsWord("SET", "RESET"):
		s.region = inQuery
	case between && t.IsWord("DROP"):
		s.region = afterDrop
	case between && t.IsWord("GRANT", "REVOKE"):
		s.region = afterGrant
	case s.region == afterGrant && t.IsWord("READ", "ROWS", "WRITE", "ADMIN"):
		s.region = inNSPL
	case s.region == afterGrant, s.region == afterAlter && t.IsWord("DEFAULT"),
		(s.region == inCreate || s.region == afterAlter || s.region == afterDrop) && t.IsWord("ROLE"):
		s.region = inQuery
	case between && (t.BeginsQuery() || t.IsWord(sqlVerbs...)), s.region == afterDelete && t.IsWord("FROM"),
		s.region == inAlterTable && t.IsWord("ADD", "ALTER"), s.region == inColumns && s.depth == 0 && t.IsWord("AS"),
		s.region == afterColumns && t.IsWord("AS"):
		s.region = inQuery
	case (s.region == inCreate || s.region == afterAlter || s.region == afterDrop) && t.IsWord("TYPE", "SEQUENCE"),
		(s.region == afterAlter || s.region == afterDrop) && t.IsWord("FUNCTION", "ROUTINE"):
		s.region = inQuery
	case s.region == afterColumns && t.IsWord("RETURNS"):
		s.region = inRoutine
	case s.region == inRoutine && t.IsWord("ATOMIC"):
		s.region = inAtomicBody
	case s.region == afterColumns && t.IsSign("("): // the earlier parentheses had labels
		s.region, s.depth = inColumns, 1
	case s.region == afterColumns && t.IsWord("PARALLELISM"):
		s.region = inColumns
	case between && t.IsWord(mixedVerbs...), s.region == inCreate && t.IsWord("DATABASE"),
		s.region == afterColumns, (s.region == inCreate || s.region == afterDrop) && t.IsWord("SCHEMA"),
		(s.region == afterAlter || s.region == afterDrop) && t.IsWord("TABLE", "VIEW", "MATERIALIZED", "INDEX", "DATABASE"):
		s.region = inMixed
	case s.region == inCreate && t.IsWord("IF", "NOT", "EXISTS", "OR", "REPLACE", "MATERIALIZED", "UNIQUE"):
	case s.region == inCreate && t.IsWord("TEMP", "TEMPORARY", "UNLOGGED"):
	case s.region == inCreate && t.IsWord("VIEW", "INDEX"):
		s.region = inQuery
	case s.region == inCreate && t.IsWord("TABLE", "FUNCTION"):
		s.region = inColumns
	case between, s.region == inCreate, s.region == afterAlter, s.region == afterDelete, s.region == afterDrop:
		s.region = inNSPL
	case s.region == inColumns && t.IsSign("("):
		s.depth++
	case s.region == inColumns && t.IsSign(")"):
		s.depth--
		if s.depth <= 0 {
			s.region = afterColumns
		}
	}
	return s
}
