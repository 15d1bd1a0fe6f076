// SPDX-License-Identifier: Apache-2.0

// Package definitions measures how the check and the CREATE of definitions go with the size of a domain:
//
//	go test ./bench/definitions -run '^$' -bench . -benchtime 1x
package definitions

import (
	"fmt"
	"strings"
)

// Head is what the statements of Stages begin from.
const Head = `CREATE SCHEMA s0 (id I64, name STRING, value F64); CREATE RELAY r0 SCHEMA s0 UNBRANCHED;
CREATE WIRE JSON SCHEMA w MODE LOOSE (id INTEGER, name STRING, value NUMBER); CREATE CODEC c FROM WIRE JSON SCHEMA w TO SCHEMA s0;
CREATE CLIENT f TYPE FILE CONFIG {'root' = '.'};`

const stage = `CREATE SCHEMA s%[1]d (id I64, name STRING, value F64);
CREATE RELAY r%[1]d SCHEMA s%[1]d UNBRANCHED;
CREATE JUNCTION j%[1]d FROM r%[2]d WHERE input.value > 1.5 UNBRANCHED TO r%[1]d INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG;
CREATE INGESTOR i%[1]d FROM FILE f PATH 'in%[1]d' MODE ACK PARALLEL MAX 1 ACK TIMEOUT 1s RETRY POLICY BACKOFF 1s MAX 1s ON QUIESCE SUSPEND
  DECODE USING c TO r%[1]d INHERIT ALL UNBRANCHED FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
CREATE EMITTER e%[1]d FROM r%[1]d TO FILE f PATH 'out%[1]d' MODE ACK RETRY POLICY BACKOFF 1s MAX 1s
  ENCODE USING c INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;`

// Stages gives n statements, a multiple of five, that make one chain: each stage has a schema, a relay, a junction from the stage before, an
// ingestor and an emitter.
func Stages(n int) (statements []string) {
	for i := range n / 5 {
		statements = append(statements, strings.SplitAfter(fmt.Sprintf(stage, i+1, i), ";\n")...)
	}
	return statements
}
