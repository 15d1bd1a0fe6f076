// SPDX-License-Identifier: Apache-2.0

package codec

// Reason says in what way a payload or row does not fit. The words are metric labels and are never renamed.
type Reason uint8

// The reasons of all formats.
const (
	Empty          Reason = iota // no value at all
	Truncated                    // the payload ends inside its value
	Trailing                     // something follows the value
	Syntax                       // not the format's grammar
	Text                         // invalid UTF-8, a lone surrogate, a raw control byte
	Depth                        // nested deeper than the limit
	Type                         // another type than the wire schema's
	Range                        // the right type, but outside what the field holds
	Missing                      // a required field is absent or null
	UnknownField                 // STRICT: a field the wire schema does not name
	DuplicateField               // STRICT: a field twice
	Unwritable                   // encode: a value the format has no form for
	Size                         // the payload unfolds into more than the limit
	Program                      // a JAQ program failed
)

var reasonWords = [...]string{
	Empty: "empty", Truncated: "truncated", Trailing: "trailing", Syntax: "syntax", Text: "text", Depth: "depth", Type: "type", Range: "range",
	Missing: "missing", UnknownField: "unknown_field", DuplicateField: "duplicate_field", Unwritable: "unwritable", Size: "size",
	Program: "program",
}

// String is the word used as a metric label.
func (r Reason) String() string {
	if int(r) < len(reasonWords) {
		return reasonWords[r]
	}
	return "other"
}

// ConcernsValue reports whether the reason is a value that its field cannot hold, as opposed to a
// malformed or incomplete payload.
func (r Reason) ConcernsValue() bool { return r == Type || r == Range || r == Text }

// Reject is one payload that gave no message, or one row that gave no payload.
type Reject struct {
	// Row is the index in the payload column or record.
	Row int32
	// Offset is where in the payload, in bytes from 0; 0 when encoding.
	Offset int
	Reason Reason
	// Text describes the error and its place. It has names from the schema but nothing of the
	// payload.
	Text string
	// Private is Text with the key that the payload should not have; else empty. It is for error records, never for a log.
	Private string
}
