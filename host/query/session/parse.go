// SPDX-License-Identifier: Apache-2.0

package session

import (
	"math"
	"strings"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/query"
)

// A verb identifies a statement that concerns only the session.
type verb uint8

const (
	verbIgnore verb = iota // the session has nothing for it to act on
	verbBegin
	verbCommit
	verbRollback
	verbSavepoint
	verbRelease
	verbRollbackTo
	verbSet
	verbResetAll
	verbShow
	verbDiscardAll
	verbDiscardSequences
	verbDiscardTemporary
	verbDeallocate
	verbDeclare
	verbFetch
	verbMove
	verbClose
	verbPrepare
	verbExecute
	verbLock
)

// A command is a parsed statement that concerns only the session.
type command struct {
	verb verb
	// tag is the value of query.Result.Command.
	tag string
	// name is that of a savepoint, setting, cursor or prepared statement. It is empty for ALL.
	name string
	// assignments are those of SET and RESET, or the modes of BEGIN.
	assignments []assignment
	// chain is AND CHAIN, and hold is WITH HOLD.
	chain, hold bool
	// count is the number of rows of FETCH and MOVE.
	count int64
	// source is the offset of the query of DECLARE, or of the statement of PREPARE.
	source int
	// list has the types of PREPARE, the arguments of EXECUTE, or the tables of LOCK.
	list []string
}

// An assignment changes a setting.
type assignment struct {
	name, value string
	// reset restores the initial value. local limits the change to the transaction.
	reset, local bool
}

// commandParser reads a command. After an error, it sees only the end of the text.
type commandParser struct {
	text  string
	token lex.Token
	err   error
	command
}

// parseCommand returns nil and no error if text is another kind of statement.
func parseCommand(text string) (*command, error) {
	first := lex.SQL(text, 0)
	if first.Kind != lex.Word {
		return nil, nil
	}
	p := commandParser{text: text, token: lex.After(text, first)}
	p.tag = strings.ToUpper(first.Text)
	if !p.statement() {
		return nil, nil
	}
	if !p.atEnd() {
		p.expected("the end of the statement")
	}
	return new(p.command), p.err
}

// statement reads what follows the first word, and reports whether the statement is a command.
func (p *commandParser) statement() bool {
	switch p.tag {
	case "START":
		if !p.accept("TRANSACTION") {
			return false
		}
		p.verb, p.tag = verbBegin, "START TRANSACTION"
		p.transactionModes("")
	case "BEGIN":
		p.verb = verbBegin
		p.acceptAny("WORK", "TRANSACTION")
		p.transactionModes("")
	case "COMMIT", "END":
		p.verb, p.tag = verbCommit, "COMMIT"
		p.transactionEnd()
	case "ROLLBACK", "ABORT", "REVERT":
		p.verb, p.tag = verbRollback, "ROLLBACK"
		p.transactionEnd()
	case "SAVEPOINT":
		p.verb, p.name = verbSavepoint, p.identifier()
	case "RELEASE":
		mayBeDatabase := p.token.IsWord("DATABASE")
		p.accept("SAVEPOINT")
		p.verb, p.name = verbRelease, p.identifier()
		return !mayBeDatabase || p.atEnd() // a savepoint can have that name
	case "SET":
		p.set()
	case "RESET":
		p.verb = verbResetAll
		if !p.accept("ALL") {
			p.verb = verbSet
			p.assignments = []assignment{{name: p.settingName(), reset: true}}
		}
		return p.namesSetting()
	case "SHOW":
		p.verb = verbShow
		if !p.accept("ALL") {
			p.name = p.settingName()
		}
		return p.namesSetting()
	case "DISCARD":
		p.tag += " " + strings.ToUpper(p.token.Text)
		if p.accept("ALL") {
			p.verb = verbDiscardAll
		} else if p.acceptAny("TEMP", "TEMPORARY") {
			p.verb = verbDiscardTemporary
		} else if p.accept("SEQUENCES") {
			p.verb = verbDiscardSequences
		} else if !p.accept("PLANS") {
			p.expected("ALL, PLANS, SEQUENCES or TEMP")
		}
	case "DEALLOCATE":
		p.verb = verbDeallocate
		p.accept("PREPARE")
		p.nameOrAll()
	case "UNLISTEN":
		if !p.acceptSign("*") {
			p.identifier()
		}
	case "DECLARE":
		p.declare()
	case "FETCH":
		p.fetch(verbFetch)
	case "MOVE":
		p.fetch(verbMove)
	case "CLOSE":
		p.verb, p.tag = verbClose, "CLOSE CURSOR"
		p.nameOrAll()
	case "LISTEN", "NOTIFY":
		p.fail(fault.SQLUnsupported, p.tag+" is not supported", "follow a table or view with SUBSCRIBE")
	case "LOCK":
		return p.lockTables()
	case "PREPARE":
		p.prepare()
	case "EXECUTE":
		p.verb, p.name = verbExecute, p.identifier()
		p.optionalList()
	default:
		return false
	}
	return true
}

// namesSetting reports whether a SHOW or RESET was read completely, and is not a statement of NSPL.
func (p *commandParser) namesSetting() bool {
	stmt, faults := parse.Statement(p.text)
	_, isSetting := stmt.(*ast.SetSetting)
	return p.err == nil && p.atEnd() && (len(faults) > 0 || isSetting)
}

// transactionModes reads modes as assignments to the settings with the given prefix.
func (p *commandParser) transactionModes(prefix string) {
	assign := func(name, value string) {
		p.assignments = append(p.assignments, assignment{name: prefix + "transaction_" + name, value: value})
	}
	for !p.atEnd() {
		switch {
		case p.accept("ISOLATION", "LEVEL"):
			assign("isolation", p.isolationLevel())
		case p.accept("READ", "ONLY"):
			assign("read_only", "on")
		case p.accept("READ", "WRITE"):
			assign("read_only", "off")
		case p.accept("DEFERRABLE"):
			assign("deferrable", "on")
		case p.accept("NOT", "DEFERRABLE"):
			assign("deferrable", "off")
		default:
			p.expected("ISOLATION LEVEL, READ ONLY or READ WRITE")
		}
		p.acceptSign(",")
	}
}

func (p *commandParser) isolationLevel() string {
	for _, level := range isolationLevels {
		if p.accept(strings.Fields(level)...) {
			return level
		}
	}
	p.expected("READ COMMITTED, REPEATABLE READ or SERIALIZABLE")
	return ""
}

func (p *commandParser) transactionEnd() {
	p.acceptAny("WORK", "TRANSACTION")
	switch {
	case p.verb == verbRollback && p.accept("TO"):
		p.accept("SAVEPOINT")
		p.verb, p.name = verbRollbackTo, p.identifier()
	case p.accept("AND", "CHAIN"):
		p.chain = true
	default:
		p.accept("AND", "NO", "CHAIN")
	}
}

func (p *commandParser) set() {
	p.verb = verbSet
	if p.accept("SESSION", "CHARACTERISTICS", "AS", "TRANSACTION") {
		p.transactionModes("default_")
		return
	}
	if p.accept("CONSTRAINTS", "ALL") { // none can be deferred
		p.verb, p.tag = verbIgnore, "SET CONSTRAINTS"
		p.acceptAny("DEFERRED", "IMMEDIATE")
		return
	}
	var a assignment
	a.local = p.accept("LOCAL")
	if !lex.After(p.text, p.token).IsWord("AUTHORIZATION") {
		p.accept("SESSION")
	}
	if p.accept("TRANSACTION") {
		p.transactionModes("")
		return
	}
	needsSign := !p.token.IsWord("TIME", "SESSION", "NAMES", "SCHEMA", "ROLE")
	a.name = p.settingName()
	if !p.accept("TO") && !p.acceptSign("=") && needsSign {
		p.expected("TO or =")
	}
	a.reset = p.accept("DEFAULT") || a.name == "timezone" && p.accept("LOCAL")
	if a.name == "timezone" && !a.reset && p.accept("INTERVAL") {
		a.value = pgfunc.ZoneOfInterval(p.value())
		p.accept("HOUR", "TO", "MINUTE")
	} else if !a.reset {
		values := []string{p.value()}
		for p.acceptSign(",") {
			values = append(values, p.value())
		}
		for i, value := range values {
			if a.name == "search_path" && value != strings.ToLower(value) && !strings.ContainsAny(value, `",`) {
				values[i] = `"` + value + `"` // it keeps its case
			}
		}
		a.value = strings.Join(values, ", ")
	}
	p.assignments = []assignment{a}
}

func (p *commandParser) settingName() string {
	switch {
	case p.accept("TIME", "ZONE"):
		return "timezone"
	case p.accept("SESSION", "AUTHORIZATION"):
		return "session_authorization"
	case p.accept("TRANSACTION", "ISOLATION", "LEVEL"):
		return "transaction_isolation"
	case p.tag == "SET" && p.accept("NAMES"):
		return "client_encoding"
	case p.tag == "SET" && p.accept("SCHEMA"):
		return "search_path"
	}
	parts := []string{p.identifier()}
	for p.acceptSign(".") {
		parts = append(parts, p.identifier())
	}
	return strings.ToLower(strings.Join(parts, "."))
}

func (p *commandParser) value() string {
	sign := ""
	if p.acceptSign("-") {
		sign = "-"
	}
	switch p.token.Kind {
	case lex.Word, lex.Backquoted:
		return sign + p.identifier()
	case lex.String, lex.Int, lex.Float, lex.Exponent, lex.Duration, lex.Size:
		return sign + strings.Clone(p.next().Text)
	default:
		p.expected("a value")
		return ""
	}
}

func (p *commandParser) declare() {
	p.verb, p.tag, p.name = verbDeclare, "DECLARE CURSOR", p.identifier()
	for p.acceptAny("INSENSITIVE", "ASENSITIVE") || p.accept("NO", "SCROLL") {
	}
	if p.token.IsWord("SCROLL", "BINARY") {
		word := strings.ToUpper(p.token.Text)
		p.fail(fault.SQLUnsupported, word+" cursors are not supported", "remove "+word)
	}
	if !p.accept("CURSOR") {
		p.expected("CURSOR")
	}
	p.hold = !p.accept("WITHOUT", "HOLD") && p.accept("WITH", "HOLD")
	if !p.accept("FOR") {
		p.expected("FOR")
	}
	p.source = p.token.Span.Offset
	p.token = lex.Token{}
}

func (p *commandParser) prepare() {
	if p.token.IsWord("TRANSACTION") && lex.After(p.text, p.token).Kind == lex.String {
		p.fail(fault.SQLUnsupported, "PREPARE TRANSACTION is not supported", "use COMMIT")
	}
	p.verb, p.name = verbPrepare, p.identifier()
	p.optionalList()
	if !p.accept("AS") {
		p.expected("AS")
	}
	p.source = p.token.Span.Offset
	p.token = lex.Token{}
}

// optionalList reads a list in parentheses into p.list. Each item has balanced brackets.
func (p *commandParser) optionalList() {
	if !p.acceptSign("(") {
		return
	}
	for more := true; more; more = p.acceptSign(",") {
		start, end := p.token.Span.Offset, p.token.Span.Offset
		for depth := 0; p.token.Kind != lex.EOF && !p.token.IsSign(";"); {
			if p.token.Kind == lex.Sign && strings.Contains("([{", p.token.Text) {
				depth++
			} else if p.token.Kind == lex.Sign && strings.Contains(")]}", p.token.Text) {
				depth--
			}
			if depth < 0 || depth == 0 && p.token.IsSign(",") {
				break
			}
			end = p.next().Span.End()
		}
		p.list = append(p.list, p.text[start:end])
	}
	if !p.acceptSign(")") {
		p.expected("`)`")
	}
}

func (p *commandParser) fetch(v verb) {
	p.verb, p.count = v, 1
	p.acceptAny("FORWARD", "NEXT")
	switch {
	case p.accept("ALL"):
		p.count = math.MaxInt64
	case p.token.Kind == lex.Int:
		p.count = int64(min(p.next().Value, math.MaxInt64))
	case p.token.IsSign("-"), p.token.IsWord("PRIOR", "FIRST", "LAST", "ABSOLUTE", "RELATIVE", "BACKWARD"):
		p.fail(fault.CursorState, "a cursor can only move forward", "use NEXT, ALL or a number of rows")
	}
	p.acceptAny("FROM", "IN")
	p.name = p.identifier()
}

func (p *commandParser) nameOrAll() {
	if p.accept("ALL") {
		p.tag += " ALL"
		return
	}
	p.name = p.identifier()
}

// identifier reads a name, which keeps its case only in quotes. It returns a copy, because the name may
// outlive a long text.
func (p *commandParser) identifier() string {
	if len(p.token.Text) > ident.MaxNameBytes {
		p.fail(fault.SyntaxLimit, "the name is too long", "")
	}
	switch p.token.Kind {
	case lex.Word:
		return strings.Clone(strings.ToLower(p.next().Text))
	case lex.Backquoted:
		return strings.Clone(p.next().Text)
	default:
		p.expected("a name")
		return ""
	}
}

func (p *commandParser) next() lex.Token {
	current := p.token
	p.token = lex.After(p.text, current)
	return current
}

// accept consumes a sequence of words, or nothing.
func (p *commandParser) accept(words ...string) bool {
	token := p.token
	for _, word := range words {
		if !token.IsWord(word) {
			return false
		}
		token = lex.After(p.text, token)
	}
	p.token = token
	return true
}

func (p *commandParser) acceptAny(words ...string) bool {
	return p.token.IsWord(words...) && p.accept(p.token.Text)
}

func (p *commandParser) acceptSign(sign string) bool {
	found := p.token.IsSign(sign)
	if found {
		p.next()
	}
	return found
}

// atEnd reports whether only semicolons are left.
func (p *commandParser) atEnd() bool {
	token := p.token
	for token.IsSign(";") {
		token = lex.SQL(p.text, token.Span.End())
	}
	return token.Kind == lex.EOF
}

func (p *commandParser) expected(what string) {
	p.fail(fault.SyntaxUnexpected, "expected "+what+" in "+p.tag, "")
}

func (p *commandParser) fail(code fault.Code, message, hint string) {
	if p.err == nil {
		p.err = &query.Error{Diagnostics: fault.Diagnostics{fault.At(fault.StageParse, code, p.token.Span, message, hint)}}
	}
	p.token = lex.Token{}
}

// blankBefore replaces the start of a text with spaces, so that positions in the rest stay valid.
func blankBefore(text string, offset int) string { return strings.Repeat(" ", offset) + text[offset:] }
