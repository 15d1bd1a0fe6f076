// SPDX-License-Identifier: Apache-2.0

package describe

import "fmt"

// SinkDrift describes what the sink of an emitter lacks.
type SinkDrift struct {
	// Pending counts the changes that could not be written, and Reason explains the latest failure.
	Pending uint64
	Reason  string
	// Queued counts the rows that wait for a sink which does not keep up.
	Queued uint64 `json:",omitempty"`
	// Held counts the rows that a pause has left with an emitter that has no queue.
	Held uint64 `json:",omitempty"`
	// Delivered counts the subtasks of a retired emitter that have written all their rows.
	Delivered int `json:",omitempty"`
}

func mergeSinkDrift(a, b SinkDrift) SinkDrift {
	if a.Pending == 0 {
		a.Reason = b.Reason
	}
	a.Pending += b.Pending
	a.Queued += b.Queued
	a.Held += b.Held
	a.Delivered += b.Delivered
	return a
}

func (d SinkDrift) lines() (lines section) {
	if d.Pending > 0 {
		text := fmt.Sprintf("%d (%s)", d.Pending, d.Reason)
		lines = append(lines, pair{"pending changes", spoken{text, record{{"count", d.Pending}, {"reason", d.Reason}}}})
	}
	if d.Queued > 0 {
		lines = append(lines, pair{"queued rows", d.Queued})
	}
	if d.Held > 0 {
		lines = append(lines, pair{"held rows", d.Held})
	}
	return lines
}
