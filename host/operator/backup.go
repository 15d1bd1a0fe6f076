// SPDX-License-Identifier: Apache-2.0

package operator

import (
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Storage is the form in which an operator stores its state.
type Storage uint8

// The forms of stored state.
const (
	StoresPositions Storage = iota + 1
	StoresCheckpoints
	StoresKeyed
)

// Location holds the keys under which one revision stores the state of an operator. The keys contain
// revisions, so they mean nothing in another cluster.
type Location struct {
	Ref     ident.Ref
	Storage Storage
	// Fingerprint identifies the schemas that the state depends on. It is the same in every cluster.
	Fingerprint string
	// Epoch is that of positions, and Generation that of keyed state.
	Epoch      uint64
	Generation string
	// NotRestored, if set, reports whether a restore leaves out the entry of keyed state with this key.
	NotRestored func(key []byte) bool
	// StateKey returns the key of a branch's checkpoint.
	StateKey func(branch string) StateKey
}

// GenerationAt returns the generation of the keyed state of an operator that a revision has created. Later
// generations sort after earlier ones.
func GenerationAt(created ident.Revision) string {
	const zeros = "00000000000000000000" // as many as a uint64 has digits
	digits := strconv.FormatUint(uint64(created), 10)
	return zeros[len(digits):] + digits
}

// Settlement describes what keeps the stored state of a frozen domain (Change.Freeze) from matching
// its positions on one node. The zero value means that they match. It is sent between nodes as JSON.
type Settlement struct {
	// Thawed is set if the domain should run here but is not frozen, as after a restart.
	Thawed bool
	// Storing describes an operator that is still writing, and Unacknowledged one whose rows are in
	// flight. Either may end by itself.
	Storing, Unacknowledged string
	// Waiting describes an operator with rows in REQUIRED WAIT, and Retrying one whose rows have failed.
	// Neither ends during the freeze.
	Waiting, Retrying string
}
