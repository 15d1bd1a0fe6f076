// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

type contender struct {
	name string
	run  func() (result, error)
	// lacks is the flag that has to name its program first.
	lacks string
	// tenfold says that it gets ten times the file too; reorders, that it may write rows in any order.
	tenfold, reorders bool
}

//go:embed engines.py
var engines string

// choose gives the contenders of a list with commas; of an empty one, all that can run.
func (b bench) choose(names string) ([]contender, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	unset := func(flag, value string) string {
		if value == "" {
			return flag
		}
		return ""
	}
	all := []contender{
		{name: "run", tenfold: true, run: command(b.nervixd, "run", b.place("pipeline.nspl", b.program()), "--file-root", b.dir)},
		{name: "node", tenfold: true, run: b.node},
		{name: "duckdb", tenfold: true, lacks: unset("-python", b.python), run: command(b.python, "-c", engines, "duckdb", b.input(), b.output())},
		{name: "polars", lacks: unset("-python", b.python), run: command(b.python, "-c", engines, "polars", b.input(), b.output())},
		{name: "kernels", run: command(self, "-dir", b.dir, "-mode", "kernels")},
		{name: "loop", run: command(self, "-dir", b.dir, "-mode", "loop")},
		{name: "benthos", reorders: true, lacks: unset("-peers", b.peers), run: command(b.peers, "run", b.place("benthos.yaml", benthos))},
	}
	if b.csv {
		all = slices.DeleteFunc(all, func(c contender) bool { return c.name != "run" && c.name != "duckdb" })
	}
	if names == "" {
		return slices.DeleteFunc(all, func(c contender) bool { return c.lacks != "" }), nil
	}
	var chosen []contender
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(all, func(c contender) bool { return c.name == name })
		if i < 0 {
			return nil, fmt.Errorf("-contenders: %q is unknown or named twice; -help lists them", name)
		}
		if all[i].lacks != "" {
			return nil, fmt.Errorf("-contenders: %s needs %s", name, all[i].lacks)
		}
		chosen = append(chosen, all[i])
		all = slices.Delete(all, i, i+1)
	}
	return chosen, nil
}

const pipeline = `
CREATE DOMAIN b; USE b;
CREATE SCHEMA event (id I64, device STRING, at DATETIME, value F64, ok BOOL, message STRING);
CREATE WIRE JSON SCHEMA event_wire MODE STRICT (id INTEGER, device STRING, at STRING, value NUMBER, ok BOOLEAN, message STRING);
CREATE CODEC event_codec FROM WIRE JSON SCHEMA event_wire TO SCHEMA event ENCODE at AS RFC3339;
CREATE RELAY a SCHEMA event UNBRANCHED CAPACITY 64;
CREATE RELAY z SCHEMA event UNBRANCHED CAPACITY 64;
CREATE CLIENT files TYPE FILE CONFIG { 'root' = '@ROOT@' };
CREATE INGESTOR src FROM FILE files PATH 'in.ndjson'
    MODE ACK PARALLEL MAX 100000 ACK TIMEOUT 30s RETRY POLICY BACKOFF 100ms MAX 5s ON QUIESCE SUSPEND
  DECODE USING event_codec
  TO a INHERIT ALL UNBRANCHED FLUSH EACH 50ms MAX BATCH SIZE 1MiB ON MESSAGE ERROR LOG
  ON GENERAL ERROR LOG;
CREATE JUNCTION j FROM a UNBRANCHED
  TO z INHERIT ALL EXCEPT message SET message = upper(input.message) WHERE contains(input.message, 'omega')
    FLUSH EACH 50ms MAX BATCH SIZE 1MiB ON MESSAGE ERROR LOG;
CREATE EMITTER e FROM z TO FILE files PATH 'out.ndjson' MODE ACK RETRY POLICY BACKOFF 100ms MAX 5s ENCODE USING event_codec
  INHERIT ALL FLUSH EACH 50ms MAX BATCH SIZE 4MiB ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
START;
`

const benthos = `
http: { enabled: false }
logger: { level: ERROR }
input:
  file:
    paths: [ @ROOT@/in.ndjson ]
    scanner: { lines: {} }
pipeline:
  processors:
    - mapping: |
        root = this
        root.message = if this.message.contains("omega") { this.message.uppercase() } else { deleted() }
        root = if !this.message.contains("omega") { deleted() }
output:
  file:
    path: @ROOT@/out.ndjson
    codec: lines
`

type event struct {
	ID      int64     `json:"id"`
	Device  string    `json:"device"`
	At      time.Time `json:"at"`
	Value   float64   `json:"value"`
	OK      bool      `json:"ok"`
	Message string    `json:"message"`
}

// loop is what somebody writes by hand with the standard library.
func loop(input, output string) error {
	in, err := os.Open(input)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.Create(output)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(out, 1<<20)
	encoder := json.NewEncoder(w)
	scanner := bufio.NewScanner(in)
	scanner.Buffer(make([]byte, 1<<20), 16<<20)
	for scanner.Scan() {
		var e event
		if err := json.Unmarshal(scanner.Bytes(), &e); err != nil {
			return err
		}
		if !strings.Contains(e.Message, word) {
			continue
		}
		e.Message = strings.ToUpper(e.Message)
		if err := encoder.Encode(e); err != nil {
			return err
		}
	}
	if err := scanner.Err(); err != nil {
		return err
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if err := out.Sync(); err != nil {
		return err
	}
	return out.Close()
}
