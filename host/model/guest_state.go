// SPDX-License-Identifier: Apache-2.0

package model

import (
	"crypto/sha256"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Schemas identifies what the saved state of a processor was made for: the layouts of its input and of each output, and its branch. It is
// stored with every checkpoint, so the way it is computed never changes.
func (p *WASM) Schemas() [32]byte {
	text := "in " + p.InputSchema.Fingerprint().String()
	for _, r := range p.Routes {
		text += "\nout " + r.Relay.Schema.Fingerprint().String()
	}
	if p.Branch != nil {
		text += "\nbranch " + string(p.Branch.Ref.Name) + " " + p.Branch.Schema.Fingerprint().String()
	}
	return sha256.Sum256([]byte(text))
}

// Renewal is a WASM processor whose saved state a change ends: it gets other Schemas, or with Rebound another module (W-139).
type Renewal struct {
	Processor ident.Name
	Rebound   bool
}

// renewals compares the processors of the candidate with those of its base. A processor need not be touched itself: its schema may be.
func (c *candidate) renewals(result *Candidate) (list []Renewal) {
	modifies := func(p Put) bool { return c.base[p.Ref] != nil && !p.CapacityOnly }
	if len(result.Graph.WASMs) == 0 || !slices.ContainsFunc(result.Puts, modifies) {
		return nil
	}
	before := build(newCandidate(c.domain, slices.Collect(maps.Values(c.base)), nil))
	for _, now := range result.Graph.WASMs {
		if old := before.WASM(now.Ref.Name); old != nil && (old.Module != now.Module || old.Schemas() != now.Schemas()) {
			list = append(list, Renewal{now.Ref.Name, old.Module != now.Module})
		}
	}
	return list
}
