// SPDX-License-Identifier: Apache-2.0

package renames

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// Under NO_ACK, a request that arrives during the pause of a rename gets its 202 before it is read.
func TestRenameKeepsBufferedRequests(t *testing.T) {
	p := newRenamedProgram(t)
	p.text = `CREATE DOMAIN d; USE d;
CREATE SCHEMA a_row (id I64);
CREATE RELAY a_rows SCHEMA a_row UNBRANCHED;
CREATE VHOST a_site '127.0.0.1';
CREATE ENDPOINT a_hook ON a_site PATH '/in' TYPE HTTP;
CREATE INGESTOR a_reader FROM ENDPOINT a_hook MODE NO_ACK SEQUENTIAL ON QUIESCE BUFFER MAX SIZE 1MiB
  DECODE JSON TO a_rows;
CREATE EMITTER a_writer FROM a_rows TO FILE 'out.ndjson' ENCODE JSON;
START;`
	p.Serve()
	p.Apply(p.text)

	var accepted []string
	var sender sync.WaitGroup
	done := make(chan struct{})
	stop := sync.OnceFunc(func() {
		close(done)
		sender.Wait()
	})
	defer stop()
	sender.Go(func() {
		for id := 0; ; id++ {
			select {
			case <-done:
				return
			default:
			}
			resp, err := http.Post("http://"+p.Node.HTTP+"/in", "", strings.NewReader(fmt.Sprintf(`{"id":%d}`, id)))
			if err != nil {
				t.Error(err)
				return
			}
			resp.Body.Close()
			if resp.StatusCode == http.StatusAccepted {
				accepted = append(accepted, fmt.Sprint(id))
			}
		}
	})
	p.AwaitRows("out.ndjson", 1)
	p.expectRenames(p.renameAll("a", "b"), p.Apply(p.text, "--prune"))
	p.Exec("d", "ALTER INGESTOR b_reader RENAME TO reader")
	p.Exec("d", "ALTER ENDPOINT b_hook RENAME TO hook")
	p.AwaitRows("out.ndjson", len(p.Rows("out.ndjson"))+1)
	stop()
	p.Exec("d", "STOP")
	if got := p.Fields("out.ndjson", "id"); got != strings.Join(accepted, " ") {
		t.Errorf("%d requests were accepted, and the output has %d rows", len(accepted), len(strings.Fields(got)))
	}
}

func TestRenameKeepsGuestState(t *testing.T) {
	p := newRenamedProgram(t)
	p.text = `CREATE DOMAIN d; USE d;
CREATE RESOURCE files;
UPLOAD RESOURCE files VERSION 'files';
CREATE SCHEMA a_reading (location STRING, date DATETIME, temp_max F64);
CREATE SCHEMA a_trend (location STRING, date DATETIME, temp_max F64, days I64, mean F64);
CREATE SCHEMA a_place (location STRING);
CREATE WIRE JSON SCHEMA a_wire MODE STRICT (location STRING);
CREATE CODEC a_codec FROM WIRE JSON SCHEMA a_wire TO SCHEMA a_place;
CREATE HASH MAP a_known KEY location FROM RESOURCE files VERSION LATEST PATH 'places.ndjson' DECODE USING a_codec;
CREATE BRANCH a_by_place SCHEMA a_place TTL 1d;
CREATE RELAY a_readings SCHEMA a_reading BRANCHED BY a_by_place;
CREATE RELAY a_trends SCHEMA a_trend BRANCHED BY a_by_place;
CREATE INGESTOR a_reader FROM FILE 'in.ndjson' FOLLOW DECODE JSON TO a_readings;
CREATE WASM PROCESSOR a_counter FROM a_readings USING RESOURCE files VERSION LATEST FILE 'counter.wasm'
  MAX FUEL 100000000 MAX MEMORY 16MiB TO a_trends ON GLOBAL ERROR LOG;
CREATE EMITTER a_writer FROM a_trends WHERE lookup_hash_map('a_known', input.location, 'location') = 'x'
  TO FILE 'out.ndjson' ENCODE JSON;
START;`
	p.Write("files/counter.wasm", string(nodes.ReadFile(t, "../../../wasm/guest/testdata/c_counter.wasm")))
	p.Write("files/places.ndjson", `{"location":"x"}`+"\n")
	feed := func() {
		p.Append("in.ndjson", `{"location":"x","date":"2020-01-01T00:00:00Z","temp_max":1}`)
		p.AwaitRows("out.ndjson", len(p.Rows("in.ndjson")))
	}
	p.Serve()
	p.Apply(p.text)
	feed()
	p.expectRenames(p.renameAll("a", "b"), p.Apply(p.text, "--prune"))
	feed()
	p.Exec("d", "ALTER WASM PROCESSOR b_counter RENAME TO counter")
	feed()

	p.Nervix("backup", "domain", "d", "--output", "d.tar").Must(t)
	p.Node.Stop()
	nodes.NoError(t, os.RemoveAll(p.Path("data")))
	p.Serve()
	p.Nervix("restore", "domain", "d", "--input", "d.tar", "--resume").Must(t)
	feed()
	if got := p.Fields("out.ndjson", "days"); got != "1 2 3 4" {
		t.Errorf("the guest counted %s", got)
	}
}
