// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"cmp"
	"time"

	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// MirroredTable is what is known of one table of a mirror.
type MirroredTable struct {
	Table *ast.CreateTable
	// Target is empty if the mirror has none.
	Target string
	// Incomplete is the text of the mark of the table or its emitter, or is empty.
	Incomplete string
	// Problem explains why the emitter cannot write some or all rows, or is empty.
	Problem string
}

// Mirror describes a mirror. source is the observation of its ingestor, or nil.
func Mirror(mirror *ast.CreateMirror, source *IngestorObservation, tables []MirroredTable) Inspection {
	seen, state := orZero(source), orZero(mirror.Mirror)
	snapshots := map[string]descriptor.SnapshotProgress{}
	for _, s := range orZero(seen.Capture).Snapshots {
		snapshots[s.Table] = s
	}
	listed := rows{}
	for _, t := range tables {
		snapshot := snapshots[t.Table.Inferred.Source]
		listed = append(listed, record{
			{"table", mirrors.SourceTableName(*t.Table.Inferred)}, {"name", string(t.Table.DefName())},
			{"target", optional(t.Target)}, {"snapshot", optional(snapshot.State)}, {"incomplete", t.Incomplete != ""},
			{"reason", optional(cmp.Or(t.Problem, snapshot.Detail, t.replacementNote(), t.Incomplete))},
			{"verified", verifiedAt(state.Verified[t.Table.DefName()])},
		})
	}
	lines := section{
		{"mirror", string(mirror.DefName())}, {"kind", "MIRROR"},
		{"source", mirrorSide(&mirror.Source)}, {"target", mirrorSide(mirror.Target)}, {"creator", string(state.Creator)},
		{"status", optional(string(seen.Status))}, {"transient error", optional(seen.TransientError)},
	}
	for _, line := range captureLines(seen.Capture) {
		if _, isList := line.value.(rows); !isList {
			lines = append(lines, line)
		}
	}
	return Inspection{append(lines,
		pair{"tables", listed}, pair{"pending", tableReasons(state.Pending)}, pair{"skipped", tableReasons(state.Skipped)})}
}

// replacementNote names the new copy of a table while that is filled, and is otherwise empty.
func (t MirroredTable) replacementNote() string {
	r := t.Table.Inferred.History.Replacement
	if !r.Filling() {
		return ""
	}
	return "its copy keeps its old rows until " + r.NewName(t.Target) + " is filled and replaces it"
}

// verifiedAt formats a time in Unix nanoseconds, or returns nil for 0.
func verifiedAt(ns int64) any {
	if ns == 0 {
		return nil
	}
	return time.Unix(0, ns).UTC().Format(time.RFC3339)
}

// mirrorSide names the type and the client of a connection, which may be nil.
func mirrorSide(c *ast.Connection) any {
	if c == nil {
		return nil
	}
	return cmp.Or(string(c.Form), "PLUGIN") + " " + string(c.Client.Name)
}

func tableReasons(list []ast.TableReason) rows {
	listed := rows{}
	for _, t := range list {
		listed = append(listed, record{{"table", t.Table}, {"reason", t.Reason}})
	}
	return listed
}
