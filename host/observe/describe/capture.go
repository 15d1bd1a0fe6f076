// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// captureLines describes the retained log and the snapshots of a source. status may be nil.
func captureLines(status *descriptor.CaptureStatus) (lines section) {
	if status == nil {
		return nil
	}
	if status.RetainedBytes >= 0 {
		lines = append(lines, pair{"retained log bytes", uint64(status.RetainedBytes)})
	}
	if len(status.Snapshots) == 0 {
		return lines
	}
	var tables rows
	var read, estimated uint64
	state := descriptor.SnapshotComplete
	for _, s := range status.Snapshots {
		if state == descriptor.SnapshotComplete {
			state = s.State
		}
		read += s.Rows
		estimated += max(s.EstimatedRows, s.Rows)
		tables = append(tables, record{
			{"table", s.Table}, {"state", s.State}, {"rows", s.Rows}, {"estimate", s.EstimatedRows},
			{"detail", optional(s.Detail)},
		})
	}
	return append(lines, pair{"snapshot", state}, pair{"snapshot rows", read}, pair{"snapshot estimate", estimated},
		pair{"snapshot tables", tables})
}
