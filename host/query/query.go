// SPDX-License-Identifier: Apache-2.0

// Package query declares what the parts of interactive SQL exchange. A transport, such as the
// PostgreSQL endpoint, calls a Session. The session runs queries against a Snapshot of stored rows,
// and buffers writes until it commits them.
//
// All record batches in these interfaces are immutable and are left to the garbage collector.
package query

import (
	"context"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A Column describes a column of a result, or a parameter.
type Column struct {
	Name string
	Type types.Type
	// OID overrides the PostgreSQL type that follows from Type. The catalog sets it for types such as
	// oid and name.
	OID uint32
	// Sensitive means that the values are masked: all of them are null.
	Sensitive bool
	Origin    sqlapi.Origin
	// Padded marks a numeric of PostgreSQL's dialect whose scale was not declared.
	Padded bool
	// Enum names the type of a column that has the values of an enum as text.
	Enum ident.Name

	// The other fields describe a parameter. Fallback and MayBeBytes are as in sqlapi.Parameter.
	Fallback   types.Type
	MayBeBytes bool
	// Converted means that the statement only casts the parameter or assigns it to a column, and thus
	// asks for any rounding to its type.
	Converted bool
	// MayBeText means that the type is numeric only because of the first of several uses. Another may
	// need text such as 007 as it was written.
	MayBeText bool
}

// ParameterError returns err as an error about the value of $number.
func ParameterError(number int, err error) error {
	d := Diagnose(err)[0]
	return NewError(d.Code, fmt.Sprintf("parameter $%d: %s", number, d.Message), d.Hint)
}

// Rows is a result that is computed while it is read. It is not safe for concurrent use.
type Rows interface {
	// Next returns at least one row, or io.EOF after the last. Columns correspond by position.
	Next(ctx context.Context) (arrow.RecordBatch, error)
	// Close releases memory, goroutines and pinned epochs. It must be called, and may be called again.
	Close()
}

// Arguments has an array of length 1 for each parameter of a statement, with the parameter's type.
type Arguments []arrow.Array

// Error is the failure of a statement. Spans refer to the text of that statement. Functions of this
// package may also return a *fault.Error, or the cause of a context.
type Error struct {
	// Diagnostics is not empty.
	Diagnostics fault.Diagnostics
}

func (e *Error) Error() string { return e.Diagnostics[0].Message }

// NewError returns an error without a position. The hint may be empty.
func NewError(code fault.Code, message, hint string) error {
	return &Error{Diagnostics: fault.Diagnostics{{Stage: fault.StageApply, Code: code, Message: message, Hint: hint}}}
}
