// SPDX-License-Identifier: Apache-2.0

package brokers

import (
	"path/filepath"
	"strings"
	"testing"

	nervix "github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// Messages that wait in a session which the ingestor leaves are never read.
func TestMQTTSessionsLeftBehind(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, mqttKind)
	w.domain("d", "'addr' = '"+w.url()+"'")
	w.do(copyToFile)
	change := func(source string) {
		w.awaitReady()
		w.do("STOP")
		w.do("ALTER INGESTOR feed SET FROM MQTT b " + source)
		w.do("START")
	}
	change("TOPIC '$IN' INSTANCES 2")
	change("TOPIC '$IN' INSTANCES 1")
	w.AwaitMatch("INGESTOR feed", "lowered from 2 to 1")
	if log := w.Node.Log(); strings.Contains(log, "this is a new session") {
		t.Errorf("a change of INSTANCES is taken for a new session:\n%s", log)
	}
	change("TOPIC '$IN/#'")
	w.AwaitMatch("INGESTOR feed", "this is a new session")
	change("TOPIC '$IN'")
	w.AwaitMatch("INGESTOR feed", "this is an older session")
	change("TOPIC '$IN' MODE NO_ACK SEQUENTIAL ON QUIESCE DROP")
	w.AwaitMatch("INGESTOR feed", "discarded the persistent session")
	change("TOPIC '$IN'")
	w.AwaitMatch("INGESTOR feed", `"lag": ?0\b`)
	if log := w.Node.Log(); strings.Contains(log, "lost the session") {
		t.Errorf("the discarded session is reported twice:\n%s", log)
	}

	path := filepath.Join(t.TempDir(), "backup.tar")
	_, err := w.Backup(t.Context(), nervix.BackupOptions{Domain: "d", Path: path})
	nodes.NoError(w.t, err)
	w.Script("STOP; DROP DOMAIN d")
	report, err := w.Restore(t.Context(), nervix.RestoreOptions{Domain: "d", As: "copy", Path: path})
	nodes.NoError(w.t, err)
	if warnings := strings.Join(report.Warnings, "\n"); !strings.Contains(warnings, "starts a new session") {
		t.Errorf("warnings: %q", warnings)
	}
}
