// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"cmp"
	"slices"
)

// Description documents one metric.
type Description struct {
	Name, Help string
	// Type is "counter", "gauge" or "histogram".
	Type   string
	Labels []string
}

// Catalogue returns a description of every metric, sorted by name.
func Catalogue() []Description {
	all := make([]Description, len(definitions))
	for i, d := range definitions {
		all[i] = Description{Name: d.name, Help: d.help, Type: "gauge", Labels: slices.Clone(d.labels)}
		if d.counter {
			all[i].Type = "counter"
		}
	}
	for _, m := range []Metric{
		CheckpointSeconds, MessagesPerBatch, DeliveryLatencySeconds, RelayChannelAdmissionSeconds, ReplicationSeconds,
	} {
		all[m].Type = "histogram"
	}
	slices.SortFunc(all, func(a, b Description) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
