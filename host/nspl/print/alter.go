// SPDX-License-Identifier: Apache-2.0

package print

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

func (p *printer) alter(s *ast.Alter) {
	if s.Refresh {
		p.line(0, "REFRESH MATERIALIZED VIEW "+objectName(s.Kind, s.Name)+acceptLoss(s.AcceptLoss))
		return
	}
	items := make([]string, len(s.Ops))
	for i, op := range s.Ops {
		items[i] = string(op.Verb)
		if op.Target.Value != "" {
			items[i] = strings.Replace(items[i], "%", spelling(op.Target.Value), 1)
		}
		if op.Value != nil {
			items[i] += " " + p.alterValue(s.Kind, op.Value)
		}
	}
	p.list(0, "ALTER "+s.Kind.String()+ifExists(s.IfExists)+" "+name(s.Name), items)
}

func (p *printer) alterValue(kind ident.Kind, value any) string {
	// Clauses are printed as in CREATE, less the leading keyword that the verb already has.
	clause, keyword := printer{mask: p.mask}, ""
	switch v := value.(type) {
	case ast.Route:
		clause.route(v, ast.KindOf(kind).Routes)
	case ast.Source:
		clause.source(v)
		keyword = "FROM "
	case ast.Sink:
		clause.sink(v)
		keyword = "TO "
	case ast.SinkMode:
		clause.delivery(v, nil)
		keyword = "MODE "
	case ast.Map:
		return strings.TrimPrefix(strings.Join(phraseWords(ast.CommitPhrase, ast.Connection{Options: v}), " "), "COMMIT EACH ")
	case ast.Flush:
		clause.flush(0, v)
		keyword = "FLUSH "
	default:
		return simpleValue(value)
	}
	return strings.TrimPrefix(strings.TrimLeft(clause.b.String(), " "), keyword)
}

func simpleValue(value any) string {
	switch v := value.(type) {
	case ast.FieldDecl:
		return fieldDecl(v)
	case ast.Labels:
		return labelList(v)
	case ast.Retention:
		return Retention(v.OrNil())
	case ast.AddedValue:
		return addedValue(v)
	case ast.AddedColumn:
		return v.Text.Value
	case ast.Redefinition:
		return redefinition(v)
	case ast.WireField:
		return wireField(v)
	case ast.Text:
		return spelling(v.Value)
	case ast.Ident:
		return name(v)
	case ast.Uint:
		return strconv.FormatUint(v.Value, 10)
	case ast.Parallelism:
		return strconv.Itoa(v.Count())
	case ast.Corridor:
		return corridor(v)
	case ast.Size:
		return v.Text
	case ast.Duration:
		return v.Text
	case []ast.Expr:
		return strings.Join(exprs(v), ", ")
	case ast.Collect:
		return collect(v)
	case ast.Dependency:
		return name(v.Relay) + " " + absencePolicy(v.OnAbsent)
	case ast.AbsencePolicy:
		return absencePolicy(v)
	case ast.Timeouts:
		return timeouts(v)
	case ast.Input:
		return input(v)
	case ast.Expr:
		return Expr(v)
	case ast.Coding:
		return coding(v)
	case ast.Quiesce:
		return Quiesce(v)
	case ast.Batch:
		return batch(v)
	case ast.Timestamp:
		return strings.TrimPrefix(timestamp(v), "TIMESTAMP ")
	case ast.ModuleRef:
		return name(v.Resource) + " " + version(v.Version) + " FILE " + text(v.File.Value)
	case ast.WireType, fmt.Stringer:
		return fmt.Sprint(v)
	}
	panic(fmt.Sprintf("print: no form for %T", value))
}

func describeTransaction(s *ast.DescribeTransaction) string {
	line := "DESCRIBE TRANSACTION"
	if s.ID != nil {
		line += " " + text(s.ID.Value)
	}
	if s.Operation != nil {
		line += " OPERATION " + strconv.FormatUint(s.Operation.Value, 10)
	}
	return line + format(s.Format)
}

// acceptLoss returns the clause ACCEPT LOSS with a space before it, or "".
func acceptLoss(accepts bool) string {
	if accepts {
		return " ACCEPT LOSS"
	}
	return ""
}
