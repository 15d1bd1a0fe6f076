// SPDX-License-Identifier: Apache-2.0

package print

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

// createNode prints a node by its row in ast.Kinds.
func (p *printer) createNode(k *ast.Kind, def ast.Definition) {
	head := "CREATE "
	if a := ast.AttachmentOf(def); a != nil {
		head += a.String() + " "
	}
	p.line(0, head+k.String()+" "+name(def.Head().Name))
	for _, c := range k.Clauses {
		if !c.Excluded(def) {
			p.clause(k, c.Words+" ", c.In(def))
		}
	}
}

// Clause returns the value of a clause of def on one line, without the clause's words. It is empty for a
// clause that was left out.
func Clause(k *ast.Kind, c ast.Clause, def ast.Definition) string {
	var p printer
	p.clause(k, "", c.In(def))
	lines := strings.Split(p.b.String(), "\n")
	for i, line := range lines {
		lines[i] = strings.TrimSpace(line)
	}
	return strings.TrimSpace(strings.Join(lines, " "))
}

// clause prints a clause by its shape; nothing for one that was left out.
func (p *printer) clause(k *ast.Kind, words string, value any) {
	switch v := value.(type) {
	case *ast.Ident:
		p.line(2, words+name(*v))
	case **ast.Ident:
		if *v != nil {
			p.line(2, words+name(**v))
		}
	case *ast.Text:
		p.line(2, words+text(v.Value))
	case *ast.Uint:
		p.line(2, words+strconv.FormatUint(v.Value, 10))
	case *ast.Parallelism:
		p.b.WriteString(parallelism(*v))
	case *ast.Size:
		p.line(2, words+v.Text)
	case **ast.Size:
		if *v != nil {
			p.line(2, words+(*v).Text)
		}
	case *ast.Duration:
		p.line(2, words+v.Text)
	case *[]ast.Expr:
		p.clauseList(words, exprs(*v))
	case *ast.Calls:
		p.clauseList(words, computeCalls(*v))
	case *[]ast.OrderKey:
		p.clauseList(words, rankerOrder(*v))
	case **ast.Duration:
		if *v != nil {
			p.line(2, words+(*v).Text)
		}
	case **ast.Uint:
		if *v != nil {
			p.clause(k, words, *v)
		}
	case *bool:
		if *v {
			p.line(2, cmp.Or(strings.TrimSpace(words), "yes"))
		}
	case *ast.JoinType:
		p.line(2, words+v.String())
	case **ast.JoinTimes:
		if *v != nil {
			p.line(2, words+joinTimes(*v))
		}
	case *ast.Dependencies:
		p.dependencies(*v)
	case *ast.WindowShape:
		p.line(2, WindowShape(*v))
	case *ast.WindowTiming:
		p.windowTiming(*v)
	case *ast.Match:
		p.line(2, words+v.String())
	case *ast.Timeouts:
		p.line(2, words+timeouts(*v))
	case *ast.Expr:
		if *v != nil {
			p.line(2, words+Expr(*v))
		}
	case *ast.Version:
		p.b.WriteString(" " + version(*v))
	case *ast.Inputs:
		if len(v.From) > 0 {
			p.inputs(strings.TrimLeft(words+"FROM", " "), *v)
		}
	case *ast.BranchDecl:
		if !v.Omitted {
			p.line(2, branch(*v))
		}
	case *[]ast.Route:
		for _, r := range *v {
			p.route(r, k.Routes)
		}
	case *ast.Source:
		p.source(*v)
	case *ast.Coding:
		p.line(2, words+coding(*v))
	case *ast.Sink:
		p.sink(*v)
	case **ast.Timestamp:
		if *v != nil {
			p.line(2, timestamp(**v))
		}
	case *ast.Construct:
		p.construct(2, *v)
	case *ast.Invoke:
		p.invoke(*v)
	case **ast.Batch:
		if *v != nil {
			p.line(2, "BATCH "+batch(**v))
		}
	case *ast.Flush:
		p.flush(2, *v)
	case *ast.MessagePolicy:
		p.messagePolicy(2, *v)
	case *ast.GeneralPolicy:
		if !v.Omitted {
			p.line(2, "ON GENERAL ERROR "+v.Policy.String())
		}
	case *ast.ModelLimits:
		p.modelLimits(*v)
	case *[]ast.TensorInput:
		p.tensorInputs(words, *v)
	case *[]ast.Tensor:
		p.tensorOutputs(words, *v)
	case *ast.GuestPolicies:
		p.line(2, "ON REJECTED STATE "+v.OnRejected.String())
		p.line(2, "ON GLOBAL ERROR "+v.OnGlobal.Policy.String())
	default:
		panic(fmt.Sprintf("print: no form for %T", v))
	}
}

func timestamp(t ast.Timestamp) string {
	switch {
	case t.At != nil:
		return "TIMESTAMP AT " + field(t.At.Name)
	case t.Expr != nil:
		return "TIMESTAMP AT " + Expr(t.Expr)
	}
	return "TIMESTAMP NOW"
}
