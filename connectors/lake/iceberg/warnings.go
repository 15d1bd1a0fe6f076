// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"fmt"

	"github.com/apache/iceberg-go"
)

// A problem does not stop the commits. It is both the subject and the beginning of a warning.
type problem string

const (
	maintenanceFails problem = "cannot maintain the table; retrying"
	filesLeftAlone   problem = "cannot compact some data files, and leaves them as they are"
	journalFails     problem = "cannot record the recent commits, so they are not checked after a crash"
	mergeFails       problem = "cannot merge the manifests; appending without that, so compact them in the table's maintenance"
	orphansRemain    problem = "cannot delete the files of an abandoned commit; they remain as orphans"
	commitLost       problem = "the catalog has lost a confirmed commit, so the table lacks its rows; " +
		"upgrade the catalog, or give the table a single writer"
	commitRolledBack problem = "a rollback has undone commits of this emitter, and their rows are not sent again"
)

// report shows a problem in DESCRIBE EMITTER, or clears it if cause is nil.
func (s *sink) report(p problem, cause error) {
	text := ""
	if cause != nil {
		text = fmt.Sprintf("%s: %s: %v", s.name(), p, cause)
	}
	s.warnings.Set(string(p), text)
}

// reportLost shows a commit that cannot be restored. The journal keeps it, so later sinks show it too.
func (s *sink) reportLost(c *commit) {
	c.Lost, c.files = true, nil
	s.lost = c
	s.report(commitLost, fmt.Errorf("snapshot %d had %d rows; to clear this warning, stop the domain and delete %s",
		c.SnapshotID, c.Rows, s.journal.location))
}

// whyLeftAlone describes the data files that a compaction has failed on, or cannot read. It returns nil
// if there are none.
func (c *contents) whyLeftAlone() error {
	var files []*dataFile
	for _, f := range c.data {
		if f.rewriteError != nil || f.FileFormat() != iceberg.ParquetFile {
			files = append(files, f)
		}
	}
	if len(files) == 0 {
		return nil
	}
	sortByPath(files)
	cause := files[0].rewriteError
	if cause == nil {
		cause = fmt.Errorf("data file %s has the format %s", files[0].FilePath(), files[0].FileFormat())
	}
	return fmt.Errorf("%d in all; if this lasts, rewrite them with another engine; the first: %w", len(files), cause)
}
