// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/plugins/fileroot"
)

// CheckOffline returns the first conflict between some domains: two endpoints with one address, two
// emitters with one target, a nested output, or an output that is read back as input. It compares paths
// as text and does not touch the file system. The diagnostic is located in a definition.
func CheckOffline(domains []catalog.Catalog) fault.Diagnostics {
	if bad := firstAddressConflict(domains); bad != nil {
		return bad
	}
	var emitters []ident.Ref
	var names []fault.Span
	writers := map[string]ident.Ref{}
	nested := nestedOutputs(domains, "")
	for _, c := range domains {
		for def := range c.OfKind(ident.KindEmitter) {
			target, name := c.Target(def), def.Head().Name.Span
			if other, taken := writers[target]; taken && target != "" {
				message := fmt.Sprintf("EMITTER %s of domain %s writes to the same target", other.Name, other.Domain)
				return fault.Diagnostics{fault.At(fault.StagePlan, fault.ModelWriter, name, message,
					"give each emitter its own path")}
			}
			if pair, found := nested[c.Ref(def)]; found {
				return fault.Diagnostics{pair.diagnostic(c.Ref(def), name)}
			}
			writers[target], emitters, names = c.Ref(def), append(emitters, c.Ref(def)), append(names, name)
		}
	}
	i, d := newFlowGraph(domains, math.MaxInt, feedsByName).firstOnCycle(emitters)
	if i < 0 {
		return nil
	}
	d.Span = names[i]
	return fault.Diagnostics{d}
}

// feedsByName is Feeds for a file system without links.
func feedsByName(sources []Source, sinks []string) [][]int {
	exact, globs := map[string][]int{}, map[string][]int{}
	for i, s := range sources {
		name := path.Join(s.Root, s.Path)
		if strings.ContainsAny(s.Path, "*{") {
			globs[name] = append(globs[name], i)
		} else {
			exact[name] = append(exact[name], i)
		}
	}
	sorted := slices.Sorted(maps.Keys(globs))
	readers := make([][]int, len(sinks))
	for i, sink := range sinks {
		readers[i] = append(readers[i], exact[sink]...)
		for _, glob := range sorted {
			if fileroot.Match(glob, sink) {
				readers[i] = append(readers[i], globs[glob]...)
			}
		}
	}
	return readers
}
