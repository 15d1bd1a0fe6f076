// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// Reading is one value of one series. Labels are in the order of the metric's definition.
type Reading struct {
	Metric Metric
	Value  float64
	Labels []string
	// Durations stands in place of Value where the metric is a histogram.
	Durations Distribution
}

// Distribution is a *Durations or a Histogram.
type Distribution interface {
	// read returns cumulative counts by their upper bounds.
	read() (count uint64, sum float64, buckets map[float64]uint64)
}

// Histogram is a copy of a histogram. Counts has one element for each bound, and one for the rest.
type Histogram struct {
	Bounds []float64
	Counts []uint64
	Sum    float64
}

func (h Histogram) read() (count uint64, sum float64, buckets map[float64]uint64) {
	buckets = make(map[float64]uint64, len(h.Bounds))
	for i, bound := range h.Bounds {
		count += h.Counts[i]
		buckets[bound] = count
	}
	return count + h.Counts[len(h.Bounds)], h.Sum, buckets
}

// Collector exports the readings of a source at each Prometheus scrape. Readings of the same series, as from
// the subtasks of an operator, are combined.
type Collector struct {
	read  func() []Reading
	descs [metricCount]*prometheus.Desc
}

// NewCollector makes a collector over read, which may be called from any goroutine.
func NewCollector(read func() []Reading) *Collector {
	c := &Collector{read: read}
	for i, d := range definitions {
		c.descs[i] = prometheus.NewDesc(d.name, d.help, d.labels, nil)
	}
	return c
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range c.descs {
		ch <- d
	}
}

// series is the sum of readings. Value is the sum of a histogram, whose buckets are not nil.
type series struct {
	Reading
	count   uint64
	buckets map[float64]uint64
}

// maxima are the metrics whose readings are combined by their maximum instead of their sum.
var maxima = []Metric{
	WatermarkLagSeconds, OperatorFailing, RelayChannelWaitSeconds, RelayChannelOldestSeconds, ReplicationLagSeconds,
}

func (s *series) add(r Reading) {
	switch {
	case r.Durations != nil:
		count, sum, buckets := r.Durations.read()
		for bound, n := range s.buckets {
			buckets[bound] += n
		}
		s.count, s.Value, s.buckets = s.count+count, s.Value+sum, buckets
	case slices.Contains(maxima, r.Metric):
		s.Value = max(s.Value, r.Value)
	default:
		s.Value += r.Value
	}
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	type key struct {
		metric Metric
		labels string
	}
	all := make(map[key]*series)
	for _, r := range c.read() {
		k := key{r.Metric, strings.Join(r.Labels, "\x00")}
		s := all[k]
		if s == nil {
			s = &series{Reading: r}
			if all[k] = s; r.Durations == nil {
				continue
			}
		}
		s.add(r)
	}
	for _, s := range all {
		switch desc := c.descs[s.Metric]; {
		case s.buckets != nil:
			ch <- prometheus.MustNewConstHistogram(desc, s.count, s.Value, s.buckets, s.Labels...)
		case definitions[s.Metric].counter:
			ch <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, s.Value, s.Labels...)
		default:
			ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, s.Value, s.Labels...)
		}
	}
}
