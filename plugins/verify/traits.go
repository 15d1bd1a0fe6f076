// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/checklist"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// traitPrefix and the JSON name of a trait make the name of its check.
const traitPrefix = "trait."

// hostSettings are the traits that configure the host, and promise nothing about the connector.
var hostSettings = []string{
	"system_name", "restore_warning", "flush_millis", "linger_key", "batch_bytes_key", "fails_run", "local_sink",
	"buffers_records", "slot_cleanup", "work_tables", "fixed_key_names", "key_deletes",
}

// traits returns the connector's traits, which are zero if it has none.
func (s *subject) traits() descriptor.Traits {
	if s.descriptor.Traits == nil {
		return descriptor.Traits{}
	}
	return *s.descriptor.Traits
}

// declaredTraits returns the JSON names of the optional abilities that a descriptor declares, sorted. It
// leaves out polling and tokens, which the scenarios of sources and sinks cover.
func declaredTraits(d descriptor.Descriptor) []string {
	var fields map[string]json.RawMessage
	encoded, _ := json.Marshal(d.Traits) // none of its types can fail, and unset traits are omitted
	_ = json.Unmarshal(encoded, &fields)
	declared := make(map[string]bool)
	for name := range fields {
		declared[name] = !slices.Contains(hostSettings, name)
	}
	if s := d.Source; s != nil {
		declared["sequence"], declared["event_time"] = s.Sequence != "", s.EventTime != ""
		declared["parallel"], declared["quiesce"] = s.Parallel, len(s.Quiesce) > 0
	}
	if s := d.Sink; s != nil {
		declared["headers"], declared["optional_payload"] = s.Headers, s.OptionalPayload
	}
	maps.DeleteFunc(declared, func(_ string, is bool) bool { return !is })
	return slices.Sorted(maps.Keys(declared))
}

// listUnchecked adds a finding for each declared trait that has none, so that a report without failures
// does not seem to confirm it.
func listUnchecked(report *checklist.Report, d descriptor.Descriptor) {
	for _, trait := range declaredTraits(d) {
		name := traitPrefix + trait
		if slices.ContainsFunc(report.Findings, func(f checklist.Finding) bool { return f.Check == name }) {
			continue
		}
		report.Findings = append(report.Findings, checklist.Finding{
			Check: name, Title: "the descriptor declares it", Outcome: checklist.NotApplicable,
			Detail: "unchecked; test it yourself", Requirements: []string{},
		})
	}
}
