// SPDX-License-Identifier: Apache-2.0

package state

import (
	"errors"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// PointID identifies a restore point. No two points of a store have the same serial, even in different domains.
type PointID struct {
	Domain ident.Domain
	Serial uint64
}

// ErrNoPoint means that the store does not have a restore point: it was never kept there, or has been
// deleted or evicted.
var ErrNoPoint = errors.New("the restore point is not stored on this node")

// Eviction decides when the store may delete a restore point by itself. It does so only if a write would
// otherwise be rejected for lack of disk space or inodes. Within one class, the lowest serial goes first.
// The values are stored.
type Eviction uint8

// The classes of eviction.
const (
	EvictNever Eviction = 0 // for points that a user has named
	EvictFirst Eviction = 1 // for periodic points
	EvictLast  Eviction = 2 // for points that hold what a statement has deleted
)

// PointContent selects what Snapshot.KeepPoint keeps.
type PointContent struct {
	// Keyed selects among the KeyedIDs of the snapshot, and Checkpoints among its checkpoints. A nil
	// function selects nothing.
	Keyed       func(keyed.ID) bool
	Checkpoints func(operator.StateKey) bool
	// Positions are stored as they are. They must have been read before the snapshot was taken.
	Positions []StoredPosition
	// Description is opaque to the store.
	Description []byte
	Eviction    Eviction
	// DeferSort makes KeepPoint fast for a statement that waits, such as DROP TABLE. Large unmerged deltas
	// are then kept where they are, and the first read of their ID sorts them. Without it, KeepPoint
	// writes a sorted copy, which takes about as long as a merge, but is smaller and ready to be read.
	DeferSort bool
}

// PointInfo describes a stored restore point.
type PointInfo struct {
	// ID has an empty Domain if the manifest was damaged when the store opened.
	ID PointID
	// Bytes is the disk space that the point holds beyond the live state. What several points share counts
	// for each of them; see Store.PointBytes.
	Bytes    int64
	Eviction Eviction
	// Protected is set while a call of Store.ProtectPoint is in effect.
	Protected bool
	// Err is not nil if one of the point's files is known to be damaged. OpenPoint then returns it.
	Err error
}
