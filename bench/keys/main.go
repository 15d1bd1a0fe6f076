// SPDX-License-Identifier: Apache-2.0

// Command keys measures what branches cost: `nervixd run` from file to file with none, a thousand and up to a million keys, through junctions
// or guests. Cases run in turn, each output is checked row by row, and each figure stands beside its baseline of the same round. Time is the
// processor time of the process tree, start included.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
)

type options struct {
	nervixd, before, guest, only, keep string
	rows, rounds                       int
}

func main() {
	var o options
	flag.StringVar(&o.nervixd, "nervixd", "bin/nervixd", "the daemon to measure")
	flag.StringVar(&o.before, "before", "", "the daemon of another version, as the baseline of the guests")
	flag.StringVar(&o.guest, "guest", "wasm/guest/testdata/c_counter.wasm", "the built wasm/guest/c/counter.c")
	flag.StringVar(&o.only, "only", "", "run only the cases whose name contains this, and their baselines")
	flag.StringVar(&o.keep, "keep", "", "work in this folder and leave inputs and programs there, for profiling")
	flag.IntVar(&o.rows, "rows", 2_000_000, "size: the rows of the usual case")
	flag.IntVar(&o.rounds, "rounds", 5, "runs of each case")
	flag.Parse()
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "keys:", err)
		os.Exit(1)
	}
}

func run(o options) (err error) {
	if o.rows < 100 || o.rounds < 1 {
		return errors.New("-rows must be at least 100 and -rounds at least 1")
	}
	dir := o.keep
	if dir == "" {
		if dir, err = os.MkdirTemp("", "nervix-keys-"); err != nil {
			return err
		}
		defer os.RemoveAll(dir)
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if err := copyGuest(o.guest, dir); err != nil {
		return err
	}
	jobs := chosen(cases(o), o.only)
	for range o.rounds {
		for i, j := range jobs {
			if err := j.measure(cmp.Or(j.daemon, o.nervixd), dir, i); err != nil {
				return fmt.Errorf("%s: %w", j.name, err)
			}
		}
	}
	return report(jobs)
}

func cases(o options) (jobs []*job) {
	add := func(name string, base *job, j job) *job {
		j.name, j.base, j.rows, j.relays = name, base, cmp.Or(j.rows, o.rows), cmp.Or(j.relays, 2)
		jobs = append(jobs, &j)
		return &j
	}
	none := add("no branches", nil, job{keys: 1000, unbranched: true})
	thousand := add("1,000 keys", none, job{keys: 1000, random: true})
	many := add("100,000 keys in turn", none, job{keys: 100_000})
	add("100,000 keys at random", none, job{keys: 100_000, random: true})
	at := add("IMMEDIATE, no branches", none, job{keys: 1000, unbranched: true, immediate: true})
	add("IMMEDIATE, 1,000 keys", at, job{keys: 1000, random: true, immediate: true})
	add("IMMEDIATE, 100,000 keys at random", at, job{keys: 100_000, random: true, immediate: true})
	text := add("text, no branches", nil, job{keys: 100_000, random: true, unbranched: true, text: true})
	add("text, 100,000 keys at random", text, job{keys: 100_000, random: true, text: true})
	add("1,000,000 live branches", none, job{keys: 1_000_000})
	add("ten times the file", many, job{keys: 100_000, rows: 10 * o.rows})
	tenth := add("10,000 keys, a tenth of the file", nil, job{keys: 10_000, rows: o.rows / 10})
	add("ten times the keys and the file", tenth, job{keys: 100_000})
	add("ten times the relays", thousand, job{keys: 1000, random: true, relays: 20})
	var before *job
	if o.before != "" {
		before = add("1,000 guests, other version", nil, job{keys: 1000, random: true, rows: o.rows / 10, guests: true, daemon: o.before})
	}
	add("1,000 guests", before, job{keys: 1000, random: true, rows: o.rows / 10, guests: true})
	return jobs
}

func chosen(jobs []*job, only string) []*job {
	wanted := map[*job]bool{}
	for _, j := range jobs {
		for named := strings.Contains(j.name, only); named && j != nil; j = j.base {
			wanted[j] = true
		}
	}
	return slices.DeleteFunc(jobs, func(j *job) bool { return !wanted[j] })
}

func report(jobs []*job) error {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "case\trows\tMrows/CPU-s: median (min..max)\tpeak MiB\tbytes a branch\tspeed beside its baseline\tbaseline")
	for _, j := range jobs {
		each, ratio, base := "-", "-", "-"
		if j.base != nil {
			ratios := slices.Clone(j.speeds)
			for i := range ratios {
				ratios[i] /= j.base.speeds[i]
			}
			ratio, base = spread(ratios), j.base.name
			if j.base.unbranched && j.keys >= 1_000_000 { // with fewer, the noise of the baseline is most of it
				each = fmt.Sprintf("%.0f", (median(j.peaks)-median(j.base.peaks))/float64(min(j.keys, j.rows)))
			}
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%.0f\t%s\t%s\t%s\n", j.name, j.rows, spread(j.speeds), median(j.peaks)/(1<<20), each, ratio, base)
	}
	return w.Flush()
}

func median(v []float64) float64 { return slices.Sorted(slices.Values(v))[len(v)/2] }

func spread(v []float64) string {
	return fmt.Sprintf("%.2f (%.2f..%.2f)", median(v), slices.Min(v), slices.Max(v))
}
