// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/fileroot"
)

// parseGap decodes the reason of a gap. The released connector protocol has no fields for the cause
// and the table, so connectors append markers to the reason. Call it before the reason is redacted
// or truncated, which could remove them.
func parseGap(reason string, records uint64) connector.Gap {
	gap := connector.Gap{Reason: reason, Records: records}
	if at := strings.LastIndex(reason, descriptor.ErrorTable); at >= 0 {
		if table, err := strconv.Atoi(reason[at+len(descriptor.ErrorTable):]); err == nil {
			gap.Reason, gap.Table = reason[:at], table
		}
	}
	switch {
	case strings.HasSuffix(gap.Reason, fileroot.RewrittenGap):
		gap.Cause = connector.GapRewritten
	case strings.HasSuffix(gap.Reason, " [sql.history]"):
		gap.Cause = connector.GapBeforeReplay
	}
	return gap
}
