// SPDX-License-Identifier: Apache-2.0

package registry

import "time"

// What is written. A log is replayed at each start, so an entry must have the same effect in every later version: a change of a rule or of a
// constant below takes a new format, and the old rule moves to a file like format2.go. More bodies and more optional members take none
// (docs/internals/formats/control.md).
const (
	// CommandFormat is the version of the commands that are written.
	CommandFormat uint32 = 4
	// SnapshotFormat is the version of the snapshots that are written.
	SnapshotFormat uint16 = 3
	// ReferenceValidity is how long an outcome is kept, counted from the time inside its UUIDv7.
	ReferenceValidity = 15 * time.Minute
	// ReferenceAhead is how far the time inside a reference may lie ahead of the proposer's.
	ReferenceAhead = 5 * time.Minute
	// DigestBytes is the size of the digest of a command's meaning.
	DigestBytes = 32
	// evictedShare says which part of the kept outcomes leaves at once when they are full: finding the oldest takes a look at all.
	evictedShare = 64
	// evictionGrace spares the outcomes of the present, because new references of their times would count as expired.
	evictionGrace = 5 * time.Second
	// maxOverfill is how many times their limit the outcomes reach before none is spared.
	maxOverfill = 4
	// raisedStatements and raisedSourceBytes replace the limits of a transaction that formats 2 and 3 stored by default.
	raisedStatements, raisedSourceBytes = 1 << 18, 32 << 20
	// maxDefinitions bounds those of all domains together, so that a snapshot can hold them.
	maxDefinitions = 1_000_000
	// maxForgotten bounds the spans in which the times of dropped outcomes are remembered.
	maxForgotten = 4096
	// keptForgotten is how many of them are left after that bound was passed.
	keptForgotten = 3840
	// maxOwnLifetimes bounds the branches of all processors together that have a generation or a spent recovery attempt of their own.
	maxOwnLifetimes = 1 << 18
	// recoveriesKept is how many recovery attempts of a processor are remembered one by one.
	recoveriesKept = 128
)
