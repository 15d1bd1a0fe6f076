// SPDX-License-Identifier: Apache-2.0

package main

// #include "objects.h"
import "C"

import (
	"cmp"
	"context"
	"strings"

	"github.com/nervix-go/nervix/capi/internal/settings"
	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/client/report"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/wire"
)

// execute runs a statement; every outcome but a completed one is an error.
func (s *session) execute(ctx context.Context, command client.Command) (client.Outcome, error) {
	if err := settings.UTF8(command.Text); err != nil {
		return client.Outcome{}, badArgument("statement", err)
	}
	if err := settings.UTF8(command.Parameters); err != nil {
		return client.Outcome{}, badArgument("parameters", err)
	}
	if _, err := ident.ParseReference(command.Reference); command.Reference != "" && err != nil {
		return client.Outcome{}, badArgument("reference", err)
	}
	if command.Text == "" { // no frame can carry it; the answer is the node's for a blank one
		return client.Outcome{}, newFailure(C.NX_ERR_REFUSED, fault.RequestEmpty, "the request contains no statement")
	}
	head := headOf(command.Text)
	switch head { // sent as text, these would change what the node tells behind the back of the client
	case [4]string{"ATTACH", "DOMAIN", "CLOCK"}:
		return client.Outcome{Text: "the session follows the clock of domain " + command.Domain}, s.attachClock(ctx, command.Domain)
	case [4]string{"DETACH", "DOMAIN", "CLOCK"}:
		return client.Outcome{Text: "the session no longer follows the clock of domain " + command.Domain},
			s.detachClock(ctx, command.Domain)
	}
	outcome, err := s.client.Execute(ctx, command)
	switch {
	case err != nil:
		return outcome, err
	case outcome.Disposition != client.Completed:
		return outcome, notCompleted(command.Text, outcome)
	case head[0] == "USE":
		s.domain.Store(new(outcome.Domain))
	}
	return outcome, nil
}

// query starts a query. parameters is the text of wire.Parameters.
func (s *session) query(ctx context.Context, domain, statement, parameters string) (*client.Result, error) {
	encoded, err := wire.ParseParameters(parameters)
	if err != nil {
		return nil, badArgument("parameters", err)
	}
	return s.client.Query(ctx, domain, statement, encoded)
}

// headOf gives the first tokens of a text: words in upper case, "?" for others. Semicolons count only where something follows them.
func headOf(text string) (head [4]string) {
	n, ended := 0, false
	for t := lex.First(text, 0); t.Kind != lex.EOF && n < len(head); t = lex.After(text, t) {
		switch {
		case isSemicolon(t):
			ended = n > 0
		case t.Kind == lex.Word && !ended:
			head[n], n = strings.ToUpper(t.Text), n+1
		default:
			head[n], n = "?", n+1
		}
	}
	return head
}

func isSemicolon(t lex.Token) bool { return t.Kind == lex.Sign && t.Text == ";" }

// spanOf is the statement without the comments and semicolons around it.
func spanOf(text string) fault.Span {
	t := lex.First(text, 0)
	span := t.Span
	for ; t.Kind != lex.EOF; t = lex.After(text, t) {
		if !isSemicolon(t) {
			span = span.Cover(t.Span)
		}
	}
	return span
}

// notCompleted is the failure of an outcome that is failed or unknown. Its first diagnostic names it, and the report has all.
func notCompleted(text string, outcome client.Outcome) *failure {
	f := newFailure(C.NX_ERR_REFUSED, fault.CLIRejected, cmp.Or(outcome.Text, "the node rejected the statement without a reason"))
	if outcome.Disposition == client.Unknown {
		f = newFailure(C.NX_ERR_UNCERTAIN, fault.ControlUncertain, "it is not known whether the statement took effect: "+outcome.Cause)
	}
	f.reference = outcome.Reference
	if len(outcome.Diagnostics) == 0 {
		return f
	}
	var shown strings.Builder
	source, whole := report.NewSource(text), spanOf(text)
	for _, d := range outcome.Diagnostics {
		if !d.Located || d.Span.End() > len(text) {
			d.Span, d.Located = whole, true
		}
		shown.WriteString(source.Render(d))
	}
	if outcome.Text != "" {
		shown.WriteString(strings.TrimSuffix(outcome.Text, "\n") + "\n")
	}
	f.code, f.message, f.report = outcome.Diagnostics[0].Code, source.Message(outcome.Diagnostics[0]), shown.String()
	f.sqlState = client.SQLState(outcome.Diagnostics)
	return f
}
