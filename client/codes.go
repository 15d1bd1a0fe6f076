// SPDX-License-Identifier: Apache-2.0

package client

import (
	"cmp"
	"context"
	"errors"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/sqlstate"
)

var codeOfKind = map[error]fault.Code{
	ErrAddress:           fault.SessionAddress,
	ErrConnect:           fault.CLIUnreachable,
	ErrTLS:               fault.SessionTLS,
	ErrAuthentication:    fault.SessionUnauthenticated,
	ErrProtocol:          fault.SessionViolated,
	ErrUncertain:         fault.ControlUncertain,
	ErrCancelled:         fault.CLICancelled,
	ErrRejected:          fault.CLIRejected,
	ErrReplyTooLarge:     fault.CLIReplyTooLarge,
	ErrTransactionLost:   fault.CLITransactionLost,
	ErrClocksUnsupported: fault.SessionClocksUnsupported,
	ErrDomainUnknown:     fault.SessionDomainUnknown,
	ErrClockAttached:     fault.SessionClockAttached,
	ErrClockNotAttached:  fault.SessionClockNotAttached,
	ErrClockRefused:      fault.SessionClockUnavailable,
	ErrClosed:            fault.SessionClosed,
	ErrArgument:          fault.ArgumentInvalid,
	ErrRefused:           fault.CLIRejected,
	ErrEnded:             fault.SessionOver,
	ErrFailed:            fault.CLIRejected,
	ErrSchema:            fault.BatchInvalid,
	ErrStale:             fault.DeliveryStale,
	ErrUpload:            fault.ResourceFolder,
	ErrBackup:            fault.BackupInterrupted,
}

// Code returns the stable code of the error, such as "session.unauthenticated". If the node refused
// a request, it is the code that the node sent.
func (e *Error) Code() string {
	if e.code != "" {
		return string(e.code)
	}
	if code := fault.CodeOf(e.Cause); code != "" && (e.Kind == ErrUpload || e.Kind == ErrBackup) {
		return string(code)
	}
	return string(codeOfKind[e.Kind])
}

func (e *Error) coded(code fault.Code) *Error {
	e.code = code
	return e
}

// Code returns the stable code of any error from this package, including errors of clocks and
// context files. [context.Canceled] and [context.DeadlineExceeded] have the code of [ErrCancelled].
// Code returns "" for nil and for other errors, such as a custom cause of a context.
func Code(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code()
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return string(fault.CLICancelled)
	}
	return string(fault.CodeOf(err))
}

// Retryable reports whether a call that failed with the given code may succeed if it is repeated
// unchanged. A command must be repeated with the same reference.
func Retryable(code string) bool { return fault.Lookup(fault.Code(code)).Retry != fault.RetryNever }

// clientStates has the SQLSTATEs of the codes that mean something else, or nothing, on the PostgreSQL port.
var clientStates = map[fault.Code]string{
	fault.ExprArguments:  "22000", // an expression has failed for a row
	fault.CLIUnreachable: "08001", fault.SessionAddress: "08001", fault.SessionTLS: "08001", fault.SessionClosed: "08003",
	fault.SessionLost: "08006", fault.CLITransactionLost: "08006", fault.SessionRowsUnsupported: "0A000",
	fault.BatchInvalid: "22000", fault.ArgumentInvalid: "22023", fault.TransactionState: "25000",
	fault.CLIReplyTooLarge: "40003", fault.BatchTooLarge: "54000", fault.CLICancelled: "57014",
}

// SQLState returns the SQLSTATE of any error from this package or of Outcome.Diagnostics, such as "23505"
// for a duplicate key. It is that of the PostgreSQL port, except that an unknown name in a query has the
// general one, 42000. It returns "" for errors without a code.
func SQLState(err error) string {
	d := fault.Diagnostic{Code: fault.Code(Code(err))}
	if list, ok := err.(fault.Diagnostics); ok && len(list) > 0 {
		d = list[0]
	}
	if d.Code == "" {
		return ""
	}
	return cmp.Or(clientStates[d.Code], sqlstate.Of(d))
}
