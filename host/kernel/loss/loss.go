// SPDX-License-Identifier: Apache-2.0

// Package loss describes the events that make a table or view incomplete, and the marks that
// record them.
package loss

// Kind is the way in which a result differs from its input. The values are stored.
type Kind uint8

// The kinds of loss.
const (
	// SkippedRow is a row or change that was read but not applied.
	SkippedRow Kind = iota + 1
	// NulledValue is a value that was replaced by null, because its column cannot hold it.
	NulledValue
	// MissedChange is input that was never read, or whose order could not be established.
	MissedChange
)

// Event reports one or more losses with the same cause.
type Event struct {
	Kind Kind
	// Count is the number of rows, values or changes. It is 1 if that number is unknown.
	Count uint64
	// Cause is shown to users. It must not contain a value of a row.
	Cause string
}
