// SPDX-License-Identifier: Apache-2.0

package control

import (
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// judge applies the request rules before anything is done: the number of statements, and what may stand beside what. bound says that the
// session has an open transaction.
func judge(list []parse.Parsed, bound bool) fault.Diagnostics {
	if len(list) == 0 {
		return fault.Diagnostics{complaint(fault.StageAdmit, fault.RequestEmpty, "the request holds no statement")}
	}
	if len(list) == 1 {
		return judgeOne(list[0], bound)
	}
	first := ast.TraitsOf(list[0].Stmt).Class
	if !bound && first != ast.ClassBegin {
		for i, p := range list {
			if k := ast.TraitsOf(p.Stmt).Class; k == ast.ClassSession || k.Elsewhere() {
				return fault.Diagnostics{alone(i, p)}
			}
		}
		return fault.Diagnostics{complaintAt(fault.StageAdmit, fault.RequestSeveral, list[1].Span,
			fmt.Sprintf("the request holds %d statements and does not begin a transaction; nothing was applied", len(list)))}
	}
	for i, p := range list {
		k := ast.TraitsOf(p.Stmt).Class
		switch {
		case k == ast.ClassBegin && (i > 0 || bound):
			return fault.Diagnostics{complaintAt(fault.StageAdmit, fault.TransactionActive, p.Span, fmt.Sprintf("statement %d: a transaction is open already", i+1))}
		case k == ast.ClassBegin:
		case k == ast.ClassEnd && i < len(list)-1:
			return fault.Diagnostics{complaintAt(fault.StageAdmit, fault.RequestSeveral, list[i+1].Span,
				fmt.Sprintf("statement %d follows the end of the transaction; nothing was applied", i+2))}
		case k == ast.ClassEnd:
		case k.Reads() || k == ast.ClassClient:
			return fault.Diagnostics{alone(i, p)}
		case !k.Queueable():
			return fault.Diagnostics{content(i, p)}
		}
	}
	return nil
}

func judgeOne(p parse.Parsed, bound bool) fault.Diagnostics {
	switch k := ast.TraitsOf(p.Stmt).Class; {
	case k == ast.ClassOther:
		return fault.Diagnostics{complaintAt(fault.StageAdmit, fault.RequestUnsupported, p.Span, "this statement cannot be executed here")}
	case bound && k == ast.ClassBegin:
		return fault.Diagnostics{complaintAt(fault.StageAdmit, fault.TransactionActive, p.Span, "a transaction is open already")}
	case k.Elsewhere():
		return fault.Diagnostics{misplaced(p, bound)}
	case bound && k == ast.ClassCluster:
		return fault.Diagnostics{content(0, p)}
	case !bound && k == ast.ClassEnd:
		return fault.Diagnostics{complaintAt(fault.StageAdmit, fault.TransactionNone, p.Span, "no transaction is open in this session")}
	}
	if _, use := p.Stmt.(*ast.Use); use && bound {
		return fault.Diagnostics{complaintAt(fault.StageAdmit, fault.TransactionActive, p.Span, "USE is refused while a transaction is open")}
	}
	return nil
}

// misplaced answers what came as a command and belongs into a request or a call of its own.
func misplaced(p parse.Parsed, bound bool) fault.Diagnostic {
	switch one := p.Stmt.(type) {
	case *ast.Upload:
		return complaintAt(fault.StageAdmit, fault.RequestClient, p.Span,
			"UPLOAD RESOURCE "+string(one.Resource.Name)+" reads files of the client's machine, so the client executes it; the server got only its text")
	case *ast.DetachDomainClock:
		return clockRequest(p, "DETACH", bound)
	default:
		return clockRequest(p, "ATTACH", bound)
	}
}

func clockRequest(p parse.Parsed, word string, bound bool) fault.Diagnostic {
	if bound {
		return complaintAt(fault.StageAdmit, fault.TransactionActive, p.Span, word+" DOMAIN CLOCK is refused while a transaction is open")
	}
	return complaintAt(fault.StageAdmit, fault.RequestSession, p.Span, word+" DOMAIN CLOCK is a request of the session, not a command")
}

func alone(i int, p parse.Parsed) fault.Diagnostic {
	return complaintAt(fault.StageAdmit, fault.RequestAlone, p.Span, fmt.Sprintf("statement %d must be the only one of its request; nothing was applied", i+1))
}

func content(i int, p parse.Parsed) fault.Diagnostic {
	return complaintAt(fault.StageAdmit, fault.TransactionContent, p.Span, fmt.Sprintf("statement %d cannot be part of a transaction; nothing was applied", i+1))
}
