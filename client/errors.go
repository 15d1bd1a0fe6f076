// SPDX-License-Identifier: Apache-2.0

package client

import (
	"errors"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

// These are the kinds of error that this package returns. Test for them with [errors.Is]. A command
// had no effect through the failed call unless the error is ErrUncertain or ErrReplyTooLarge.
var (
	// ErrAddress means that a server address is not of the form nervix://host:port.
	ErrAddress = errors.New("invalid server address")
	// ErrConnect means that no node could be reached.
	ErrConnect = errors.New("cannot connect")
	// ErrTLS means that a node was reached, but one side rejected the other's certificate or
	// protocol.
	ErrTLS = errors.New("TLS refused")
	// ErrAuthentication means that the node rejected the user or password. The client does not
	// retry such a login automatically.
	ErrAuthentication = errors.New("authentication failed")
	// ErrProtocol means that the client and the node have no protocol version in common, or that
	// the node violated the protocol.
	ErrProtocol = errors.New("session protocol failed")
	// ErrUncertain means that a request was sent and its result is unknown. To learn the result of
	// a command, repeat it with the Reference of the [Error].
	ErrUncertain = errors.New("result unknown")
	// ErrCancelled means that the caller cancelled a command before the node admitted it. The
	// command never takes effect.
	ErrCancelled = errors.New("cancelled before admission")
	// ErrRejected means that the node did not accept the request.
	ErrRejected = errors.New("request rejected")
	// ErrReplyTooLarge means that the command ran, but its reply exceeds the frame limit.
	ErrReplyTooLarge = errors.New("reply too large")
	// ErrTransactionLost means that the session with the open transaction was lost and no other
	// session could take it over. The command did not run, and the transaction is reverted or
	// expires.
	ErrTransactionLost = errors.New("open transaction lost")
	// ErrClocksUnsupported means that the node does not offer domain clocks, for example because it
	// uses an older session protocol.
	ErrClocksUnsupported = errors.New("domain clocks cannot be followed on this node")
	// ErrDomainUnknown means that the domain does not exist.
	ErrDomainUnknown = errors.New("no such domain")
	// ErrClockAttached means that the client already follows the clock.
	ErrClockAttached = errors.New("clock already attached")
	// ErrClockNotAttached means that the client does not follow the clock.
	ErrClockNotAttached = errors.New("clock not attached")
	// ErrClockRefused means that the node refused to attach or detach a clock.
	ErrClockRefused = errors.New("clock request refused")
	// ErrArgument means that an argument of the call is invalid.
	ErrArgument = errors.New("invalid argument")
	// ErrRefused means that the node did not open a subscription, producer or consumer, or did not
	// admit a batch.
	ErrRefused = errors.New("refused")
	// ErrEnded means that the node ended a subscription, producer or consumer. [Code] returns the
	// reason.
	ErrEnded = errors.New("ended by the node")
	// ErrFailed means that a batch entered the graph and was not acknowledged.
	ErrFailed = errors.New("batch failed")
	// ErrSchema means that a batch is malformed, too large, or does not match the ingestor's
	// schema.
	ErrSchema = errors.New("invalid batch")
	// ErrStale means that the delivery attempt is over, so the response had no effect.
	ErrStale = errors.New("stale delivery")
	// ErrClosed means that the client, subscription, producer or consumer is closed.
	ErrClosed = errors.New("client is closed")
)

// Error describes a failed call. It never contains a secret.
type Error struct {
	// Kind is one of the Err variables of this package.
	Kind error
	// Reference is the idempotency key of the command, upload, backup or restore. It is empty for
	// other calls.
	Reference string
	// Detail briefly describes what happened.
	Detail string
	// Cause is the underlying error, if there is one.
	Cause error
	// Hint is the node's advice, if it gave any.
	Hint string

	// code, if set, is more specific than the code of Kind.
	code fault.Code
	// temporary marks a failure after which a stream is opened again.
	temporary bool
}

// Error returns the kind, detail, cause and reference as one message.
func (e *Error) Error() string {
	text := e.Kind.Error()
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	if e.Cause != nil {
		text += ": " + e.Cause.Error()
	}
	if e.Reference != "" {
		text += " (reference " + e.Reference + ")"
	}
	return text
}

// Unwrap returns Kind and, if it is not nil, Cause.
func (e *Error) Unwrap() []error {
	if e.Cause == nil {
		return []error{e.Kind}
	}
	return []error{e.Kind, e.Cause}
}

func failure(kind error, detail string, cause error) *Error {
	return &Error{Kind: kind, Detail: detail, Cause: cause}
}

// addWait adds what the failed statement has waited for, unless cause is empty.
func (e *Error) addWait(cause string) {
	if cause == "" {
		return
	}
	if e.Detail != "" {
		e.Detail += "; "
	}
	e.Detail += "the statement waited for " + cause
}
