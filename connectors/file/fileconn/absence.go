// SPDX-License-Identifier: Apache-2.0

package fileconn

import "github.com/nervix-go/nervix/host/kernel/vtime"

const (
	noMatch = "no file matches"
	// absentReason is shown in the log, DESCRIBE and the run summary.
	absentReason = noMatch + ": the file or its directory is missing"
)

// absence decides when to report that a path matches nothing: at once if it has not matched since
// the source opened, and otherwise after a delay, because rotation removes a path briefly.
type absence struct {
	everMatched, missing bool
	since                vtime.Mono
}

// observe records one poll and returns the reason to report, or "".
func (a *absence) observe(matched bool, now vtime.Mono) string {
	if !a.missing {
		a.since = now
	}
	a.everMatched, a.missing = a.everMatched || matched, !matched
	if matched || a.everMatched && now.Sub(a.since) < lateFor {
		return ""
	}
	return absentReason
}
