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
	"syscall"
	"time"

	"github.com/nervix-go/nervix/test/kit/usage"
)

// gauges must be level under a steady load. All but the latencies are sums over the nodes.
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
	{"transaction ms", func(tr *trial) float64 { return meanLatency(tr.load.clerks) }, 0.5, 2, 50},
	{"query ms", func(tr *trial) float64 { return meanLatency(tr.load.analysts) }, 0.5, 2, 500},
}

// measure returns the current value of each gauge, for the log.
func (tr *trial) measure() string {
	var parts []string
	for _, g := range gauges {
		parts = append(parts, fmt.Sprintf("%s: %.0f", g.name, g.read(tr)))
	}
	return strings.Join(parts, ", ")
}

// activity is the work of the cluster during some time.
type activity struct {
	elapsed, cpu      time.Duration
	commits, failures int64
}

// addActivity calls a function, and adds the work of that time to a sum.
func (tr *trial) addActivity(sum *activity, during func()) {
	add := func(sign int64) {
		sum.elapsed += time.Duration(sign) * time.Since(tr.began)
		sum.cpu += time.Duration(sign) * tr.cpuTime()
		for _, j := range tr.load.clerks {
			sum.commits += sign * j.completed.Load()
		}
		for _, j := range tr.load.jobs() {
			sum.failures += sign * j.failures.Load()
		}
	}
	add(-1)
	during()
	add(+1)
}

// checkLevel samples the gauges for a period, and compares its last quarter with its second. The first
// lets the caches fill. Between the mistakes, no transaction or query may fail, and the application must
// reach nine tenths of its rate.
func (tr *trial) checkLevel(period time.Duration) {
	var healthy activity
	quarters := make([][4]float64, len(gauges))
	for quarter := range 4 {
		for i, samples := range tr.sample(period/4, &healthy) {
			slices.Sort(samples)
			quarters[i][quarter] = samples[int(gauges[i].quantile*float64(len(samples)))]
		}
	}
	rate := float64(healthy.commits) / healthy.elapsed.Seconds()
	tr.t.Logf("the nodes and their connectors used %.2f cores for %.1f commits a second",
		healthy.cpu.Seconds()/healthy.elapsed.Seconds(), rate)
	for i, g := range gauges {
		tr.t.Logf("%s by quarter: %.0f", g.name, quarters[i])
		if limit := quarters[i][1]*g.factor + g.slack; quarters[i][3] > limit {
			tr.errorAtEnd("%s has grown beyond %.0f", g.name, limit)
		}
	}
	if healthy.failures > 0 {
		tr.errorAtEnd("%d transactions or queries failed on a healthy cluster", healthy.failures)
	}
	if rate < 0.9**commitRate {
		tr.errorAtEnd("the application committed %.1f times a second, want %.0f", rate, *commitRate)
	}
}

// errorAtEnd fails the test when it ends, so that the remaining phases still run.
func (tr *trial) errorAtEnd(format string, arguments ...any) {
	tr.t.Logf(format, arguments...)
	tr.t.Cleanup(func() { tr.t.Errorf(format, arguments...) })
}

// sample returns up to 60 values of each gauge, spread over a period. It makes the mistakes that are due,
// and adds the activity between them to healthy.
func (tr *trial) sample(period time.Duration, healthy *activity) [][]float64 {
	samples := make([][]float64, len(gauges))
	for began := time.Now(); time.Since(began) < period; tr.makeDueMistake() {
		tr.addActivity(healthy, func() {
			time.Sleep(max(period/60, *stepInterval))
			tr.requireRunning(tr.Nodes...)
			for i, g := range gauges {
				samples[i] = append(samples[i], g.read(tr))
			}
		})
	}
	return samples
}

// meanLatency returns the mean duration of the last steps of some jobs, in milliseconds.
func meanLatency(jobs []*job) (mean float64) {
	for _, j := range jobs {
		mean += float64(j.latency.Load()) / 1e6 / float64(len(jobs))
	}
	return mean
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

// diskMiB omits restore points, and the holes that they leave in files. It ignores errors, because the
// nodes delete files meanwhile.
func (tr *trial) diskMiB() (sum float64) {
	if tr.upgraded {
		sum -= tr.metric("nervix_restore_point_bytes") / (1 << 20)
	}
	for _, n := range tr.Nodes {
		_ = filepath.Walk(n.Data, func(_ string, info fs.FileInfo, err error) error {
			if err == nil {
				sum += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512 / (1 << 20)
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
