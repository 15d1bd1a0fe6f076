// SPDX-License-Identifier: Apache-2.0

package verify

import "github.com/nervix-go/nervix/host/kernel/checklist"

// The report is shared with the verification of connectors.
type (
	Report  = checklist.Report
	Finding = checklist.Finding
	Outcome = checklist.Outcome
)

// The outcomes.
const (
	Holds         = checklist.Holds
	Fails         = checklist.Fails
	NotApplicable = checklist.NotApplicable
)
