// SPDX-License-Identifier: Apache-2.0

// Package process has what the commands of nervixd share as a process: exit codes, signals, standard
// error, and checks of its access to directories.
package process

import (
	"os"
)

// The exit codes of nervixd.
const (
	ExitOK      = 0
	ExitFailure = 1
	ExitUsage   = 2
	ExitData    = 3
)

// UsageError is an invalid command line.
type UsageError struct{ text string }

func (e UsageError) Error() string { return e.text + " (see nervixd --help)" }

// Usage returns a UsageError.
func Usage(text string) error { return UsageError{text} }

// ReportedError is a failure whose reason has been printed.
type ReportedError struct{}

func (ReportedError) Error() string { return "failed" }

// ReportedUsageError is an invalid input file whose reason has been printed. Its exit code is
// ExitUsage.
type ReportedUsageError struct{ ReportedError }

// As matches both ReportedError and UsageError.
func (ReportedUsageError) As(target any) bool {
	switch t := target.(type) {
	case *ReportedError:
		return true
	case *UsageError:
		*t = UsageError{"not a readable module"}
		return true
	default:
		return false
	}
}

// ExitOnLogFailure exits the process after a failure of the Raft log.
func ExitOnLogFailure(damaged bool) {
	if damaged {
		os.Exit(ExitData)
	}
	os.Exit(ExitFailure)
}
