// SPDX-License-Identifier: Apache-2.0

// Command checkpoints measures durable guest state: the memory of idle branches, a processor against
// the store alone, and checkpoints to a replica. Run it from the root of the repository. It prints Markdown.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/bench/guests"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/wasm/engine"
	"github.com/nervix-go/nervix/wasm/engine/shim"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// bench is what all measurements share.
type bench struct {
	dir      string
	span     time.Duration
	rounds   int
	branches int
	modules  protocol.Modules
}

func main() {
	var b bench
	flag.StringVar(&b.dir, "dir", "bench-out", "folder on the disk to be measured")
	flag.DurationVar(&b.span, "span", 600*time.Millisecond, "length of one measurement")
	flag.IntVar(&b.rounds, "rounds", 3, "measurements of each figure")
	flag.IntVar(&b.branches, "idle", 100_000, "number of idle branches")
	parts := flag.String("parts", "idle,rates,replica", "what to measure; idle needs a fresh process, so it comes first")
	profile := flag.String("cpu-profile", "", "write a CPU profile to this file")
	flag.Parse()
	if *profile != "" {
		f, err := os.Create(*profile)
		check(err)
		defer f.Close()
		check(pprof.StartCPUProfile(f))
		defer pprof.StopCPUProfile()
	}
	check(os.MkdirAll(b.dir, 0o755))
	e, err := engine.New(engine.Config{Profile: engine.ProfileDense, Limits: engine.Limits{Stores: 2*b.branches + 2048, LinearBytes: 1 << 40}}, shim.Open)
	check(err)
	b.modules = guests.Modules(e, "wasm/guest/testdata")
	// Held throughout, so that it is compiled once.
	module, err := b.modules.Acquire(context.Background(), protocol.Pin{Domain: "bench", Resource: "files", Version: 1, File: "c_passthrough.wasm"})
	check(err)
	for name := range strings.SplitSeq(*parts, ",") {
		part := map[string]func(){"idle": b.idle, "rates": b.rates, "replica": b.replica}[name]
		if part == nil {
			log.Fatalf("there is no part %q", name)
		}
		part()
		fmt.Println()
	}
	module.Release()
	check(e.Close(context.Background()))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// inStore lends an empty store, which use may close.
func (b *bench) inStore(use func(s *state.Store, dir string)) {
	dir, err := os.MkdirTemp(b.dir, "checkpoints-")
	check(err)
	s, err := state.Open(dir, state.Options{})
	check(err)
	use(s, dir)
	check(s.Close())
	check(os.RemoveAll(dir))
}

func seconds(f func()) float64 {
	began := osclock.Mono()
	f()
	return osclock.Mono().Sub(began).Seconds()
}

type samples []float64

func (s samples) quantile(q float64) float64 {
	return slices.Sorted(slices.Values(s))[min(int(q*float64(len(s))), len(s)-1)]
}

// fine is String with two decimals.
func (s samples) fine() string {
	return fmt.Sprintf("%.2f (%.2f..%.2f)", s.quantile(0.5), s.quantile(0), s.quantile(1))
}

// String is the median and the range.
func (s samples) String() string {
	return fmt.Sprintf("%.0f (%.0f..%.0f)", s.quantile(0.5), s.quantile(0), s.quantile(1))
}
