// SPDX-License-Identifier: Apache-2.0

package views

import (
	"strings"
	"testing"
)

// A WASM processor between two views numbers the rows of the first.
const numbering = `CREATE DOMAIN d; USE d;
CREATE RESOURCE guests; UPLOAD RESOURCE guests VERSION 'guests';
CREATE TABLE events (id BIGINT NOT NULL, k BIGINT NOT NULL) FROM FILE 'in' FOLLOW DECODE JSON;
CREATE MATERIALIZED VIEW chosen AS SELECT id, k FROM events WHERE id > 0;
CREATE SCHEMA event (id I64, k I64);
CREATE RELAY unbranched_events SCHEMA event UNBRANCHED;
CREATE REINGESTOR merger FROM chosen TO unbranched_events SET id = input.id, k = input.k UNBRANCHED;
CREATE SCHEMA numbered (id I64, k I64, n I64);
CREATE RELAY numbered SCHEMA numbered UNBRANCHED;
CREATE WASM PROCESSOR tally FROM unbranched_events USING RESOURCE guests VERSION 1 FILE 'tally.wasm'
  MAX FUEL 100000000 MAX MEMORY 16MiB UNBRANCHED TO numbered ON MESSAGE ERROR LOG ON GLOBAL ERROR LOG;
CREATE VIEW numbers AS SELECT n FROM numbered;
CREATE EMITTER e FROM numbers TO FILE 'out' ENCODE JSON;
CREATE EMITTER direct FROM numbered TO FILE 'direct' ENCODE JSON;
START;`

func TestRebuildMarksTheViewsBehindAProcessor(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		statement string
		marked    bool
	}{
		"rebuild": {"CREATE OR REPLACE MATERIALIZED VIEW chosen AS SELECT id, k FROM events WHERE id >= 0", true},
		"reset":   {"RESET INGESTOR events", true},
		"rename":  {"ALTER VIEW chosen RENAME TO picked", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := tallyWorkspace(t)
			w.Append("in", event(1, 0), event(2, 0))
			w.Serve()
			w.Apply(numbering)
			w.ExpectRows("out", "1 2", "n")
			response := w.Exec("d", c.statement)
			if !c.marked {
				text := response + w.Exec("d", "DESCRIBE VIEW numbers") + w.Exec("d", "DESCRIBE EMITTER direct")
				if strings.Contains(text, "count rows again") || strings.Contains(text, "incomplete") {
					t.Fatal(text)
				}
				return
			}
			shows(t, response, "WASM PROCESSOR tally may count rows again")
			w.ExpectRows("out", "1 2 3 4", "n")
			for _, reader := range []string{"VIEW numbers", "EMITTER direct"} {
				shows(t, w.Exec("d", "DESCRIBE "+reader), "rows may count twice in the state of WASM PROCESSOR tally")
			}
		})
	}
}
