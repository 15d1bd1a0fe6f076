// SPDX-License-Identifier: Apache-2.0

package guests

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// guestProgram is an unbranched domain for guests that ask for schemas of their own: from in.ndjson over the relay `rows_in` and processors to out.ndjson.
type guestProgram struct {
	module, second []byte // guest.wasm and second.wasm
	// input are the fields of rows_in, output those of relay, which the emitter reads.
	input, relay, output string
	// processors declares what lies between, with guestOf.
	processors string
	follow     bool
	window     int
	rows       string
}

// guestOf declares a processor that logs its errors.
func guestOf(name, from, to string) string {
	return fmt.Sprintf(`CREATE WASM PROCESSOR %s FROM %s USING RESOURCE modules VERSION 1 FILE 'guest.wasm' MAX FUEL 1000000000 MAX MEMORY 64MiB UNBRANCHED
  TO %s ON MESSAGE ERROR LOG ON GLOBAL ERROR LOG;
`, name, from, to)
}

// relayOf declares a relay with a schema and a codec. Of the fields one is a DATETIME.
func relayOf(name, fields string) string {
	before, _, _ := strings.Cut(fields, " DATETIME")
	return fmt.Sprintf(`CREATE SCHEMA %[1]s_row (%[2]s);
CREATE WIRE JSON SCHEMA %[1]s_wire MODE STRICT (%[3]s);
CREATE CODEC %[1]s_codec FROM WIRE JSON SCHEMA %[1]s_wire TO SCHEMA %[1]s_row ENCODE %[4]s AS RFC3339;
CREATE RELAY %[1]s SCHEMA %[1]s_row UNBRANCHED CAPACITY 64;
`, name, fields, strings.NewReplacer("I64", "INTEGER", "DATETIME", "STRING").Replace(fields), before[strings.LastIndexByte(before, ' ')+1:])
}

// write puts the files into a folder and gives the statements that follow the upload of its folder `modules`.
func (p guestProgram) write(t *testing.T, folder string) string {
	nodes.WriteFile(t, folder+"/modules/guest.wasm", p.module)
	nodes.WriteFile(t, folder+"/modules/second.wasm", p.second)
	nodes.WriteFile(t, folder+"/in.ndjson", []byte(p.rows))
	return relayOf("rows_in", p.input) + relayOf(p.relay, p.output) + p.processors + fmt.Sprintf(`CREATE CLIENT files TYPE FILE CONFIG { 'root' = '%s' };
CREATE INGESTOR feed FROM FILE files PATH 'in.ndjson' %s MODE ACK PARALLEL MAX %d ACK TIMEOUT 60s RETRY POLICY BACKOFF 20ms MAX 200ms ON QUIESCE SUSPEND
  DECODE USING rows_in_codec TO rows_in INHERIT ALL UNBRANCHED FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
CREATE EMITTER out_file FROM %[4]s TO FILE files PATH 'out.ndjson' MODE ACK RETRY POLICY BACKOFF 50ms MAX 200ms ENCODE USING %[4]s_codec
  INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
START;`, folder, map[bool]string{true: "FOLLOW"}[p.follow], p.window, p.relay)
}

func domainOf(name string) string {
	return fmt.Sprintf("CREATE UNPACED DOMAIN %[1]s;\nUSE %[1]s;\nCREATE RESOURCE modules;\n", name)
}

// start runs the pipeline on a node.
func (p guestProgram) start(t *testing.T, w *sharedNode, domain string) *arena {
	a := &arena{Session: w.node.Dial(), w: w, t: t, domain: domain, at: w.node.Root + "/" + domain, rows: strings.Count(p.rows, "\n")}
	text := p.write(t, a.at)
	a.Do(domainOf(domain))
	a.uploadFolder(a.at + "/modules")
	a.Do(text)
	return a
}

// run gives the pipeline to `nervixd run`.
func (p guestProgram) run(t *testing.T, folder string) nodes.Finished {
	nodes.WriteFile(t, folder+"/p.nspl", []byte(domainOf("once")+"UPLOAD RESOURCE modules VERSION '"+folder+"/modules';\n"+p.write(t, folder)))
	return nodes.Run(t, folder, "run", "p.nspl")
}

// more appends a line to the source's file.
func (a *arena) more(line string) {
	a.t.Helper()
	a.rows++
	a.write(line)
}

func moduleFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	nodes.NoError(t, err)
	return content
}
