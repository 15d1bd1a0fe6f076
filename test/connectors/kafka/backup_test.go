// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// Partition 1 is idle until the backup, so only its initial position keeps the skipped backlog out.
func TestRestoreResumesAtArchivedOffsets(t *testing.T) {
	t.Parallel()
	// req: B-006 half: only Kafka offsets
	w, path := start(t, 2), filepath.Join(t.TempDir(), "backup.tar")
	produce := func(partition int32, n int) {
		record := &kgo.Record{Topic: w.in, Partition: partition, Value: []byte(rows(n, n))}
		nodes.NoError(w.t, w.client.ProduceSync(t.Context(), record).FirstErr())
	}
	produce(0, 1)
	produce(1, 2)
	w.define(copyProgram{offsets: "DOMAIN", noStart: true})
	w.do("START AT NOW")
	produce(0, 3)
	w.expect(rows(3, 3))
	report, err := w.Backup(t.Context(), client.BackupOptions{Domain: "d", Path: path})
	nodes.NoError(w.t, err)
	if d := report.Domains[0]; d.Cut != "exact" || d.Positions != 2 {
		t.Errorf("the backup reported %+v", d)
	}
	w.Node.Stop()

	produce(0, 4)
	produce(1, 5)
	w.startNode(nodes.Options{})
	_, err = w.Restore(t.Context(), client.RestoreOptions{Domain: "d", Path: path, Resume: true})
	nodes.NoError(w.t, err)
	w.expect(rows(3, 5))
}
