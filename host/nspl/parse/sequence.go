// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"math"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// identity parses GENERATED .. AS IDENTITY.
func (p *parser) identity() *ast.Identity {
	p.expect("GENERATED")
	identity := &ast.Identity{Always: p.accept("ALWAYS"), Start: 1, Increment: 1}
	if !identity.Always {
		p.expect("BY DEFAULT")
	}
	p.expect("AS IDENTITY")
	p.identityOptions(identity)
	return identity
}

func (p *parser) checkIdentityType(at fault.Span, t types.Type) {
	if t.Scalar != types.I16 && t.Scalar != types.I32 && t.Scalar != types.I64 {
		p.unsupportedAt(at, "an identity of this type", "use SMALLINT, INTEGER or BIGINT")
	}
}

// sequenceType parses what follows the option AS.
func (p *parser) sequenceType() types.Type {
	at := p.tok.Span
	t := p.sqlType()
	p.checkIdentityType(at, t)
	return t
}

// identityOptions parses the optional parentheses after IDENTITY or SERIAL.
func (p *parser) identityOptions(identity *ast.Identity) {
	for open := p.skipSign("("); open && !p.acceptSign(")"); {
		if p.skipWords("SEQUENCE", "NAME") {
			for more := true; more; more = p.skipSign(".") { // the schema is that of the table
				identity.Name = p.anySQLName(classNewName).Text
			}
		} else if p.skipWord("AS") {
			identity.Bits = p.sequenceType().Scalar.Bits()
		} else if p.skipWords("OWNED", "BY") {
			p.expect("NONE")
			identity.Unowned = true
		} else {
			p.sequenceOption(identity)
		}
	}
}

// sequenceOption parses one option.
func (p *parser) sequenceOption(identity *ast.Identity) {
	switch {
	case p.accept("START"):
		p.skipWord("WITH")
		identity.Start = p.sequenceNumber()
	case p.accept("INCREMENT"):
		p.skipWord("BY")
		identity.Increment = p.sequenceNumber()
	case p.skipWord("CACHE"):
		p.sequenceNumber()
	case p.skipWord("MINVALUE"): // without CYCLE, it only supplies the start
		identity.Start = max(identity.Start, p.sequenceNumber())
	case p.skipWord("MAXVALUE"):
		identity.Max = p.sequenceNumber()
	case p.skipWords("NO", "MINVALUE"), p.skipWords("NO", "MAXVALUE"), p.skipWords("NO", "CYCLE"):
	default:
		p.unsupported("this option of a sequence", "use only START WITH, INCREMENT BY and MAXVALUE")
	}
}

func (p *parser) sequenceNumber() int64 {
	if p.tok.Kind != lex.Int || p.tok.Value == 0 || p.tok.Value > math.MaxInt64 {
		p.unsupported("this value in a sequence", "write a positive BIGINT")
	}
	return int64(p.number().Value)
}

func (p *parser) createSequence() ast.TableCommand {
	s := &ast.CreateSequence{IfNotExists: p.acceptIfNotExists()}
	s.Name = p.sqlObject(ident.KindTable)
	s.Column.TypeText = "bigint"
	identity := &ast.Identity{Always: true, Start: 1, Increment: 1, Name: Spelling(p.src, s.Name)}
	for !p.atEnd() {
		switch {
		case p.skipWord("AS"):
			start := p.tok.Span.Offset
			p.sequenceType()
			s.Column.TypeText = p.src[start:p.end]
		case p.skipWords("OWNED", "BY"):
			s.Owner = p.sequenceOwner(s.Name)
		default:
			p.sequenceOption(identity)
		}
	}
	s.Column.Identity = identity
	return s
}

// sequenceOwner parses what follows OWNED BY.
func (p *parser) sequenceOwner(sequence ast.Ident) *ast.OwnSequence {
	s := &ast.OwnSequence{Name: sequence}
	if p.peek().IsSign(".") || !p.skipWord("NONE") {
		s.Table, s.Column = p.qualifiedColumn()
	}
	return s
}

func (p *parser) alterSequence() ast.TableCommand {
	ifExists := p.acceptIfExists()
	name := p.sqlObject(ident.KindTable)
	switch {
	case p.skipWords("OWNED", "BY"):
		return p.sequenceOwner(name)
	case p.skipWords("RENAME", "TO"):
		return &ast.RenameSequence{Name: name, IfExists: ifExists, To: p.anySQLName(classNewName)}
	case !p.is("RESTART"):
		p.unsupported("this change of a sequence", "use RESTART, RENAME TO or OWNED BY")
	}
	return p.restartSequence(name, ast.SQLName{})
}

func (p *parser) dropSequence() ast.TableCommand {
	s := &ast.DropSequence{IfExists: p.acceptIfExists()}
	for more := true; more; more = p.acceptSign(",") {
		p.countOperand()
		s.Names = append(s.Names, p.sqlObject(ident.KindTable))
	}
	s.Cascade = !p.skipWord("RESTRICT") && p.accept("CASCADE")
	return s
}
