// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// operationWords begin the next operation of an ALTER when they follow a comma.
var operationWords = wordSet(ast.OperationWords + " SET")

// alterations returns the rows of the statement table for the kinds that have an ALTER.
func alterations() (table []choice[statementForm]) {
	for _, kind := range definedKinds {
		if ast.VerbsOf(kind) != nil {
			form := statementForm{func(p *parser, start int) ast.Statement { return p.alter(kind, start) }}
			table = append(table, choice[statementForm]{"ALTER " + kind.String(), form})
		}
	}
	return table
}

// maxAlterOps bounds one statement, because each operation searches the lists that earlier ones grew.
const maxAlterOps = 4096

const replaceHint = "to change it, DROP and CREATE it in one transaction, or use nervix apply"

// noteUnalterable prepares a hint for an ALTER of a kind that has none.
func (p *parser) noteUnalterable() {
	if !p.is("ALTER") {
		return
	}
	p.note("RESOURCE", "there is no ALTER RESOURCE; to use another name, create a resource and upload the files to it")
}

func parseAlterView(p *parser, start int) ast.Statement { return p.alter(ident.KindView, start) }

func parseRefreshView(p *parser, start int) ast.Statement {
	p.skipWord("CONCURRENTLY")
	s := &ast.Alter{Kind: ident.KindView, Name: p.named(ident.KindView), Refresh: true}
	p.withData()
	s.AcceptLoss = p.accept("ACCEPT LOSS")
	s.Node = p.from(start)
	return s
}

func (p *parser) alter(kind ident.Kind, start int) ast.Statement {
	s := &ast.Alter{Kind: kind, IfExists: ast.InSchema(kind) && p.acceptIfExists()}
	s.Name = p.named(kind)
	p.note("COLUMN", "write FIELD instead of COLUMN")
	switch s.Kind {
	case ident.KindWASM:
		p.note("ON", "the policies are set without ON: SET REJECTED STATE .., SET GLOBAL ERROR ..")
	case ident.KindCodec, ident.KindClient, ident.KindVhost, ident.KindEndpoint, ident.KindUDF:
		p.noteAll(notes{"SET ADD DROP ALTER REPLACE": "ALTER " + kind.String() + " only renames; " + replaceHint})
	case ident.KindHashMap:
		p.note("SET", "ALTER HASH MAP only renames; to load another version, use REBIND RESOURCE")
	case ident.KindBranch:
		p.noteAll(notes{"TTL MAX SCHEMA": "ALTER BRANCH sets only the name and the PARALLELISM; " + replaceHint})
	case ident.KindTable:
		p.noteAll(notes{"AS DROP ALTER COLUMN FROM": "ALTER TABLE keeps the source and the existing columns; " + replaceHint})
	case ident.KindView:
		p.noteAll(notes{"AS ADD DROP ALTER COLUMN FROM": "to change the query, repeat its definition with CREATE OR REPLACE"})
	case ident.KindWindow:
		p.noteAll(notes{"WIDTH STEP SESSION GAP": "ALTER cannot change the shape of a window; " + replaceHint})
	case ident.KindCorrelator:
		p.noteAll(notes{"LEFT RIGHT FROM COLLECT": "ALTER cannot change the inputs of a correlator; " + replaceHint})
	case ident.KindEmitter:
		p.noteAll(notes{
			"VALUES METHOD PATH TOPIC": "use SET TO with the whole sink",
			"INHERIT INVOKE MESSAGE":   "ALTER EMITTER has no operation for this clause; " + replaceHint,
			"WHERE FILTER":             "an emitter filters each input: ALTER EMITTER e ALTER FROM relay SET WHERE ..",
		})
	}
	p.altering = true
	table := verbTable(s.Kind)
	for more := true; more; more = p.acceptSign(",") {
		if len(s.Ops) == maxAlterOps {
			p.refuse(fault.SyntaxLimit, p.tok.Span, fmt.Sprintf("an ALTER has at most %d operations", maxAlterOps), replaceHint)
		}
		s.Ops = append(s.Ops, p.alterOp(s.Kind, table))
	}
	s.Node = p.from(start)
	return s
}

// verbChoice selects verbs in two stages: by their keywords before the target, then by those after it.
type verbChoice = choice[[]choice[ast.Verb]]

func verbTable(kind ident.Kind) (table []verbChoice) {
	for _, verb := range ast.VerbsOf(kind) {
		before, after, _ := strings.Cut(string(verb), " %")
		i := slices.IndexFunc(table, func(c verbChoice) bool { return c.phrase == before })
		if i < 0 {
			i, table = len(table), append(table, verbChoice{phrase: before})
		}
		table[i].value = append(table[i].value, choice[ast.Verb]{strings.TrimSpace(after), verb})
	}
	return table
}

func (p *parser) alterOp(kind ident.Kind, table []verbChoice) ast.AlterOp {
	start := p.tok.Span.Offset
	clear(p.offered)
	if kind == ident.KindTable && p.atRedefinition() {
		change := p.redefinition()
		return ast.AlterOp{Node: p.from(start), Verb: ast.AlterColumns, Value: change}
	}
	if ast.IsSQL(kind) {
		p.rejectPhrases(unsupportedAlterations)
	}
	if ast.InSchema(kind) && p.skipWords("SET", "LABELS") {
		labels := p.labels()
		return ast.AlterOp{Node: p.from(start), Verb: ast.SetLabels, Value: labels}
	}
	if kind == ident.KindTable && p.atBareAdd() {
		p.advance()
		column := p.addedColumn()
		return ast.AlterOp{Node: p.from(start), Verb: ast.AddColumn, Value: column}
	}
	verbs := choose(p, table)
	op := ast.AlterOp{Verb: verbs[0].value}
	if strings.Contains(string(op.Verb), "%") {
		op.Target = p.alterTarget(kind)
	}
	if verbs[0].phrase != "" {
		op.Verb = choose(p, verbs)
	}
	switch k := ast.KindOf(kind); {
	case op.Verb == ast.RenameTo:
		op.Value = p.named(kind)
	case op.Verb == ast.SetParallelism:
		op.Value = p.parallelismValue()
	case op.Verb == ast.SetRetention:
		op.Value = p.retention()
	case kind == ident.KindPlacement:
		op.Value = p.placementValue(op.Verb)
	case k != nil:
		op.Value = p.operatorValue(k, op.Verb)
	default:
		op.Value = p.declarationValue(kind, op.Verb)
	}
	op.Node = p.from(start)
	return op
}

// atBareAdd reports whether `ADD name type` begins here, without the keyword COLUMN.
func (p *parser) atBareAdd() bool {
	name := p.peek()
	return p.is("ADD") && !name.IsWord("COLUMN", "FIELD") && lex.After(p.src, name).Kind == lex.Word
}

// alterTarget parses the name of a field of a schema, or of a relay of an operator.
func (p *parser) alterTarget(kind ident.Kind) ast.Text {
	class := nameClass(ident.KindRelay)
	switch {
	case kind.Wire():
		name, span := p.spelling("field")
		return ast.Text{Value: name, Span: span}
	case kind == ident.KindSchema:
		class = "field"
	}
	name := p.ident(class)
	return ast.Text{Value: string(name.Name), Span: name.Span}
}

// declarationValue parses the value of an operation on a schema, wire schema, relay or table.
func (p *parser) declarationValue(kind ident.Kind, verb ast.Verb) any {
	switch verb {
	case ast.AddField:
		if kind == ident.KindSchema {
			return p.fieldDecl()
		}
		return p.wireField(kind)
	case ast.AddColumn:
		return p.addedColumn()
	case ast.RenameField:
		return p.alterTarget(kind)
	case ast.SetType:
		if kind == ident.KindSchema {
			t, _ := p.fieldType()
			return t
		}
		return p.wireType(kind)
	case ast.SetWireMode:
		return choose(p, wireModes)
	case ast.SetCapacity:
		return p.capacity()
	case ast.SetSchema:
		return p.named(ident.KindSchema)
	case ast.SetBranched:
		return p.named(ident.KindBranch)
	}
	return nil
}

// operatorValue parses the value of an operation on an operator, with the parsers of CREATE.
func (p *parser) operatorValue(k *ast.Kind, verb ast.Verb) any {
	switch start := p.tok.Span.Offset; verb {
	case ast.AddInput:
		return p.input(k.Kind)
	case ast.SetInputWhere:
		return p.expr()
	case ast.SetBranched:
		return p.named(ident.KindBranch)
	case ast.AddRoute, ast.ReplaceRoute:
		return p.route(k)
	case ast.SetGeneralError, ast.SetGlobalError:
		return choose(p, generalPolicies)
	case ast.SetSource:
		return p.source()
	case ast.SetEncode:
		return p.encoding()
	case ast.SetDecode:
		return p.coding()
	case ast.SetTimestamp:
		return *p.timestampBody(start)
	case ast.SetSink:
		return p.sink()
	case ast.SetMode:
		prefix, mode := p.prefixedMode(ast.ModePrefixes, ast.SinkModes, true)
		return p.sinkMode(prefix, mode, ast.SinkModes)
	case ast.SetCommit:
		var c ast.Connection
		p.phraseBody(ast.CommitPhrase, start, settings{connection: &c})
		return c.Options
	case ast.SetQuiesce:
		return p.quiesce(ast.QuiesceModes)
	case ast.SetBatch:
		return p.batchBody(start)
	case ast.SetClient:
		return p.named(ident.KindClient)
	case ast.SetFlush:
		return p.flushBody(start)
	case ast.SetRejectedState:
		return choose(p, rejectedPolicies)
	case ast.SetResource:
		m := ast.ModuleRef{Resource: p.named(ident.KindResource), Version: p.version()}
		const hint = "FILE 'module.wasm' names the module inside the version; REBIND RESOURCE changes the version alone"
		p.advising(hint, func() { p.expect("FILE") })
		m.File = p.text()
		return m
	case ast.SetCollect:
		return p.collect(start)
	case ast.AddDependency:
		return p.dependency()
	case ast.SetAbsence:
		return p.absencePolicy()
	case ast.SetIdleTimeout:
		return p.duration("IDLE TIMEOUT")
	case ast.SetLateness:
		return p.durationOrZero()
	case ast.SetMaxState:
		return p.size()
	case ast.SetTimeouts:
		return p.timeouts()
	case ast.SetStateSource:
		return p.named(ident.KindRelay)
	}
	// "SET" and the words of a clause take the value of that clause, as in CREATE.
	for _, c := range k.Clauses {
		if verb == ast.Verb("SET "+c.Words) {
			def := k.New(ast.Attached)
			p.clause(k, c, def)
			return reflect.ValueOf(c.In(def)).Elem().Interface()
		}
	}
	return nil
}

// atNextOperation reports whether the current token is a comma that ends an operation of an ALTER.
// A comma inside an expression never does.
func (p *parser) atNextOperation() bool {
	if !p.altering || p.depth > 0 || p.tok.Kind != lex.Sign || p.tok.Text != "," {
		return false
	}
	next := lex.Next(p.src, p.tok.Span.End())
	return next.Kind == lex.Word && operationWords[strings.ToUpper(next.Text)]
}
