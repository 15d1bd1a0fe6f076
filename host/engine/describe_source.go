// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/engine/sourcepos"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// observeIngestor adds one subtask of an ingestor to DESCRIBE, whether or not it runs.
func (in inspection) observeIngestor(ref ident.Ref, into *describe.Observation) {
	plan := in.graph.Ingestor(ref.Name)
	fields, c := in.e.positionFields(plan), in.x.find(in.task)
	defer func() { into.Ingestor.Hold(in.holdDetail()) }()
	if c == nil {
		into.Ingestor = in.stoppedIngestor(plan, fields)
		return
	}
	o := c.op.Observation(runtime.WithLag | runtime.WithUnread | runtime.WithPartitions).Source
	seen := &describe.IngestorObservation{
		Status: ingestorStatus(o), Ready: o.Ready, Position: storedPosition(o.Position, fields),
		Window:     uint64(o.Window),
		Unresolved: uint64(o.Unresolved), Rejected: describe.SumCounts(c.earlier.rejected, o.Rejected), Skipped: o.Skipped,
		TransientError: o.Transient, Unread: o.Unread, Holds: o.HoldsTotal, Future: o.Future,
		Buffered: o.Buffered, Dropped: o.Dropped, Refused: o.Refused, Producers: in.producers(ref),
		ReconnectBackoff: max(o.Backoff, time.Duration(c.backoff.Load())),
		Gaps:             describe.Gaps{Count: o.Gaps.Count, Records: o.Gaps.Records, Last: o.Gaps.Last},
		Capture:          o.Capture, Lag: o.Lag,
	}
	if len(o.Holds) > 0 {
		seen.Quiesce = describe.QuiesceState(o.Holds[0])
	}
	if o.BlockedWhy != "" {
		seen.Blocked = &describe.Blocked{
			Path: o.BlockedPartition, At: decodePosition(o.BlockedAt, fields),
			Attempt: uint64(o.BlockedAttempts), Reason: o.BlockedWhy,
		}
	}
	partitions := o.Partitions
	if o.Partitioned && plan.Source.Parallel() {
		seen.Position, seen.Partitions = nil, describePartitions(partitions, fields)
		if !o.StoresPositions && !in.task.Subtask.Parallel() {
			in.addAssignment(plan, seen)
		}
	} else if o.Partitioned && plan.Source.Options[descriptor.SlotOption] != "" {
		for _, p := range partitions { // the others are chunks of a snapshot
			if p.Name == plan.Source.Options[descriptor.SlotOption] {
				seen.Position = storedPosition(p.Position, fields)
			}
		}
	} else if o.Partitioned {
		seen.Position, seen.Files = nil, make([]describe.File, len(partitions))
		for n, p := range partitions {
			if len(p.Position) == 0 {
				p.Position = make([]byte, 8*len(fields)) // every number is 0 before the first row
			}
			seen.Files[n] = describe.File{Path: p.Name, Position: storedPosition(p.Position, fields)}
		}
		if n := len(partitions) - 1; n >= 0 && partitions[n].Name == plan.Source.Options["path"] {
			seen.Position = seen.Files[n].Position // a literal path has one current file
		}
	}
	into.Ingestor = seen
}

// stoppedIngestor returns the position at which START would resume, and why the domain stopped.
func (in inspection) stoppedIngestor(plan *model.Ingestor, fields []string) *describe.IngestorObservation {
	seen, failure := &describe.IngestorObservation{}, in.e.Failure(in.d.Name)
	if in.d.Status != registry.Running {
		partition := cmp.Or(plan.Source.Options["path"], plan.Source.Options[descriptor.SlotOption])
		position, err := in.e.positions.Position(sourcepos.SubtaskKey(in.d, in.task), partition)
		seen.Position, failure = storedPosition(position, fields), cmp.Or(failure, err)
	}
	if plan.Source.Parallel() {
		failure = cmp.Or(failure, in.addStoredPartitions(plan, fields, seen))
	}
	if failure != nil {
		seen.TransientError = failure.Error()
	}
	return seen
}

func ingestorStatus(o *runtime.SourceObservation) describe.IngestorStatus {
	if o.Status == runtime.SourceRunning && len(o.Holds) > 0 {
		return describe.StatusQuiesced
	}
	return describe.IngestorStatus(o.Status)
}

// listIngestors returns the entries of SHOW INGESTORS for the ingestors that run here.
func (in inspection) listIngestors() map[ident.Name]describe.IngestorEntry {
	var all describe.Observation
	if in.x != nil {
		for _, c := range in.x.current().ofKind(ident.KindIngestor) {
			o := c.observe().Source
			entry := describe.IngestorEntry{Status: ingestorStatus(o), Unresolved: uint64(o.Unresolved)}
			if holdIn(c.openError()) != nil {
				entry.Status = describe.StatusHeld
			}
			all.Merge(describe.Observation{Ingestors: map[ident.Name]describe.IngestorEntry{c.ref.Name: entry}})
		}
	}
	return all.Ingestors
}

func (e *Engine) positionFields(plan *model.Ingestor) []string {
	if e.config.PositionFields == nil {
		return nil
	}
	return e.config.PositionFields(plan.Source.Kind)
}

// decodePosition reads one little-endian 64-bit number per field and ignores the remaining bytes.
func decodePosition(position []byte, fields []string) (out []describe.PositionField) {
	if len(position) < 8*len(fields) {
		return nil
	}
	for i, name := range fields {
		out = append(out, describe.PositionField{Name: name, Value: binary.LittleEndian.Uint64(position[8*i:])})
	}
	return out
}

// storedPosition is decodePosition without the field "start", which matters only for redelivery.
func storedPosition(position []byte, fields []string) []describe.PositionField {
	return slices.DeleteFunc(decodePosition(position, fields), func(f describe.PositionField) bool { return f.Name == "start" })
}
