// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/host/clock/osclock"
)

const defaultSnapshotAge = time.Hour

// expiredSnapshots returns the snapshots that were replaced longer ago than the table's maximum age, and have
// no tag or branch. It returns none until one is overdue by a sixth of that age, so they expire in batches.
func expiredSnapshots(m table.Metadata, nowMS int64) (expired []table.Snapshot) {
	age := int64(m.Properties().GetInt(table.MaxSnapshotAgeMsKey, int(defaultSnapshotAge.Milliseconds())))
	kept := max(m.Properties().GetInt(table.MinSnapshotsToKeepKey, 1), 1)
	named := map[int64]bool{}
	for _, ref := range m.Refs() {
		named[ref.SnapshotID] = true
		age = max(age, valueOf(ref.MaxSnapshotAgeMs))
		kept = max(kept, valueOf(ref.MinSnapshotsToKeep))
	}
	snapshots := slices.SortedFunc(slices.Values(m.Snapshots()), func(a, b table.Snapshot) int {
		return cmp.Compare(a.SequenceNumber, b.SequenceNumber)
	})
	overdue := false
	for i := range len(snapshots) - kept {
		// A query may still read an old snapshot that was current a moment ago.
		sinceReplaced := nowMS - snapshots[i+1].TimestampMs
		if sinceReplaced > age && !named[snapshots[i].SnapshotID] {
			expired = append(expired, snapshots[i])
			overdue = overdue || sinceReplaced-age > age/6
		}
	}
	if !overdue {
		return nil
	}
	return expired
}

// expireSnapshots removes old snapshots from t. If there were any, cleanUp deletes their files.
func (s *sink) expireSnapshots(ctx context.Context, t *table.Table) (cleanUp func() error, _ error) {
	expired := expiredSnapshots(t.Metadata(), osclock.UTC().NS()/1e6)
	if len(expired) == 0 || !t.Properties().GetBool("gc.enabled", true) {
		return nil, nil
	}
	requirements := []table.Requirement{table.AssertTableUUID(t.Metadata().TableUUID())}
	for name, ref := range t.Metadata().Refs() {
		requirements = append(requirements, table.AssertRefSnapshotID(name, &ref.SnapshotID))
	}
	ids := tabulate(len(expired), func(i int) int64 { return expired[i].SnapshotID })
	request, cancel := osclock.WithTimeout(ctx, s.timeout)
	defer cancel()
	updates := []table.Update{table.NewRemoveSnapshotsUpdate(ids, false)}
	m, _, err := s.catalog.CommitTable(request, t.Identifier(), requirements, updates)
	if err != nil {
		return nil, err
	}
	return func() error { return s.deleteExpiredFiles(ctx, m, expired) }, nil
}

// deleteExpiredFiles deletes the files that the expired snapshots reach and those of m do not. It leaves files
// outside the table's directories, which may belong to another table too.
func (s *sink) deleteExpiredFiles(ctx context.Context, m table.Metadata, expired []table.Snapshot) error {
	from, seen := files{ctx, s.storage}, map[string]bool{}
	for _, snapshot := range m.Snapshots() {
		// A snapshot of the sink has only new files and those of its parent.
		ours := snapshot.Summary != nil && snapshot.Summary.Properties[commitProperty] != ""
		if ours && m.SnapshotByID(valueOf(snapshot.ParentSnapshotID)) != nil {
			continue
		}
		if _, err := unseenFiles(from, snapshot, seen); err != nil {
			return err
		}
	}
	isForeign := func(path string) bool {
		return !strings.HasPrefix(path, strings.TrimRight(m.Location(), "/")+"/") &&
			(s.location == "" || !strings.HasPrefix(path, s.location+"/"))
	}
	if slices.ContainsFunc(expired, func(e table.Snapshot) bool { return m.SnapshotByID(e.SnapshotID) != nil }) {
		return errors.New("the catalog has kept an expired snapshot")
	}
	for _, snapshot := range expired {
		unused, err := unseenFiles(from, snapshot, seen)
		if err == nil || errors.Is(err, bucket.ErrGone) { // another writer has expired it too
			err = s.storage.delete(ctx, slices.DeleteFunc(unused, isForeign))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// unseenFiles returns the manifest list, manifests and live files of a snapshot that are not in seen, and
// adds them to it.
func unseenFiles(from files, snapshot table.Snapshot, seen map[string]bool) (paths []string, _ error) {
	add := func(path string) {
		if !seen[path] {
			seen[path] = true
			paths = append(paths, path)
		}
	}
	manifests, err := snapshot.Manifests(from)
	if err != nil {
		return nil, err
	}
	for _, m := range manifests {
		if seen[m.FilePath()] {
			continue
		}
		entries, err := liveEntries(from, m)
		if err != nil {
			return paths, err
		}
		for _, entry := range entries {
			add(entry.DataFile().FilePath())
		}
		add(m.FilePath())
	}
	add(snapshot.ManifestList)
	return paths, nil
}
