// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

// contents describes the live files of one snapshot. Files never change, so moving it to another snapshot
// reads only what differs. The zero value is an empty table.
type contents struct {
	loaded    string // the manifest list, once load has succeeded
	manifests []iceberg.ManifestFile
	entries   map[string][]iceberg.ManifestEntry // the live ones, by the path of their manifest
	data      map[string]*dataFile
	deletes   map[string]*deleteFile
	// opaqueSequence is the greatest sequence number of a delete file that the sink does not read, or
	// 0. Those are equality deletes, and position deletes in another format than Parquet. Data files
	// up to that number may have deleted rows that no dataFile marks.
	opaqueSequence int64
}

type dataFile struct {
	iceberg.DataFile
	sequence  int64
	partition string // see partitionOf
	// duplicate means that the snapshot lists the file more than once, so readers repeat its rows.
	duplicate bool
	// deleted has the positions of all applied delete files, and deletedRows their number.
	deleted     bitmap
	deletedRows int64
	// failedRewrites counts the compactions that have failed on the file. The next one waits until
	// rewriteAfter, in Unix nanoseconds. rewriteError is the cause of the last failure.
	failedRewrites int
	rewriteError   error
	rewriteAfter   int64
}

// deleteFile is a Parquet file of position deletes.
type deleteFile struct {
	iceberg.DataFile
	sequence  int64
	partition string // see partitionOf
	// targets has the paths of the data files that it names, live or not.
	targets []string
	applied bool
	// ambiguous means that it names a duplicate data file, or one in another partition. Readers differ
	// on those rows, so a compaction changes neither it nor its targets.
	ambiguous bool
}

func sortByPath(files []*dataFile) {
	slices.SortFunc(files, func(a, b *dataFile) int { return strings.Compare(a.FilePath(), b.FilePath()) })
}

// load moves c to a snapshot, which is nil in an empty table. After an error, c is valid only for the next
// call, which keeps the progress.
func (c *contents) load(ctx context.Context, s *storage, snapshot *table.Snapshot) (err error) {
	if snapshot == nil {
		*c = contents{}
		return nil
	}
	if snapshot.ManifestList == "" {
		return errors.New("its current snapshot has no manifest list; commit to it once with another engine")
	}
	if c.loaded == snapshot.ManifestList {
		return nil
	}
	c.loaded = ""
	if err := c.readManifests(files{ctx, s}, snapshot); err != nil {
		return err
	}
	c.indexFiles()
	for _, d := range c.deletes {
		if d.applied {
			continue
		}
		if err := c.applyDeletes(files{ctx, s}, d); err != nil {
			return fmt.Errorf("delete file %s: %w", d.FilePath(), err)
		}
	}
	c.loaded = snapshot.ManifestList
	return nil
}

func (c *contents) readManifests(from files, snapshot *table.Snapshot) (err error) {
	if c.manifests, err = snapshot.Manifests(from); err != nil {
		return err
	}
	if c.entries == nil {
		c.entries = map[string][]iceberg.ManifestEntry{}
	}
	listed := map[string]bool{}
	for _, m := range c.manifests {
		listed[m.FilePath()] = true
		if _, known := c.entries[m.FilePath()]; known {
			continue
		}
		entries, err := liveEntries(from, m)
		if err != nil {
			return err
		}
		c.entries[m.FilePath()] = entries
	}
	maps.DeleteFunc(c.entries, func(path string, _ []iceberg.ManifestEntry) bool { return !listed[path] })
	return nil
}

func liveEntries(from files, m iceberg.ManifestFile) (entries []iceberg.ManifestEntry, _ error) {
	for entry, err := range m.Entries(from, true) {
		if err != nil {
			return nil, fmt.Errorf("manifest %s: %w", m.FilePath(), err)
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

// newestEntries returns the entry with the greatest sequence number for each path, and the paths
// that have several entries.
func (c *contents) newestEntries() (newest map[string]iceberg.ManifestEntry, duplicate map[string]bool) {
	newest, duplicate = map[string]iceberg.ManifestEntry{}, map[string]bool{}
	for _, m := range c.manifests {
		for _, entry := range c.entries[m.FilePath()] {
			path := entry.DataFile().FilePath()
			other := newest[path]
			if other != nil {
				duplicate[path] = true
			}
			if other == nil || other.SequenceNum() < entry.SequenceNum() {
				newest[path] = entry
			}
		}
	}
	return newest, duplicate
}

// indexFiles brings data and deletes in line with entries. A data file that is new, or has lost a delete
// file to a merge or a rollback, starts without deleted rows, and all its delete files must be applied again.
func (c *contents) indexFiles() {
	oldData, oldDeletes := c.data, c.deletes
	c.data, c.deletes, c.opaqueSequence = map[string]*dataFile{}, map[string]*deleteFile{}, 0
	newest, duplicate := c.newestEntries()
	stale := map[string]bool{}
	for path, entry := range newest {
		file, sequence := entry.DataFile(), entry.SequenceNum()
		// What is known of a file still holds if its entry has only moved to another manifest.
		unchanged := func(old iceberg.DataFile, oldSequence int64, oldPartition string) bool {
			return oldSequence == sequence && (old == file || oldPartition == partitionOf(file))
		}
		switch content := file.ContentType(); {
		case content == iceberg.EntryContentData:
			f := oldData[path]
			if f == nil || f.duplicate != duplicate[path] || !unchanged(f.DataFile, f.sequence, f.partition) {
				f = &dataFile{sequence: sequence, partition: partitionOf(file), duplicate: duplicate[path]}
				stale[path] = true
			}
			f.DataFile, c.data[path] = file, f
		case content == iceberg.EntryContentPosDeletes && file.FileFormat() == iceberg.ParquetFile:
			d := oldDeletes[path]
			if d == nil || !unchanged(d.DataFile, d.sequence, d.partition) {
				d = &deleteFile{sequence: sequence, partition: partitionOf(file)}
			}
			d.DataFile, c.deletes[path] = file, d
		default:
			c.opaqueSequence = max(c.opaqueSequence, sequence)
		}
	}
	for path, old := range oldDeletes {
		for _, target := range old.targets {
			if f := c.data[target]; f != nil && c.deletes[path] != old {
				f.deleted, f.deletedRows, stale[target] = nil, 0, true
			}
		}
	}
	for _, d := range c.deletes {
		d.applied = d.applied && !slices.ContainsFunc(d.targets, func(target string) bool { return stale[target] })
	}
}

// applyDeletes marks the rows of a delete file. It is idempotent.
func (c *contents) applyDeletes(from files, d *deleteFile) error {
	d.ambiguous = false
	var rows int64
	err := readPositions(from, d, func(target string, positions []int64) {
		rows += int64(len(positions))
		if at, found := slices.BinarySearch(d.targets, target); !found {
			d.targets = slices.Insert(d.targets, at, target)
		}
		f := c.data[target]
		if f == nil {
			return
		}
		// A row that only some readers see as deleted counts as live, so an upsert deletes it again.
		d.ambiguous = d.ambiguous || f.duplicate || f.partition != d.partition
		if f.sequence > d.sequence || f.partition != d.partition {
			return
		}
		if f.deleted == nil {
			f.deleted = newBitmap(f.Count())
		}
		for _, position := range positions {
			if 0 <= position && position < f.Count() && !f.deleted.has(position) {
				f.deleted.set(position)
				f.deletedRows++
			}
		}
	})
	if err == nil && rows != d.Count() {
		err = fmt.Errorf("it has %d rows, but its manifest says %d", rows, d.Count())
	}
	d.applied = err == nil
	return err
}
