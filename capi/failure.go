// SPDX-License-Identifier: Apache-2.0

package main

// #include "objects.h"
import "C"

import (
	"cmp"
	"strings"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/fault"
)

// failure is a status other than NX_OK, with the content of its nx_error.
type failure struct {
	status                     C.nx_status
	code                       fault.Code
	message, report, reference string
	sqlState                   string
}

func (f *failure) Error() string { return f.message }

var (
	errTimeout     = &failure{status: C.NX_TIMEOUT, message: "the call timed out"}
	errInterrupted = &failure{status: C.NX_INTERRUPTED, message: "the session was interrupted"}
	errDone        = &failure{status: C.NX_DONE, message: "the query has no more rows"}
	errMemory      = &failure{status: C.NX_ERR_MEMORY}
	errReleased    = newFailure(C.NX_ERR_ENDED, fault.SessionClosed, "the session was released")
	errNoDomain    = newFailure(C.NX_ERR_ARGUMENT, fault.DomainUnselected, "domain is NULL or empty, and the session has none")
)

// hints replace those of the catalogue that speak to users of the command line.
var hints = map[fault.Code]string{
	fault.ContextMissing:          `name one with NERVIX_CONTEXT or the setting "context"; nervixd writes context.json into its data directory`,
	fault.SessionUnauthenticated:  `check the settings "user" and "password", or those in the context file; with "server" alone no context file is read`,
	fault.SessionDomainUnknown:    "LIST DOMAINS names the domains",
	fault.SessionClockNotAttached: "call nx_session_attach_clock first",
	fault.SessionClockAttached:    "nx_session_domain_clock returns the clock",
	fault.ControlUncertain:        "repeat the statement under nx_error_reference to learn its result",
	fault.DomainUnselected:        `name a domain, or open the session with the setting "domain"`,
	fault.DomainStopped:           "START the domain, then ask for its clock again",
	fault.ClockUnpaced:            "use nx_domain_clock_logical_at",
	fault.ClockStale:              "nx_session_domain_clock returns the current generation",
}

func newFailure(status C.nx_status, code fault.Code, message string) *failure {
	return hintedFailure(status, code, message, hints[code])
}

// clientHint returns the hint for an error of the client. Unlike a clock, a stream ends with STOP.
func clientHint(code fault.Code) string {
	if code == fault.DomainStopped {
		return "START the domain, then open a new producer or consumer"
	}
	return hints[code]
}

// hintedFailure uses the catalogue's hint if hint is empty.
func hintedFailure(status C.nx_status, code fault.Code, message, hint string) *failure {
	d := fault.Diagnostic{Code: code, Message: message, Hint: cmp.Or(hint, fault.Lookup(code).Hint)}
	sqlState := client.SQLState(fault.Diagnostics{d})
	return &failure{status: status, code: code, message: message, report: d.Render(""), sqlState: sqlState}
}

func badArgument(name string, problem error) *failure {
	return newFailure(C.NX_ERR_ARGUMENT, fault.ArgumentInvalid, name+": "+problem.Error())
}

// failureOf judges by the outermost error: an uncertain statement has a timeout or a lost connection among its causes, and is neither.
func failureOf(err error) *failure {
	switch e := err.(type) {
	case *failure:
		return e
	case *client.Error:
		code := fault.Code(e.Code())
		f := hintedFailure(statusOfKind(e.Kind), code, e.Error(), cmp.Or(e.Hint, clientHint(code)))
		f.reference = e.Reference
		return f
	case *fault.Error:
		return newFailure(statusOfFault(e.Code), e.Code, strings.TrimSuffix(e.Error(), " ["+string(e.Code)+"]"))
	}
	panic("an error without a code: " + err.Error())
}

func statusOfKind(kind error) C.nx_status {
	switch kind {
	case client.ErrAddress, client.ErrArgument:
		return C.NX_ERR_ARGUMENT
	case client.ErrConnect:
		return C.NX_ERR_CONNECT
	case client.ErrTLS:
		return C.NX_ERR_TLS
	case client.ErrAuthentication:
		return C.NX_ERR_AUTHENTICATION
	case client.ErrProtocol:
		return C.NX_ERR_PROTOCOL
	case client.ErrUncertain, client.ErrReplyTooLarge:
		return C.NX_ERR_UNCERTAIN
	case client.ErrClosed, client.ErrEnded:
		return C.NX_ERR_ENDED
	case client.ErrStale:
		return C.NX_ERR_STALE
	case client.ErrSchema:
		return C.NX_ERR_SCHEMA
	}
	return C.NX_ERR_REFUSED
}

// statusOfFault: faults come from the settings and from clocks.
func statusOfFault(code fault.Code) C.nx_status {
	switch code {
	case fault.SettingUnknown, fault.SettingInvalid, fault.ContextMissing, fault.ContextInvalid:
		return C.NX_ERR_ARGUMENT
	case fault.ClockStale:
		return C.NX_ERR_STALE
	}
	return C.NX_ERR_CLOCK
}
