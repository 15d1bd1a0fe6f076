// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/lni/dragonboat/v4/raftpb"
)

// Usage describes the log on this node's disk. An index is 0 if there is no such entry.
type Usage struct {
	// Last is the index of the newest entry, committed or not. Snapshot is the newest one in the latest
	// snapshot, and Purged the newest one that was removed.
	Last, Snapshot, Purged uint64
	// Unapplied counts the entries from the first command that is not applied.
	Unapplied uint64
	// RetainedBytes is the size of the commands that were applied since the latest snapshot.
	RetainedBytes uint64
	// Readers counts the transfers of snapshots to other nodes.
	Readers int
	// These count the snapshots on disk besides the latest: older ones that are being sent, those that are
	// being written or received, and the rest.
	Pinned, Incomplete, Unreferenced int
}

// Usage returns the present extent of the log, or the zero value after Close.
func (l *Log) Usage() Usage {
	l.transport.delivering.RLock()
	defer l.transport.delivering.RUnlock()
	if l.ctx.Err() != nil {
		return Usage{}
	}
	first, last := l.reader.GetRange()
	latest := l.latestSnapshot()
	u := Usage{
		Last: last, Snapshot: latest.Index, Purged: max(first, 1) - 1, RetainedBytes: uint64(l.machine.bytes.Load()),
		Unapplied: l.unapplied(first, last),
	}
	sent := map[uint64]bool{}
	for _, index := range l.transport.sending.Range {
		u.Readers++
		sent[index.(uint64)] = true
	}
	if latest.Index == 0 {
		return u
	}
	// Each snapshot has a directory that is named after its index, with a suffix until it is complete.
	entries, _ := os.ReadDir(filepath.Dir(filepath.Dir(latest.Filepath)))
	for _, e := range entries {
		digits, isSnapshot := strings.CutPrefix(e.Name(), "snapshot-")
		switch index, err := strconv.ParseUint(digits, 16, 64); {
		case !isSnapshot || !e.IsDir() || index == latest.Index:
		case err != nil || index > latest.Index:
			u.Incomplete++
		case sent[index]:
			u.Pinned++
		default:
			u.Unreferenced++
		}
	}
	return u
}

// latestSnapshot returns the zero value if there is none. The snapshot's file may be deleted at any time.
func (l *Log) latestSnapshot() raftpb.Snapshot {
	latest := l.reader.Snapshot()
	if !raftpb.IsEmptySnapshot(latest) {
		_ = latest.Unref() // reading it has pinned its file, which would otherwise never be deleted
	}
	return latest
}

// unapplied returns Usage.Unapplied for a log with the given entries. The entries of elections and
// membership changes never reach the state machine, so they do not advance its revision.
func (l *Log) unapplied(first, last uint64) uint64 {
	const maxEntries, maxBytes = 64, 64 << 10
	next := max(uint64(l.State().Revision)+1, first)
	if next > last {
		return 0
	}
	entries, _ := l.reader.Entries(next, min(last+1, next+maxEntries), maxBytes)
	for _, e := range entries {
		if !e.IsConfigChange() && len(e.Cmd) > 0 {
			break
		}
		next++
	}
	return last + 1 - next
}
