// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"
)

// result is one run of a process tree. peak is the resident memory of its largest process, in bytes.
type result struct {
	cpu, wall time.Duration
	peak      int64
}

func cpuSeconds(r result) float64  { return r.cpu.Seconds() }
func wallSeconds(r result) float64 { return r.wall.Seconds() }
func peakMiB(r result) float64     { return mib(r.peak) }

// usage is the result of a command that has ended. It has waited for the processes it started, so its usage holds theirs.
func usage(cmd *exec.Cmd, began time.Time) result {
	s := cmd.ProcessState
	return result{s.UserTime() + s.SystemTime(), time.Since(began), s.SysUsage().(*syscall.Rusage).Maxrss << 10}
}

// command measures a program that ends by itself.
func command(program string, arguments ...string) func() (result, error) {
	return func() (result, error) {
		cmd, began := exec.Command(program, arguments...), time.Now()
		if said, err := cmd.CombinedOutput(); err != nil {
			return result{}, fmt.Errorf("%s: %w\n%s", program, err, said)
		}
		return usage(cmd, began), nil
	}
}

// results has one for each round.
type results []result

func (all results) of(figure func(result) float64) sample {
	s := make(sample, len(all))
	for i, r := range all {
		s[i] = figure(r)
	}
	return s
}

type sample []float64

func (s sample) median() float64 {
	sorted := slices.Sorted(slices.Values(s))
	return (sorted[(len(s)-1)/2] + sorted[len(s)/2]) / 2
}

// text is `median (min..max)`.
func (s sample) text(decimals int) string {
	return fmt.Sprintf("%.*f (%.*f..%.*f)", decimals, s.median(), decimals, slices.Min(s), decimals, slices.Max(s))
}

// compare runs the contenders in turn and prints a table. It gives the results by name.
func (b bench) compare(contenders []contender, in input, rounds int) map[string]results {
	fmt.Printf("\ninput: %d lines, %.1f MiB; %d lines are kept; %d rounds; median (min..max)\n\n", in.lines, mib(in.bytes), in.kept.rows, rounds)
	all, judge := make(map[string]results), judge{want: in.kept}
	for range rounds {
		for _, c := range contenders {
			_ = os.Remove(b.output())
			r, err := c.run()
			if err == nil {
				err = judge.verify(b.output(), c.reorders)
			}
			if err != nil {
				check(fmt.Errorf("%s: %w", c.name, err))
			}
			all[c.name] = append(all[c.name], r)
		}
	}
	fmt.Println("| contender | MiB per CPU-second | times DuckDB | CPU-s | wall s | peak MiB |\n| --- | --- | --- | --- | --- | --- |")
	for _, c := range contenders {
		rs := all[c.name]
		rate := rs.of(func(r result) float64 { return mib(in.bytes) / r.cpu.Seconds() })
		fmt.Printf("| %s | %s | %s | %.2f | %.2f | %.0f |\n",
			c.name, rate.text(0), multiple(rs, all["duckdb"]), rs.of(cpuSeconds).median(), rs.of(wallSeconds).median(), rs.of(peakMiB).median())
	}
	return all
}

// multiple compares speeds round by round, so that a slow minute of the machine falls on both.
func multiple(rs, baseline results) string {
	if baseline == nil {
		return "-"
	}
	s := baseline.of(cpuSeconds)
	for round, r := range rs {
		s[round] /= r.cpu.Seconds()
	}
	return s.text(2)
}
