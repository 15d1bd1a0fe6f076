// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"log/slog"
	"strings"
	"testing"
)

func TestOnlyACrashedConnectorHasPanicked(t *testing.T) {
	for _, crashed := range []bool{false, true} {
		var log strings.Builder
		s := newOutputLog(slog.New(slog.NewTextHandler(&log, nil)))
		for _, line := range []string{"fatal error: no credentials", "retrying"} {
			if s.line([]byte(line)); !strings.Contains(log.String(), line) {
				t.Errorf("%q is not logged immediately", line)
			}
		}
		if head := s.finish(crashed); strings.Contains(log.String(), "panicked") != crashed || (head != "") != crashed {
			t.Errorf("crashed=%v: headline %q, log:\n%s", crashed, head, &log)
		}
	}
}
