// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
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
	if status.CatalogHash != "" { // the leader watches it for mirrors
		lines = append(lines, pair{"catalog hash", status.CatalogHash})
	}
	if status.LogPosition != 0 { // VERIFY MIRROR waits for it
		lines = append(lines, pair{"log position", status.LogPosition})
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

// KeyedTable describes a table with a key. It has the lines of its ingestor, which other tables may share,
// and those of the operator that stores its rows.
func KeyedTable(graph *model.Graph, table *ast.CreateTable, ingestor, stored Part) Inspection {
	written := table.Source.Options.Texts()
	if seen := orZero(ingestor.Seen.Ingestor); seen.Capture != nil {
		own := *seen.Capture
		own.Snapshots = slices.DeleteFunc(slices.Clone(own.Snapshots), func(s descriptor.SnapshotProgress) bool {
			return s.Table != written[descriptor.TableOption]
		})
		seen.Capture = &own
		ingestor.Seen.Ingestor = &seen
	}
	ingestor.Seen.Traffic.Sent = slices.DeleteFunc(slices.Clone(ingestor.Seen.Traffic.Sent), func(e EdgeObservation) bool {
		return e.Relay != string(table.DefName()+ast.ChangesSuffix)
	})
	ingestor.Seen.Warned += stored.Seen.Warned
	ingestor.Seen.LastWarning = cmp.Or(stored.Seen.LastWarning, ingestor.Seen.LastWarning)
	var key words
	for _, column := range table.Key {
		key = append(key, column.Text)
	}
	state := orZero(stored.Seen.State)
	var lines section
	for _, line := range Table(graph, graph.Catalog().Ref(table), []Part{ingestor}).lines {
		switch {
		case strings.HasPrefix(line.words, "output "):
			continue
		case line.words == "options" && table.Captured():
			line.value = options(written)
		case line.words == "readers":
			lines = append(lines, pair{"updating", true}, pair{"key", key},
				pair{"state", record{{"keys", state.Rows}, {"bytes", state.Bytes}}},
				pair{"detail", optional(cmp.Or(state.Blocked, epochDetail(stored.Seen.Epoch)))})
			lines = append(lines, epochLines(stored.Seen)...)
		}
		lines = append(lines, line)
	}
	return inUserTerms(graph, lines)
}
