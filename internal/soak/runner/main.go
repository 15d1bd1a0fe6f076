// SPDX-License-Identifier: Apache-2.0

// Runner runs the fuzz targets and the long tests within a time budget. `make soak` builds the
// programs under test and calls it from the root of the repository.
//
// The runner records each test that passes, and the next run continues with the others. When all
// tests of a suite have passed, that suite starts again with a new seed. The exit status is 1 if a
// test failed; running out of time is no failure. A budget of 0 has no time limit, and ends when each
// remaining test has run once.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

const defaultBudget = 30 * time.Minute

func main() {
	budget := flag.Duration("budget", defaultBudget, "stop after this time; 0 runs each remaining test once")
	scale := flag.Float64("scale", 0.05, "the length of the long tests; 1 is their full length")
	seed := flag.Uint64("seed", 0, "the first random seed; 0 selects a new one")
	bin := flag.String("bin", "bin", "the directory of the programs; progress and logs go below it")
	only := flag.String("suite", "", "run only this suite: fuzz, libraries, race or programs")
	flag.Parse()
	log.SetFlags(log.Ltime)

	if *seed == 0 {
		*seed = 1 + rand.Uint64N(1e9)
	}
	log.Printf("seed %d, budget %s", *seed, *budget)
	failed, err := soak(*bin, *only, *budget, *scale, *seed)
	if err != nil {
		log.Fatal(err)
	}
	if failed {
		os.Exit(1)
	}
}

// soak runs the suites until the budget is spent or a signal arrives, and prints a summary.
func soak(bin, only string, budget time.Duration, scale float64, seed uint64) (failed bool, err error) {
	bin, err = filepath.Abs(bin)
	if err != nil {
		return false, err
	}
	lanes, err := findSuites(bin, only, budget, scale)
	if err != nil {
		return false, err
	}
	r := &runner{dir: filepath.Join(bin, "soak"), seed: seed}
	r.progress, err = openProgress(r.dir)
	if err != nil {
		return false, err
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var running sync.WaitGroup
	for _, suites := range lanes {
		running.Go(func() { r.runLane(ctx, suites, budget) })
	}
	running.Wait()

	for _, suites := range lanes {
		for _, s := range suites {
			fmt.Printf("%-10s %d passed in this run; %d of %d remain for the next\n",
				s.name, s.passed, len(r.progress.pending(s)), len(s.jobs))
		}
	}
	for _, failure := range r.failures {
		fmt.Println(failure)
	}
	return len(r.failures) > 0, r.progress.err
}
