// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"maps"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// ownLifetime is what sets a branch apart from the default of its processor.
type ownLifetime struct {
	generation uint64
	spentIn    ident.Revision // the epoch in which this generation had its recovery attempt; zero for none
}

// byBranch is an immutable map from fingerprints; nil is empty. Like byReference it is cut into parts, so that a change copies little.
type byBranch struct {
	parts [256]map[string]ownLifetime
	size  int
}

func partOf(branch string) uint8 { return uint8(xxh3.HashString(branch)) }

func (m *byBranch) get(branch string) ownLifetime {
	if m == nil {
		return ownLifetime{}
	}
	return m.parts[partOf(branch)][branch]
}

// with gives a map that holds v under branch.
func (m *byBranch) with(branch string, v ownLifetime) *byBranch {
	var next byBranch
	if m != nil {
		next = *m
	}
	next.parts[partOf(branch)] = maps.Clone(next.parts[partOf(branch)])
	next.load(branch, v)
	return &next
}

// load writes to a part that nobody else sees yet.
func (m *byBranch) load(branch string, v ownLifetime) {
	part := &m.parts[partOf(branch)]
	if *part == nil {
		*part = map[string]ownLifetime{}
	}
	if _, known := (*part)[branch]; !known {
		m.size++
	}
	(*part)[branch] = v
}

// branches lists the fingerprints in ascending order.
func (m *byBranch) branches() (all []string) {
	if m == nil {
		return nil
	}
	for _, part := range m.parts {
		all = slices.AppendSeq(all, maps.Keys(part))
	}
	slices.Sort(all)
	return all
}
