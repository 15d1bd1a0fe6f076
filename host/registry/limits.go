// SPDX-License-Identifier: Apache-2.0

package registry

import "time"

// Limits bound what clients can make the replicated state hold. They are replicated, so every replica
// makes the same decision.
type Limits struct {
	Statements  uint32        // of one transaction
	SourceBytes uint64        // of one transaction's canonical text
	Open        uint32        // transactions that are OPEN or COMMITTING
	Idle        time.Duration // before an unbound OPEN transaction may expire
	Tombstone   time.Duration // retention of a finished transaction
	References  uint32        // kept outcomes
	// OpenSourceBytes bounds the text of all open transactions together, and DefinitionBytes that of all definitions. With them a snapshot
	// stays far below the size that can be stored, whatever clients do.
	OpenSourceBytes uint64
	DefinitionBytes uint64
	// ResourceVersions bounds the recorded versions of one resource, Versions those of all resources together. Versions are never
	// deleted, so both are far above what anybody uploads; their records stay small because the files lie elsewhere.
	ResourceVersions uint32
	Versions         uint32
}

// DefaultLimits are what a new cluster stores; a folder keeps those it began with, but see raised.
func DefaultLimits() Limits {
	return Limits{
		Statements: raisedStatements, SourceBytes: raisedSourceBytes,
		Open: 1024, Idle: 15 * time.Minute, Tombstone: 15 * time.Minute, References: 65536,
		OpenSourceBytes: 128 << 20, DefinitionBytes: 256 << 20, ResourceVersions: 10_000, Versions: 65_536,
	}
}

// raised lifts the limits of a transaction where they are the defaults of formats 2 and 3.
func (l Limits) raised() Limits {
	if l.Statements == 256 && l.SourceBytes == 1<<20 {
		l.Statements, l.SourceBytes = raisedStatements, raisedSourceBytes
	}
	return l
}
