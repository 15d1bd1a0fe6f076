// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"strings"
)

const numbers = `CREATE SCHEMA item (k @TYPE@, v I64);
CREATE SCHEMA item_key (k @TYPE@);
CREATE WIRE JSON SCHEMA item_wire MODE STRICT (k @WIRE@, v INTEGER);
CREATE CODEC in_codec FROM WIRE JSON SCHEMA item_wire TO SCHEMA item;
CREATE CODEC out_codec FROM WIRE JSON SCHEMA item_wire TO SCHEMA item;
`

const temperatures = `CREATE SCHEMA item (location STRING, date DATETIME, temp_max F64);
CREATE SCHEMA trend (location STRING, date DATETIME, temp_max F64, days I64, mean F64);
CREATE SCHEMA item_key (k STRING);
CREATE WIRE JSON SCHEMA item_wire MODE STRICT (location STRING, date STRING, temp_max NUMBER);
CREATE WIRE JSON SCHEMA trend_wire MODE STRICT (location STRING, date STRING, temp_max NUMBER, days INTEGER, mean NUMBER);
CREATE CODEC in_codec FROM WIRE JSON SCHEMA item_wire TO SCHEMA item ENCODE date AS RFC3339;
CREATE CODEC out_codec FROM WIRE JSON SCHEMA trend_wire TO SCHEMA trend ENCODE date AS RFC3339;
`

const source = `CREATE BRANCH by_k SCHEMA item_key TTL 1h;
CREATE RELAY r1 SCHEMA item @BRANCH@ CAPACITY 64;
CREATE CLIENT files TYPE FILE CONFIG { 'root' = '@ROOT@' };
CREATE INGESTOR src FROM FILE files PATH '@INPUT@'
  MODE ACK PARALLEL MAX 100000 ACK TIMEOUT 30s RETRY POLICY BACKOFF 100ms MAX 5s ON QUIESCE SUSPEND DECODE USING in_codec
  TO r1 INHERIT ALL @BRANCH@ @KEY@ @FLUSH@ ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
`

const hop = `CREATE RELAY r%[2]d SCHEMA item @BRANCH@ CAPACITY 64;
CREATE JUNCTION j%[1]d FROM r%[1]d FILTER WHERE input.v >= 0 @BRANCH@
  TO r%[2]d INHERIT ALL EXCEPT v SET v = input.v + 1 @FLUSH@ ON MESSAGE ERROR LOG;
`

const counter = `CREATE RELAY r2 SCHEMA trend @BRANCH@ CAPACITY 64;
CREATE RESOURCE guests;
UPLOAD RESOURCE guests VERSION '@ROOT@/guest';
CREATE WASM PROCESSOR counter FROM r1 USING RESOURCE guests VERSION LATEST FILE 'counter.wasm' MAX FUEL 100000000 MAX MEMORY 16MiB @BRANCH@
  TO r2 ON MESSAGE ERROR LOG ON GLOBAL ERROR LOG;
`

const sink = `CREATE EMITTER e FROM r%d TO FILE files PATH 'out.ndjson' MODE ACK RETRY POLICY BACKOFF 100ms MAX 5s ENCODE USING out_codec
  INHERIT ALL @FLUSH@ ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
START;
`

// program is the NSPL of the case.
func (j *job) program(dir string) string {
	text, key := numbers+source, "SET k = message.k"
	for r := 1; r < j.relays; r++ {
		text += fmt.Sprintf(hop, r, r+1)
	}
	if j.guests {
		text, key = temperatures+source+counter, "SET k = message.location"
	}
	kind, wire, branched, flush := "I64", "INTEGER", "BRANCHED BY by_k", "FLUSH EACH 20ms MAX BATCH SIZE 1MiB"
	if j.text {
		kind, wire = "STRING", "STRING"
	}
	if j.unbranched {
		branched, key = "UNBRANCHED", ""
	}
	if j.immediate {
		flush = "FLUSH IMMEDIATE"
	}
	return strings.NewReplacer(
		"@TYPE@", kind, "@WIRE@", wire, "@BRANCH@", branched, "@KEY@", key, "@FLUSH@", flush, "@ROOT@", dir, "@INPUT@", j.input(),
	).Replace("CREATE DOMAIN b; USE b;\n" + text + fmt.Sprintf(sink, j.relays))
}
