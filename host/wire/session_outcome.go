// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"cmp"
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/wire/gen/sessionfb"
)

// stages maps the numbers of the schema to the stages of fault; zero is no stage.
var stages = [...]fault.Stage{
	sessionfb.StageLex: fault.StageLex, sessionfb.StageParse: fault.StageParse, sessionfb.StageResolve: fault.StageResolve,
	sessionfb.StageCheck: fault.StageCheck, sessionfb.StagePlan: fault.StagePlan, sessionfb.StageAdmit: fault.StageAdmit,
	sessionfb.StageApply: fault.StageApply, sessionfb.StageActivate: fault.StageActivate,
}

// outcomeSize sums the strings of an outcome: a lower bound of its frame.
func outcomeSize(o *CommandOutcome) int {
	size := len(o.Reference) + len(o.Text) + len(o.Data) + len(o.Domain)
	for i := range o.Statements {
		size += len(o.Statements[i].Text) + len(o.Statements[i].Data)
	}
	size += diagnosticsSize(o.Diagnostics)
	if o.Returned != nil {
		size += len(o.Returned.Message)
	}
	if o.Commit != nil {
		for i := range o.Commit.Operations {
			size += len(o.Commit.Operations[i].Text) + diagnosticsSize(o.Commit.Operations[i].Diagnostics)
		}
	}
	return size
}

func diagnosticsSize(list fault.Diagnostics) (size int) {
	for i := range list {
		size += len(list[i].Message) + len(list[i].Hint)
	}
	return size
}

func outcomeT(o *CommandOutcome) *sessionfb.CommandOutcomeT {
	t := &sessionfb.CommandOutcomeT{Disposition: new(sessionfb.Disposition(o.Disposition)), Reference: o.Reference, AlreadyExisted: o.AlreadyExisted,
		Recovered: o.Recovered, Text: clean(o.Text), Data: o.Data, Domain: o.Domain, UnknownCause: sessionfb.UnknownCause(o.UnknownCause),
		Statements: packed(o.Statements, statementT), Diagnostics: packed(o.Diagnostics, diagnosticT)}
	t.Warnings = packWarnings(o.Warnings)
	t.Returned = packReturned(o.Returned)
	if c := o.Commit; c != nil {
		t.Commit = &sessionfb.CommitReportT{Applied: c.Applied, Failed: c.Failed, Operations: packed(c.Operations, operationT)}
	}
	if o.Transaction != (Transaction{}) {
		t.Transaction = &sessionfb.TransactionT{State: sessionfb.TransactionState(o.Transaction.State), Reference: o.Transaction.Reference}
	}
	return t
}

func statementT(s StatementResult) *sessionfb.StatementResultT {
	return &sessionfb.StatementResultT{Index: s.Index, Disposition: new(sessionfb.Disposition(s.Disposition)), Text: clean(s.Text),
		AlreadyExisted: s.AlreadyExisted, Data: s.Data}
}

func operationT(o OperationResult) *sessionfb.OperationResultT {
	return &sessionfb.OperationResultT{Number: o.Number, Fate: new(sessionfb.Fate(o.Fate)), Text: clean(o.Text),
		Diagnostics: packed(o.Diagnostics, diagnosticT)}
}

func diagnosticT(d fault.Diagnostic) *sessionfb.DiagnosticT {
	t := &sessionfb.DiagnosticT{Code: string(d.Code), Message: clean(d.Message), Hint: clean(d.Hint), Expected: packed(d.Expected, clean)}
	if number := slices.Index(stages[:], d.Stage); number > 0 {
		t.Stage = new(sessionfb.Stage(number))
	}
	if d.Located {
		t.Offset, t.Length = new(clamp(d.Span.Offset)), new(clamp(d.Span.Length))
	}
	for _, r := range d.Related {
		t.Related = append(t.Related, &sessionfb.RelatedT{Domain: string(r.Domain), Kind: uint16(r.Kind), Name: string(r.Name)})
	}
	return t
}

func clamp(n int) uint32 { return uint32(max(0, min(n, math.MaxInt32))) }

// outcomeReader reads the parts of an outcome and keeps the first rule that they break.
type outcomeReader struct{ broken string }

func outcome(x *sessionfb.CommandOutcome) (CommandOutcome, error) {
	var r outcomeReader
	o := CommandOutcome{Disposition: Disposition(*x.Disposition()), Reference: string(x.Reference()), AlreadyExisted: x.AlreadyExisted(),
		Recovered: x.Recovered(), Text: string(x.Text()), Data: string(x.Data()), Domain: string(x.Domain()), UnknownCause: UnknownCause(x.UnknownCause()),
		Statements: listed(x.StatementsLength(), x.Statements, statement), Diagnostics: listed(x.DiagnosticsLength(), x.Diagnostics, r.diagnostic)}
	o.Warnings = listed(x.WarningsLength(), x.Warnings, readWarning)
	o.Returned = r.returned(x.Returned(nil))
	if c := x.Commit(nil); c != nil {
		o.Commit = &CommitReport{Applied: c.Applied(), Failed: c.Failed(), Operations: listed(c.OperationsLength(), c.Operations, r.operation)}
	}
	if t := x.Transaction(nil); t != nil {
		o.Transaction = Transaction{State: TransactionState(t.State()), Reference: string(t.Reference())}
	}
	if r.broken != "" {
		return o, invalid(r.broken)
	}
	return o, nil
}

func statement(x *sessionfb.StatementResult) StatementResult {
	return StatementResult{Index: x.Index(), Disposition: Disposition(*x.Disposition()), Text: string(x.Text()),
		AlreadyExisted: x.AlreadyExisted(), Data: string(x.Data())}
}

func (r *outcomeReader) operation(x *sessionfb.OperationResult) OperationResult {
	return OperationResult{Number: x.Number(), Fate: Fate(*x.Fate()), Text: string(x.Text()),
		Diagnostics: listed(x.DiagnosticsLength(), x.Diagnostics, r.diagnostic)}
}

func (r *outcomeReader) diagnostic(x *sessionfb.Diagnostic) fault.Diagnostic {
	d := fault.Diagnostic{Code: fault.Code(x.Code()), Message: string(x.Message()), Hint: string(x.Hint())}
	if stage := x.Stage(); stage != nil {
		d.Stage = stages[*stage]
	}
	switch offset, length := x.Offset(), x.Length(); {
	case offset == nil && length == nil:
	case offset == nil || length == nil:
		r.broken = cmp.Or(r.broken, "a diagnostic has half a span")
	case max(*offset, *length) > math.MaxInt32:
		r.broken = cmp.Or(r.broken, "a diagnostic's span is out of range")
	default:
		d.Located, d.Span = true, fault.Span{Offset: int(*offset), Length: int(*length)}
	}
	if n := x.ExpectedLength(); n > 0 {
		d.Expected = make([]string, n)
		for i := range n {
			d.Expected[i] = string(x.Expected(i))
		}
	}
	d.Related = listed(x.RelatedLength(), x.Related, r.related)
	return d
}

func (r *outcomeReader) related(x *sessionfb.Related) ident.Ref {
	if x.Kind() > math.MaxUint8 {
		r.broken = cmp.Or(r.broken, "a diagnostic names an object kind out of range")
	}
	return ident.Ref{Domain: ident.Domain(x.Domain()), Kind: ident.Kind(x.Kind()), Name: ident.Name(x.Name())}
}
