// SPDX-License-Identifier: Apache-2.0

package emitter

import "github.com/nervix-go/nervix/host/operator/connector"

var _ connector.SinkWarningEvents = events{}

// SinkWarnings implements connector.SinkWarningEvents.
func (v events) SinkWarnings(warnings []string) {
	v.e.stats.mu.Lock()
	defer v.e.stats.mu.Unlock()
	v.e.stats.o.SinkWarnings = warnings
}
