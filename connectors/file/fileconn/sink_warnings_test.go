// SPDX-License-Identifier: Apache-2.0

package fileconn_test

import (
	"bytes"
	"compress/gzip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/test/kit/require"
)

// sinkWarnings is a connector.SinkEvents that receives only warnings.
type sinkWarnings chan string

func (sinkWarnings) SinkAnswered(uint64, []connector.SinkAnswer, error) {}

func (w sinkWarnings) SinkWarnings(warnings []string) {
	if len(warnings) > 0 {
		w <- strings.Join(warnings, "\n")
	}
}

func (sinkWarnings) SinkState(connector.SinkStatus) {}

func TestDamagedOutputIsAWarning(t *testing.T) {
	w := newWorld(t)
	var file bytes.Buffer
	archive := gzip.NewWriter(&file)
	_, _ = archive.Write([]byte("row\n"))
	require.NoError(t, archive.Close())
	require.NoError(t, os.WriteFile(w.path("out.gz"), file.Bytes()[:file.Len()-4], 0o600))

	for _, sink := range []string{"the first sink", "its successor"} {
		events := make(sinkWarnings, 16)
		session, err := w.host.OpenSink(t.Context(), w.sinkPlan("out.gz"), events)
		require.NoError(t, err)
		select {
		case warning := <-events:
			if !strings.Contains(warning, "out.gz may lack rows") {
				t.Errorf("%s has the warning %q", sink, warning)
			}
		case <-osclock.NewAlarm(time.Minute).C():
			t.Errorf("%s has no warning", sink)
		}
		session.Close(t.Context())
	}
}
