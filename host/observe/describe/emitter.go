// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"cmp"
	"fmt"
	"time"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// EmitterStatus is the state of a sink.
type EmitterStatus string

// The states. Waiting waits for a pooled connection or a retired emitter; Error has a detail.
const (
	EmitterOK      EmitterStatus = "OK"
	EmitterWaiting EmitterStatus = "WAITING"
	EmitterError   EmitterStatus = "ERROR"
	// EmitterHeld is that of a copy whose target another domain uses.
	EmitterHeld EmitterStatus = "HELD"
)

// EmitterObservation is what the owner of an emitter knows. An empty Status means that it does not run.
type EmitterObservation struct {
	Status EmitterStatus
	// Detail explains an Error, TransientError why nothing is published now; neither holds a payload value.
	Detail         string
	TransientError string
	// ReconnectBackoff is the current backoff and ReconnectWait the time left of it. Both are 0
	// without one.
	ReconnectBackoff time.Duration
	ReconnectWait    time.Duration
	Received         []EdgeObservation
	// Published counts the payloads the sink confirmed.
	Published uint64
	// Written is Published without the rows that the sink rejected. WriteRate is its growth per second.
	Written   uint64
	WriteRate float64
	// Failures counts the failures of the sink. A mirror checks its target after each.
	Failures uint64 `json:",omitempty"`
	// SinkWarnings has the sink's problems that do not stop its writes.
	SinkWarnings []string `json:",omitempty"`
	// Consumers is nil unless the emitter is TO CLIENT and running.
	Consumers *Consumers `json:",omitempty"`

	delivery Delivery
	drift    SinkDrift
}

// Delivery is what the owners of an emitter with MODE EXACTLY ONCE know about that guarantee.
type Delivery struct {
	// Verified counts the subtasks that have verified their sink's token and heard from all sources.
	Verified int
	// Lapse is the reason why rows may have been repeated, or empty.
	Lapse string
}

func mergeDelivery(a, b Delivery) Delivery {
	return Delivery{Verified: a.Verified + b.Verified, Lapse: cmp.Or(a.Lapse, b.Lapse)}
}

func (d Delivery) text(subtasks int) string {
	switch {
	case d.Lapse != "":
		return "at least once (" + d.Lapse + ")"
	case d.Verified == subtasks:
		return "exactly once"
	}
	return "unknown"
}

// Emitter describes an emitter.
func Emitter(plan *model.Emitter, at Placement, seen EmitterObservation) Inspection {
	def := plan.Definition
	var codec, batch any
	if plan.Codec != nil {
		codec = plan.Codec.Name()
	}
	if b := def.Batch; b != nil {
		batch = fmt.Sprintf("MAX MESSAGES %d MAX SIZE %s", b.MaxMessages.Value, b.MaxSize.Text)
	}
	lines := append(head(plan.Ref, at),
		pair{"from", from(def.Inputs)},
		pair{"attachment", def.Attachment.String()},
		pair{"codec", codec},
		pair{"sink", string(ast.TypeOfKind(plan.Sink.Kind))},
		pair{"client", optional(string(plan.Client.Ref.Name))},
		pair{"options", options(plan.Sink.Shown)},
		pair{"construction", construction(def.Construct)},
		pair{"batch", batch},
		pair{"flush", flushWord(def.Flush)},
		pair{"max batch size", batchSize(def.Flush)},
		pair{"publishing mode", string(def.Sink.Mode)},
	)
	if plan.Sink.ExactlyOnce {
		lines = append(lines, pair{"delivery", seen.delivery.text(plan.Parallelism)})
	}
	lines = append(lines,
		pair{"status", optional(string(seen.Status))},
		pair{"detail", optional(seen.Detail)},
		pair{"transient error", optional(seen.TransientError)},
		pair{"reconnect backoff", span(seen.ReconnectBackoff)},
		pair{"reconnect wait", span(seen.ReconnectWait)},
		pair{"published", seen.Published},
		pair{"written", record{{"total", seen.Written}, {"rate", seen.WriteRate}}},
	)
	if def.MemberOf != "" && seen.Failures > 0 {
		lines = append(lines, pair{"sink failures", seen.Failures})
	}
	if len(seen.SinkWarnings) > 0 {
		var list rows
		for _, warning := range seen.SinkWarnings {
			list = append(list, record{{"reason", warning}})
		}
		lines = append(lines, pair{"sink warnings", list})
	}
	lines = append(lines, seen.drift.lines()...)
	if plan.Retired != nil {
		delivered := seen.drift.Delivered == plan.Parallelism
		retired := record{{"was", string(plan.Retired.Name)}, {"delivered", delivered}}
		if lapse := seen.delivery.Lapse; lapse != "" {
			retired = append(retired, pair{"lapse", lapse})
		}
		lines = append(lines, pair{"retired", retired})
	}
	if plan.ToClient() {
		lines = append(lines, seen.Consumers.lines()...)
	}
	return Inspection{append(lines, pair{"metrics", section{{"incoming_edges", edges("received", seen.Received)}}})}
}
