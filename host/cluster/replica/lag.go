// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/observe"
)

// writeKinds are the values of the label kind.
var writeKinds = [...]string{"checkpoint", "keyed", "positions"}

// kind returns an index of writeKinds.
func (w *Write) kind() int {
	switch {
	case w.record.Key != nil:
		return 0
	case w.commit != nil || w.imported:
		return 1
	}
	return 2
}

// Readings returns the metrics of replication for the shards that this node owns. A series occurs once
// for each shard of its domain.
func (c *Copies) Readings(node string) (all []observe.Reading) {
	var primaries []*Primary
	c.mu.Lock()
	for _, sc := range c.mu.shards {
		if sc.primary != nil {
			primaries = append(primaries, sc.primary)
		}
	}
	c.mu.Unlock()
	for _, p := range primaries {
		var pending [len(writeKinds)]int
		var lag [len(writeKinds)]time.Duration
		p.mu.Lock()
		now := osclock.Mono()
		for _, w := range p.mu.backlog.writes {
			k := w.kind()
			pending[k], lag[k] = pending[k]+1, max(lag[k], now.Sub(w.since))
		}
		p.mu.Unlock()
		for k, kind := range writeKinds {
			labels := []string{string(p.id.Domain), node, kind}
			all = append(all,
				observe.Reading{Metric: observe.ReplicationPending, Value: float64(pending[k]), Labels: labels},
				observe.Reading{Metric: observe.ReplicationLagSeconds, Value: lag[k].Seconds(), Labels: labels},
				observe.Reading{Metric: observe.ReplicationSeconds, Durations: &p.confirmations[k], Labels: labels})
		}
	}
	return all
}
