// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/test/kit/usage"
)

// gauges must be level under a steady load. All but the latency are sums over the nodes.
var gauges = []struct {
	name string
	read func(*trial) float64
	// quantile represents a period. It is low for what rises between collections or compactions.
	quantile float64
	// A later period may reach factor times an earlier one, plus slack.
	factor, slack float64
}{
	{"resident MiB", (*trial).residentMiB, 0.1, 1.2, 64},
	{"disk MiB", (*trial).diskMiB, 0.1, 1.2, 64},
	{"goroutines", func(tr *trial) float64 { return tr.metric("go_goroutines") }, 0.1, 1.05, 30},
	{"open files", func(tr *trial) float64 { return tr.metric("process_open_fds") }, 0.1, 1.05, 100},
	{"transaction ms", func(tr *trial) float64 { return float64(tr.load.orders.latency.Load()) / 1e6 }, 0.5, 2, 50},
}

// measure returns the current value of each gauge, for the log.
func (tr *trial) measure() string {
	var parts []string
	for _, g := range gauges {
		parts = append(parts, fmt.Sprintf("%s: %.0f", g.name, g.read(tr)))
	}
	return strings.Join(parts, ", ")
}

// checkLevel samples the gauges for a period, and compares its last quarter with its second. The first
// lets the caches fill. No transaction may fail meanwhile.
func (tr *trial) checkLevel(period time.Duration) {
	began, cpu, failures := time.Now(), tr.cpuTime(), tr.load.orders.failures.Load()
	quarters := make([][4]float64, len(gauges))
	for quarter := range 4 {
		for i, samples := range tr.sample(period / 4) {
			slices.Sort(samples)
			quarters[i][quarter] = samples[int(gauges[i].quantile*float64(len(samples)))]
		}
	}
	tr.t.Logf("the nodes and their connectors used %.2f cores", (tr.cpuTime()-cpu).Seconds()/time.Since(began).Seconds())
	for i, g := range gauges {
		tr.t.Logf("%s by quarter: %.0f", g.name, quarters[i])
		if limit := quarters[i][1]*g.factor + g.slack; quarters[i][3] > limit {
			tr.t.Errorf("%s has grown beyond %.0f", g.name, limit)
		}
	}
	if failed := tr.load.orders.failures.Load() - failures; failed > 0 {
		tr.t.Errorf("%d transactions failed on a healthy cluster", failed)
	}
}

// sample returns up to 60 values of each gauge, spread over a period.
func (tr *trial) sample(period time.Duration) [][]float64 {
	samples := make([][]float64, len(gauges))
	for began := time.Now(); time.Since(began) < period; time.Sleep(max(period/60, *stepInterval)) {
		for i, g := range gauges {
			samples[i] = append(samples[i], g.read(tr))
		}
	}
	return samples
}

func (tr *trial) cpuTime() (sum time.Duration) {
	for _, n := range tr.Nodes {
		sum += usage.OfProcesses(n.PID()).CPU
	}
	return sum
}

func (tr *trial) metric(name string) (sum float64) {
	for _, n := range tr.Nodes {
		value, ok := numberAfter(n.Get("/metrics"), name+" ")
		if !ok {
			tr.t.Fatalf("%s lacks the metric %s", n.Name, name)
		}
		sum += value
	}
	return sum
}

// residentMiB includes the connectors, and omits mapped files.
func (tr *trial) residentMiB() (sum float64) {
	for _, n := range tr.Nodes {
		for _, pid := range append(n.Children(), n.PID()) {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // a connector may have exited
			kib, _ := numberAfter(string(status), "RssAnon:")
			sum += kib / 1024
		}
	}
	return sum
}

// diskMiB ignores errors, because the nodes delete files meanwhile.
func (tr *trial) diskMiB() (sum float64) {
	for _, n := range tr.Nodes {
		_ = filepath.Walk(n.Data, func(_ string, info fs.FileInfo, err error) error {
			if err == nil {
				sum += float64(info.Size()) / (1 << 20)
			}
			return nil
		})
	}
	return sum
}

// numberAfter returns the number that follows prefix at the start of a line.
func numberAfter(text, prefix string) (float64, bool) {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			value, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
			return value, err == nil
		}
	}
	return 0, false
}
