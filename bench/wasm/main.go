// SPDX-License-Identifier: Apache-2.0

// Command wasm watches two costs of guests, on one core. It runs in the root of the repository and prints Markdown.
//
//	go run ./bench/wasm metering     the price of fuel and epochs
//	go run ./bench/wasm gate         fails if metering costs a tenth more than prices.txt accepts
//	go run ./bench/wasm prices       prints a new prices.txt
//	go run ./bench/wasm soak         fails if memory grows over a million batches
package main

import (
	"fmt"
	"os"
	"runtime"
	"strings"

	"github.com/nervix-go/nervix/bench/guests"
	"github.com/nervix-go/nervix/wasm/engine"
	"github.com/nervix-go/nervix/wasm/engine/shim"
	"github.com/nervix-go/nervix/wasm/protocol"
)

var parts = map[string]func(){"metering": metering, "gate": gate, "prices": printPrices, "soak": soak}

func main() {
	if len(os.Args) != 2 || parts[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "name one measurement: metering, gate, prices or soak")
		os.Exit(2)
	}
	runtime.GOMAXPROCS(1)
	parts[os.Args[1]]()
}

// modules is where the built guests are; the program runs in the root of the repository.
const modules = "wasm/guest/testdata"

// floor is an engine with the guests it can run.
type floor struct {
	engine *engine.Engine
	protocol.Modules
}

func openFloor(profile engine.Profile, o shim.Options) floor {
	e, err := engine.New(engine.Config{Profile: profile, Limits: engine.Limits{Stores: 100, LinearBytes: 1 << 40}}, o.Open)
	fail(err)
	return floor{e, guests.Modules(e, modules)}
}

func fail(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, strings.TrimSpace(err.Error()))
		os.Exit(1)
	}
}
