// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"context"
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
	// hasEqualityDeletes means that another writer may have deleted rows that no dataFile marks.
	hasEqualityDeletes bool
}

type dataFile struct {
	iceberg.DataFile
	sequence int64
	// deleted has the positions of all applied delete files, and deletedRows their number.
	deleted     bitmap
	deletedRows int64
}

// deleteFile is a file of position deletes.
type deleteFile struct {
	iceberg.DataFile
	sequence int64
	// targets has the paths of the data files that it names, live or not.
	targets []string
	applied bool
}

// partitionOf returns a text that is equal for the files of one partition, as read from manifests.
func partitionOf(f iceberg.DataFile) string { return fmt.Sprintf("%d %#v", f.SpecID(), f.Partition()) }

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

// indexFiles brings data and deletes in line with entries. A data file that is new, or has lost a delete
// file to a merge or a rollback, starts without deleted rows, and all its delete files must be applied again.
func (c *contents) indexFiles() {
	oldData, oldDeletes := c.data, c.deletes
	c.data, c.deletes, c.hasEqualityDeletes = map[string]*dataFile{}, map[string]*deleteFile{}, false
	stale := map[string]bool{}
	for _, entries := range c.entries {
		for _, entry := range entries {
			file, sequence := entry.DataFile(), entry.SequenceNum()
			path := file.FilePath()
			switch file.ContentType() {
			case iceberg.EntryContentData:
				c.data[path] = oldData[path]
				if old := oldData[path]; old == nil || old.sequence != sequence {
					c.data[path], stale[path] = &dataFile{DataFile: file, sequence: sequence}, true
				}
			case iceberg.EntryContentPosDeletes:
				c.deletes[path] = oldDeletes[path]
				if old := oldDeletes[path]; old == nil || old.sequence != sequence {
					c.deletes[path] = &deleteFile{DataFile: file, sequence: sequence}
				}
			default:
				c.hasEqualityDeletes = true
			}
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
	err := readPositions(from, d, func(target string, positions []int64) {
		if at, found := slices.BinarySearch(d.targets, target); !found {
			d.targets = slices.Insert(d.targets, at, target)
		}
		f := c.data[target]
		if f == nil || f.sequence > d.sequence {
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
	d.applied = err == nil
	return err
}
