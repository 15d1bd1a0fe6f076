// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"testing"

	"github.com/nervix-go/nervix/host/operator/connector"
)

func TestParseGap(t *testing.T) {
	const rewritten = "a.csv was replaced; the rows of its earlier content still count"
	for reason, want := range map[string]connector.Gap{
		"a is gone [sql.history]":    {Reason: "a is gone [sql.history]", Cause: connector.GapBeforeReplay},
		"offsets were deleted":       {Reason: "offsets were deleted"},
		rewritten:                    {Reason: rewritten, Cause: connector.GapRewritten},
		"it was truncated; _table=2": {Reason: "it was truncated", Table: 2},
		"it names; _table=x":         {Reason: "it names; _table=x"},
	} {
		if got := parseGap(reason, 0); got != want {
			t.Errorf("%s: got %+v, want %+v", reason, got, want)
		}
	}
}
