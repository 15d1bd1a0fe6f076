// SPDX-License-Identifier: Apache-2.0

package client

import "github.com/nervix-go/nervix/host/kernel/fault"

// A Warning says that a table or view that was read is incomplete (the Code "sql.incomplete"), that a
// source upstream of it is down ("sql.source_down"), or that a file lacks one of its columns
// ("sql.missing_column"). Relation is its name, and Message describes the cause.
type Warning = fault.Warning

// Warnings returns the current warnings about the subscribed table or view. They change when it is marked
// or repaired, and when a source fails or returns. They may be ahead of the rows that were read. The caller
// must not modify them.
func (s *Subscription) Warnings() []Warning {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.warnings
}

// NotifyWarnings sets a callback that receives [Subscription.Warnings] whenever they change, and now if
// there are any. It runs under a lock: it must return promptly and must not call the client.
func (s *Subscription) NotifyWarnings(callback func([]Warning)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.warningsChanged = callback
	if callback != nil && len(s.warnings) > 0 {
		callback(s.warnings)
	}
}

// Warnings returns the warnings about the tables and views that the query reads. They are known when
// [Client.Query] returns. Those of SUBSCRIBE change like [Subscription.Warnings].
func (r *Result) Warnings() []Warning { return r.queue.Warnings() }

// NotifyWarnings is like that of a [Subscription].
func (r *Result) NotifyWarnings(callback func([]Warning)) { r.queue.NotifyWarnings(callback) }

func (s *stream) setWarningsLocked(warnings []Warning) {
	same := fault.SameWarnings(s.warnings, warnings)
	s.warnings = warnings
	if !same && s.warningsChanged != nil {
		s.warningsChanged(warnings)
	}
}
