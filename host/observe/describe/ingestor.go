// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"strconv"
	"time"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// IngestorStatus is the state of a source.
type IngestorStatus string

// The states. Finished is a finite source that delivered everything; Blocked one whose oldest delivery
// failed three times on a row error.
const (
	StatusRunning  IngestorStatus = "running"
	StatusFinished IngestorStatus = "finished"
	StatusBlocked  IngestorStatus = "blocked"
	StatusQuiesced IngestorStatus = "quiesced"
	StatusStopped  IngestorStatus = "stopped"
	// StatusIdle is that of a table without a reader.
	StatusIdle IngestorStatus = "idle"
	// StatusHeld is that of a copy whose source another domain uses.
	StatusHeld IngestorStatus = "held"
)

// QuiesceState explains why a source is held.
type QuiesceState string

// QuiesceNone is shown for a source that is not held. The other values are those of runtime.HoldReason.
const QuiesceNone QuiesceState = "none"

// IngestorObservation is what the owner of an ingestor knows. The zero value describes one that does
// not run.
type IngestorObservation struct {
	// Producers is nil unless the ingestor is FROM CLIENT and running.
	Producers *Producers `json:",omitempty"`

	Status IngestorStatus
	Ready  bool
	// Position is the durable position in the order of the source's own fields, for FILE offset and
	// line; empty when there is none.
	Position []PositionField
	// Files lists the files of a partitioned source. It is nil for other sources.
	Files []File
	// Partitions takes the place of Files for a source that can have several instances.
	Partitions []Partition
	// Assigned means that the cluster assigns Partitions to instances. Assignment is the revision that
	// committed them as they are, or 0.
	Assigned   bool
	Assignment uint64
	// Lag is the number of unacknowledged records at the source, or nil if that is unknown.
	Lag *uint64
	// Capture is nil unless the source reads the log of a database.
	Capture *descriptor.CaptureStatus `json:",omitempty"`
	// Unread maps the name of each input that was neither read nor rejected to the reason.
	Unread map[string]string
	// Window is the current limit of deliveries beyond the durable position.
	Window uint64
	// Unresolved counts unacknowledged deliveries. Rejected counts failed payloads and rows by reason.
	Unresolved uint64
	Rejected   map[string]uint64
	// Skipped counts payloads the source itself dropped since it was opened, for FILE blank lines and
	// gaps of NUL bytes.
	Skipped uint64
	// Future counts the rows whose event time was far ahead of the clock.
	Future uint64 `json:",omitempty"`
	Gaps   Gaps   `json:",omitzero"`
	// Blocked is set with StatusBlocked.
	Blocked *Blocked
	Quiesce QuiesceState
	// Holds counts how often the source was held. Buffered, Dropped and Refused count what happened to
	// the payloads that arrived meanwhile.
	Holds, Buffered, Dropped, Refused uint64
	// HoldDetail explains StatusHeld.
	HoldDetail string `json:",omitempty"`
	// TransientError is the reason why the source does not deliver now, empty when there is none.
	TransientError string
	// ReconnectBackoff is the delay before the next attempt, or 0.
	ReconnectBackoff time.Duration
	Sent             []EdgeObservation
}

// Gaps sums up the input that a source has reported as lost since the ingestor started.
type Gaps struct {
	// Count is the number of reports. Records adds up those that gave a number of missing records.
	Count, Records uint64
	// Last is the reason of the latest report.
	Last string
}

// PositionField is one number of a position.
type PositionField struct {
	Name  string
	Value uint64
}

// Blocked says which delivery blocks a source and why. Reason holds no payload value.
type Blocked struct {
	// Path is the file of a pattern, else empty.
	Path    string
	At      []PositionField
	Attempt uint64
	Reason  string
}

// Ingestor describes an ingestor.
func Ingestor(plan *model.Ingestor, at Placement, seen IngestorObservation) Inspection {
	lines := append(head(plan.Ref, at),
		pair{"source", string(ast.TypeOfKind(plan.Source.Kind))},
		pair{"client", optional(string(plan.Client.Ref.Name))},
		pair{"options", options(plan.Source.Shown)},
		pair{"codec", plan.Codec.Name()},
		pair{"mode", modeWords(plan.Mode)},
		pair{"timestamp", timestampWords(plan)},
		pair{"status", statusWord(seen.Status)},
		pair{"position", position(seen.Position)},
		pair{"unresolved", seen.Unresolved},
		pair{"rejected", sum(seen.Rejected)},
		pair{"rejected by", byClass(seen.Rejected)},
		pair{"skipped", seen.Skipped},
		pair{"blocked", blocked(seen.Blocked)},
		pair{"ready", seen.Ready},
		pair{"quiesce", quiesceWords(plan)},
		pair{"quiesce state", quiesceWord(seen.Quiesce)},
		pair{"quiesce counters", record{{"holds", seen.Holds}, {"buffered", seen.Buffered}, {"dropped", seen.Dropped}, {"refused", seen.Refused}}},
		pair{"transient error", optional(seen.TransientError)},
		pair{"reconnect backoff", span(seen.ReconnectBackoff)},
	)
	if seen.HoldDetail != "" {
		lines = append(lines, pair{"detail", seen.HoldDetail})
	}
	if plan.Mode.Auto && seen.Window > 0 {
		lines = append(lines, pair{"window", seen.Window})
	}
	if seen.Future > 0 {
		lines = append(lines, pair{"future times", seen.Future})
	}
	if g := seen.Gaps; g.Count > 0 {
		lines = append(lines, pair{"gaps", g.Count}, pair{"lost records", g.Records}, pair{"last gap", g.Last})
	}
	lines = append(lines, captureLines(seen.Capture)...)
	if plan.FromClient() {
		lines = append(lines, seen.Producers.lines(plan.Mode.Max)...)
	}
	for _, r := range plan.Routes {
		lines = append(lines, output(r, plan.Definition.Routes[r.Index]))
	}
	lines = append(lines, files(seen)...)
	lines = append(lines, partitions(plan, seen)...)
	return Inspection{append(lines, pair{"metrics", section{{"outgoing_edges", edges("sent", seen.Sent)}}})}
}

func quiesceWords(plan *model.Ingestor) string {
	if plan.Quiesce.Mode == "" {
		return plan.Quiesce.String()
	}
	return print.Quiesce(plan.Definition.Source.Quiesce)
}

func statusWord(s IngestorStatus) string {
	if s == "" {
		return string(StatusStopped)
	}
	return string(s)
}

func quiesceWord(s QuiesceState) string {
	if s == "" {
		return string(QuiesceNone)
	}
	return string(s)
}

func position(fields []PositionField) any {
	if len(fields) == 0 {
		return nil
	}
	var made record
	for _, f := range fields {
		made = append(made, pair{f.Name, f.Value})
	}
	return made
}

func blocked(b *Blocked) any {
	if b == nil {
		return nil
	}
	made, _ := position(b.At).(record)
	if b.Path != "" {
		made = append(record{{"path", shownPath(b.Path)}}, made...)
	}
	return append(made, pair{"attempt", b.Attempt}, pair{"reason", b.Reason})
}

func modeWords(m model.SourceMode) string {
	text := "NO_ACK"
	if m.Ack {
		text = "ACK"
	}
	if !m.Parallel {
		return text + " SEQUENTIAL"
	}
	text += " PARALLEL"
	if m.Auto {
		text += " AUTO"
	} else if m.Ack {
		text += " MAX " + strconv.FormatUint(m.Max, 10)
	}
	return text
}

func timestampWords(plan *model.Ingestor) any {
	switch {
	case !plan.Timestamp.Declared:
		return nil
	case plan.Timestamp.Now:
		return "NOW"
	case plan.Timestamp.At >= 0:
		return "AT " + string(plan.Codec.Schema.Field(plan.Timestamp.At).Name)
	case plan.Timestamp.Set != nil:
		return "AT " + string(plan.Definition.Timestamp.At.Name)
	default:
		return "AT " + print.Expr(plan.Definition.Timestamp.Expr)
	}
}
