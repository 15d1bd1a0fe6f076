// SPDX-License-Identifier: Apache-2.0

// Command nervix-connectors serves the network connectors of Nervix, one kind per process. nervixd
// finds it in its own directory and starts it when a pipeline needs it.
package main

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/cmd/internal/drivers"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// kinds holds the constructor of each connector. The file of each kind adds it in its init function.
var kinds = map[string]func() sdk.Connector{}

func main() {
	if len(os.Args) < 2 || kinds[os.Args[1]] == nil {
		fmt.Fprintf(os.Stderr, "nervixd starts this program. To print a descriptor: %s KIND --descriptor\nKinds: %s\n",
			os.Args[0], strings.Join(slices.Sorted(maps.Keys(kinds)), ", "))
		os.Exit(2)
	}
	kind := os.Args[1]
	connector := kinds[kind]()
	if want := os.Getenv(drivers.TermsVariable); want != "" && want != drivers.Terms(connector.Descriptor) {
		fmt.Fprintf(os.Stderr, "%s and nervixd are of different versions; install both from one release\n", os.Args[0])
		os.Exit(1)
	}
	_ = os.WriteFile("/proc/self/comm", []byte("nervix-"+kind), 0) // tells the kinds apart in top
	os.Args = slices.Delete(os.Args, 1, 2)
	sdk.Serve(connector)
}
