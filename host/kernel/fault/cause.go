// SPDX-License-Identifier: Apache-2.0

package fault

import "errors"

// A Cause tells apart errors that have the same code. Codes are public and cannot be split, so
// code that must treat some of those errors differently tests the cause, and never the message.
// Most errors have none. Causes are stored and cross nodes, so their values must not change.
type Cause string

// DrainTimedOut is the cause of a pause whose operators still held rows at its deadline.
const DrainTimedOut Cause = "drain_timed_out"

// The causes of errors in names. PostgreSQL has an SQLSTATE for each.
const (
	UnknownTable    Cause = "unknown_table"
	UnknownColumn   Cause = "unknown_column" // also a member of a STRUCT
	UnknownFunction Cause = "unknown_function"
	UnknownType     Cause = "unknown_type"
	DuplicateColumn Cause = "duplicate_column"
	DuplicateType   Cause = "duplicate_type" // also a value of an enum
	AmbiguousColumn Cause = "ambiguous_column"
)

// CauseOf returns the outermost cause in a chain of errors, or "". err may be nil.
func CauseOf(err error) Cause {
	for f, ok := errors.AsType[*Error](err); ok; f, ok = errors.AsType[*Error](f.Err) {
		if f.Cause != "" {
			return f.Cause
		}
	}
	if list, _ := errors.AsType[Diagnostics](err); len(list) > 0 {
		return list[0].Cause
	}
	return ""
}

// WithCause returns a copy of an *Error with a cause. It returns err itself if that already has
// a cause, or is of another type.
func WithCause(err error, cause Cause) error {
	f, ok := err.(*Error)
	if !ok || CauseOf(err) != "" {
		return err
	}
	clone := *f
	clone.Cause = cause
	return &clone
}

// WithCause returns a copy of d with a cause.
func (d Diagnostic) WithCause(cause Cause) Diagnostic {
	d.Cause = cause
	return d
}
