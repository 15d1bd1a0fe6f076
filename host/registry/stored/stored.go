// SPDX-License-Identifier: Apache-2.0

// Package stored encodes the commands, results and states of package registry for storage in the log
// (docs/internals/formats/control.md).
package stored

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// oldestFormat is the first that a released version wrote.
const oldestFormat = 2

// Apply decodes an entry and applies it.
func Apply(s *registry.State, at ident.Revision, entry []byte) (*registry.State, registry.Result, error) {
	c, err := DecodeCommand(entry)
	if err != nil {
		return s, registry.Result{}, err
	}
	return registry.Apply(s, at, c)
}

func corrupt(detail string) error {
	return fault.New(fault.ControlCorrupt, "registry.Apply", ident.Ref{}, detail, nil)
}

// otherFormat is stored data of another version, which is not damaged.
func otherFormat(detail string) error {
	const advice = "; open the data directory with the version that wrote it, or start with an empty one"
	return fault.New(fault.ControlFormat, "registry.Apply", ident.Ref{}, detail+advice, nil)
}
