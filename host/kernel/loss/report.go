// SPDX-License-Identifier: Apache-2.0

package loss

import (
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Report describes an incomplete table, view or emitter to users. Its JSON is part of DESCRIBE, of
// `nervix status` and of the HTTP API.
type Report struct {
	// Kind is TABLE, VIEW or EMITTER.
	Kind string     `json:"kind"`
	Name ident.Name `json:"name"`
	// Count is the sum of the next three fields, which include the losses of all inputs.
	Count         uint64 `json:"count"`
	SkippedRows   uint64 `json:"skipped_rows"`
	NulledValues  uint64 `json:"nulled_values"`
	MissedChanges uint64 `json:"missed_changes"`
	// Origin names the object with the first loss, as in "TABLE orders". Cause and Since describe that loss.
	Origin string    `json:"origin"`
	Cause  string    `json:"cause"`
	Since  time.Time `json:"since,omitzero"`
}

// Object returns the kind and the name, as in "VIEW totals".
func (r Report) Object() string { return r.Kind + " " + string(r.Name) }

// Text returns the counts and the first cause.
func (r Report) Text() string {
	counts := Tally{SkippedRows: r.SkippedRows, NulledValues: r.NulledValues, MissedChanges: r.MissedChanges}
	if r.Origin == r.Object() {
		return counts.Summary() + "; first cause: " + r.Cause
	}
	return counts.Summary() + "; first cause, in " + r.Origin + ": " + r.Cause
}
