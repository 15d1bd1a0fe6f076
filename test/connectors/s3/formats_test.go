// SPDX-License-Identifier: Apache-2.0

package s3

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const visitCodecs = `CREATE WIRE AVRO SCHEMA a MODE STRICT (n LONG, city STRING OPTIONAL, day LONG);
CREATE CODEC avro_codec FROM WIRE AVRO SCHEMA a TO SCHEMA visit;
CREATE WIRE CBOR SCHEMA c MODE STRICT (n INTEGER, city STRING OPTIONAL, day INTEGER);
CREATE CODEC cbor_codec FROM WIRE CBOR SCHEMA c TO SCHEMA visit;
CREATE RESOURCE protos;
UPLOAD RESOURCE protos VERSION 'protos';
CREATE CODEC proto_codec FROM PROTOBUF USING RESOURCE protos VERSION LATEST MESSAGE 'Visit' TO SCHEMA visit`

// Each format is written to both stores, and must come back from both.
func TestPartitionedFormats(t *testing.T) {
	t.Parallel()
	nodes.Lake(t)
	formats := []struct{ directory, coding, file, magic, contentType string }{
		{"json", "JSON", "part-0.ndjson", "{", "application/x-ndjson"},
		{"json.gz", "JSON", "part-0.ndjson.gz", "\x1f\x8b", "application/x-ndjson"},
		{"csv.zst", "CSV", "part-0.csv.zst", "\x28\xb5\x2f\xfd", "text/csv"},
		{"avro", "USING avro_codec", "part-0.avro", "Obj\x01", "application/avro"},
		{"cbor", "USING cbor_codec", "part-0.cbor", "", "application/cbor-seq"},
		{"proto", "USING proto_codec", "part-0.pb", "", "application/x-protobuf"},
		{"parquet", "PARQUET", "part-0-*.parquet", "PAR1", "application/vnd.apache.parquet"},
	}
	m, dir := newMock(t), t.TempDir()
	var contentTypes sync.Map // by the first directory of the key
	m.handle(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			contentTypes.Store(strings.Split(r.URL.Path, "/")[2], r.Header.Get("Content-Type"))
		}
		m.serve(w, r)
	})
	want := []string{`{"n":1,"city":"a/b","day":7}`, `{"n":2,"day":8}`, `{"n":3,"city":"a/b","day":7}`}
	nodes.WriteFile(t, dir+"/in", []byte(strings.Join(want, "\n")+"\n"))
	nodes.WriteFile(t, dir+"/protos/v.proto",
		[]byte(`syntax = "proto3"; message Visit { int64 n = 1; optional string city = 2; int64 day = 3; }`))
	schema, _, _ := strings.Cut(visits, ";")
	writers, readers := []string{visits, visitCodecs}, []string{schema, visitCodecs}
	for i, f := range formats {
		object := "S3 s BUCKET 'mock' PREFIX '" + f.directory + "/'"
		for j, store := range [][2]string{{"FILE '" + f.directory + "'", "FILE '" + f.directory + "/**/*'"}, {object, object}} {
			name := fmt.Sprint("f", i, "_", j)
			writers = append(writers,
				"CREATE EMITTER "+name+" FROM visits TO "+store[0]+" PARTITION BY (day, city) ENCODE "+f.coding)
			readers = append(readers, "CREATE RELAY "+name+" SCHEMA visit UNBRANCHED",
				"CREATE INGESTOR from_"+name+" FROM "+store[1]+" DECODE "+f.coding+" TO "+name,
				"CREATE EMITTER to_"+name+" FROM "+name+" TO FILE 'back/"+name+"' ENCODE JSON")
		}
	}
	run(t, dir, program(config(m.URL), writers...)).Must(t)
	run(t, dir, program(config(m.URL), readers...)).Must(t)
	for i, f := range formats {
		files, _ := filepath.Glob(path.Join(dir, f.directory, "day=7/city=a%2Fb", f.file))
		if len(files) == 0 || !strings.HasPrefix(string(nodes.ReadFile(t, files[0])), f.magic) {
			t.Errorf("%s has no file %s that begins with %q", f.directory, f.file, f.magic)
		}
		if got, _ := contentTypes.Load(f.directory); got != f.contentType {
			t.Errorf("%s was uploaded as %v, want %s", f.directory, got, f.contentType)
		}
		for j, store := range []string{"FILE", "S3"} {
			back := string(nodes.ReadFile(t, fmt.Sprint(dir, "/back/f", i, "_", j)))
			if got := slices.Sorted(strings.FieldsSeq(back)); !slices.Equal(got, want) {
				t.Errorf("%s in %s gave %q", f.directory, store, got)
			}
		}
	}
}

func TestPartitionedTextSurvivesExportAndApply(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Serve()
	w.Append("in", `{"level":"warn","end":1,"line":"disk full"}`)
	w.Apply(`CREATE DOMAIN d; USE d; CREATE SCHEMA entry (level STRING, line STRING, end I64);
CREATE RELAY entries SCHEMA entry UNBRANCHED;
CREATE INGESTOR reader FROM FILE 'in' FOLLOW DECODE JSON TO entries;
CREATE EMITTER writer FROM entries TO FILE 'out' PARTITION BY (level, ` + "`end`" + `) ENCODE TEXT; START;`)
	await := func(name, want string) {
		nodes.Eventually(t, name+" is written", func() bool { return w.Read(name) == want })
	}
	await("out/level=warn/end=1/part-0.txt", "disk full\n")
	exported := w.Nervix("export", "--domain", "d").Stdout
	nodes.Contains(t, exported, "PARTITION BY (level, ")
	nodes.Contains(t, w.Apply(exported), "nothing to do")
	w.Apply(strings.Replace(exported, "(level, `end`)", "(`end`, level)", 1))
	w.Append("in", `{"level":"info","end":2,"line":"ready"}`)
	await("out/end=2/level=info/part-0.txt", "ready\n")
}

// The programs that init writes for a partition must read its directories too.
func TestInitOfPartitionsAndArchives(t *testing.T) {
	t.Parallel()
	unhex := func(text string) string {
		data, err := hex.DecodeString(text)
		nodes.NoError(t, err)
		return string(data)
	}
	const want = `{"n":1,"day":7}` + "\n" + `{"n":2,"day":7}` + "\n"
	for _, c := range []struct{ name, format, content string }{
		{"a.csv", "CSV", "n\n1\n2\n"},
		// These have rows(1, 2), as liblz4 and liblzma compress them.
		{"a.ndjson.lz4", "JSON", unhex("04224d18604082100000807b226e223a317d0a7b226e223a327d0a00000000")},
		{"a.ndjson.xz", "JSON", unhex("fd377a585a000004e6d6b4460200210116000000742fe5a301000f7b226e223a317d0a7b226e223a32" +
			"7d0a00fe69d744be2b1d1c00012810e50b6c601fb6f37d010000000004595a")},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			m, w := newMock(t), nodes.NewWorkspace(t)
			w.Write("day=7/"+c.name, c.content)
			m.put("day=7/"+c.name, c.content)
			fromS3 := "CREATE CLIENT s TYPE S3 CONFIG {" + config(m.URL) + "};\n" +
				"CREATE INGESTOR objects FROM S3 s BUCKET 'mock' DECODE " + c.format + " TO records;\n"
			generated := strings.Replace(w.Nervix("init", "day=7/"+c.name).Stdout, "START;", fromS3+"START;", 1)
			w.Run(generated).Must(t)
			got := slices.Sorted(strings.Lines(w.Read("out/a.ndjson")))
			if !slices.Equal(got, slices.Sorted(strings.Lines(want+want))) {
				t.Errorf("got %q from\n%s", got, generated)
			}
		})
	}
}
