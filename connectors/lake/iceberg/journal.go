// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/google/uuid"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/host/clock/osclock"
)

// journalTimeout bounds one write of the journal.
const journalTimeout = 3 * time.Second

// journal is an object that has the sink's recent commits as a JSON array, so that a successor can
// restore those that the catalog has lost. It is written before their rows are acknowledged.
// An atomic catalog does not need it, so a failure to write it is only a warning.
type journal struct {
	location string
	written  []byte // the content of the last successful write
}

// newJournal returns the journal of an emitter. Table buckets accept only some file extensions, and
// readers open a statistics file only if the table refers to it.
func newJournal(tableLocation, emitterID string) journal {
	id := sha256.Sum256([]byte(emitterID))
	return journal{location: fmt.Sprintf("%s/metadata/nervix-commits-%x.stats", tableLocation, id[:8])}
}

// writeJournal stores s.recent, s.lost and s.rolledBack if they have changed.
func (s *sink) writeJournal(ctx context.Context) {
	j := &s.journal
	commits := s.recent
	if s.lost != nil {
		commits = append(slices.Clip(commits), s.lost)
	}
	if s.rolledBack != nil {
		commits = append(slices.Clip(commits), s.rolledBack)
	}
	content, _ := json.Marshal(commits) // none of its types can fail
	if bytes.Equal(content, j.written) {
		return
	}
	ctx, cancel := osclock.WithTimeout(ctx, journalTimeout)
	defer cancel()
	b, key, err := s.storage.resolve(j.location)
	if err == nil {
		err = b.Put(ctx, key, "application/json", content)
	}
	if err == nil {
		j.written = content
	}
	s.report(journalFails, err)
}

// readJournal returns the commits in the journal, or none if it does not exist.
func (s *sink) readJournal(ctx context.Context) (commits []commit, err error) {
	from := files{ctx, s.storage}
	file, err := from.Open(s.journal.location)
	if errors.Is(err, bucket.ErrGone) || errors.Is(err, bucket.ErrRefused) && s.deniesMissingFiles(from) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if err := json.NewDecoder(file).Decode(&commits); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; delete it to skip this check", s.journal.location, err)
	}
	return commits, nil
}

// deniesMissingFiles reports whether the client may read the table's metadata directory, but is
// denied a file that does not exist. S3 does that to a client that may not list the bucket.
func (s *sink) deniesMissingFiles(from files) bool {
	directory, _ := path.Split(s.journal.location)
	if _, err := from.Open(directory + uuid.NewString() + ".avro"); !errors.Is(err, bucket.ErrRefused) {
		return false
	}
	_, err := from.Open(s.table.MetadataLocation())
	return err == nil
}

// recoverCommits adopts the recent commits of the previous sink, and restores those that s.table
// lacks. That must precede the reading of the token, which a restored commit changes.
func (s *sink) recoverCommits(ctx context.Context) error {
	commits, err := s.readJournal(ctx)
	if err != nil {
		return fmt.Errorf("%s: cannot check that the catalog has kept the last commits: %w", s.name(), err)
	}
	for _, c := range commits {
		switch {
		case c.RolledBack:
			s.rolledBack = &c
		case !c.Lost:
			s.recent = append(s.recent, &c)
		case c.Table == s.table.Metadata().TableUUID():
			s.reportLost(&c)
		}
	}
	if !slices.ContainsFunc(s.recent, func(c *commit) bool { return c.lostFrom(s.table) }) {
		s.checkRollback(s.table)
		return nil
	}
	if err := s.commitMissing(ctx); err != nil {
		return err
	}
	s.table, err = s.reload(ctx)
	return err
}

// restore appends a lost commit again. If its manifests are gone, it marks it as not restorable.
func (s *sink) restore(ctx context.Context, t *table.Table, c *commit) (err error) {
	if c.files == nil && c.Rows > 0 {
		c.files, err = c.readFiles(files{ctx, s.storage})
	}
	if err == nil && c.Keyed && c.upsert == nil {
		c.upsert, err = s.recoverUpsert(ctx, t, c)
	}
	if errors.Is(err, bucket.ErrGone) {
		c.RestoreBy = 0
		return nil
	} else if err != nil {
		return fmt.Errorf("reading the manifests of a commit that the catalog has lost: %w", err)
	}
	return s.appendSnapshot(ctx, t, c)
}

// readFiles returns the data files that the commit's snapshot has added.
func (c *commit) readFiles(from files) (added []iceberg.DataFile, err error) {
	manifests, err := table.Snapshot{ManifestList: c.ManifestList}.Manifests(from)
	if err != nil {
		return nil, err
	}
	for _, manifest := range manifests {
		if manifest.SnapshotID() != c.SnapshotID || manifest.ManifestContent() != iceberg.ManifestContentData {
			continue
		}
		for entry, err := range manifest.Entries(from, true) {
			if err != nil {
				return nil, err
			}
			if entry.SnapshotID() == c.SnapshotID { // a merged manifest also has older files
				added = append(added, entry.DataFile())
			}
		}
	}
	return added, nil
}
