// SPDX-License-Identifier: Apache-2.0

// Package csvfiles runs programs that read and write CSV and text through files and pipes.
package csvfiles

import (
	"bytes"
	"compress/gzip"
	"encoding/csv"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

// program returns a program for rows of (id, name). source and sink include their format.
func program(source, sink string) string {
	return fmt.Sprintf(`CREATE DOMAIN d; USE d;
CREATE SCHEMA s (id I64, name STRING OPTIONAL);
CREATE RELAY r SCHEMA s UNBRANCHED;
CREATE INGESTOR i FROM %s TO r;
CREATE EMITTER e FROM r TO %s;
START;`, source, sink)
}

// run runs a program in dir. Its positions persist there.
func run(t *testing.T, dir, text string) nodes.Finished {
	return nodes.RunProgram(t, dir, text, "--data", "state")
}

func content(path string) string {
	raw, _ := os.ReadFile(path) // the output may not exist yet
	if z, err := gzip.NewReader(bytes.NewReader(raw)); err == nil {
		raw, _ = io.ReadAll(z)
	}
	return string(raw)
}

func want(t *testing.T, done nodes.Finished, path, text string) {
	t.Helper()
	if got := content(path); got != text || done.Code != 0 {
		t.Fatalf("%s holds %q, want %q\n%+v", filepath.Base(path), got, text, done)
	}
}

// logstash-filter-csv#79: after a restart inside a file, that file's header applies.
func TestEachFileKeepsItsHeaderAcrossRestarts(t *testing.T) {
	utf16 := func(text string) string {
		out, _ := unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewEncoder().String(text)
		return out
	}
	dir, text := t.TempDir(), program("FILE '*.in' DECODE CSV", "FILE 'out.csv.gz' ENCODE CSV")
	nodes.AppendFile(t, dir+"/a.in", "id,name\n1,\"a\n\"\n")
	nodes.AppendFile(t, dir+"/b.in", nodes.Gzip("sep=;\r\nNAME;ID\r\nb;2\r\n;\r\n"))
	nodes.AppendFile(t, dir+"/c.in", utf16("\ufeffx\tid\n-\t3\n"))
	nodes.AppendFile(t, dir+"/d.in", "name|id\rd|4\r")
	const first = "id,name\n1,\"a\n\"\n2,b\n3,\n4,d\n"
	want(t, run(t, dir, text), dir+"/out.csv.gz", first)
	nodes.AppendFile(t, dir+"/a.in", "5,e")
	nodes.AppendFile(t, dir+"/b.in", nodes.Gzip("f;6\r\n"))
	nodes.AppendFile(t, dir+"/c.in", utf16("-\t7\n"))
	nodes.AppendFile(t, dir+"/d.in", "h|8\r")
	want(t, run(t, dir, text), dir+"/out.csv.gz", first+"5,e\n6,f\n7,\n8,h\n")
}

func TestLastRowOfAFileThatIsBeingWritten(t *testing.T) {
	dir, text := t.TempDir(), program("FILE 'in.csv' DECODE CSV", "FILE 'out.csv' ENCODE CSV")
	f, err := os.Create(dir + "/in.csv")
	nodes.NoError(t, err)
	_, _ = f.WriteString("name,id\na,1\nb,2")
	done := run(t, dir, text)
	want(t, done, dir+"/out.csv", "id,name\n1,a\n")
	if !strings.Contains(done.Stdout+done.Stderr, "being written") {
		t.Errorf("%+v", done)
	}
	_, _ = f.WriteString("3")
	_ = f.Close()
	want(t, run(t, dir, text), dir+"/out.csv", "id,name\n1,a\n23,b\n")
}

func TestOutputWithAnotherHeaderEndsTheRun(t *testing.T) {
	dir := t.TempDir()
	nodes.AppendFile(t, dir+"/in.csv", "id\n1\n")
	nodes.AppendFile(t, dir+"/out.csv", "x,y\n")
	done := run(t, dir, program("FILE 'in.csv' DECODE CSV", "FILE 'out.csv' ENCODE CSV"))
	if done.Code != 1 || !strings.Contains(done.Stderr, "unusable output file") || content(dir+"/out.csv") != "x,y\n" {
		t.Errorf("%+v", done)
	}
}

func TestStandardStreams(t *testing.T) {
	const lines = `CREATE DOMAIN d; USE d; CREATE SCHEMA s (line STRING); CREATE RELAY r SCHEMA s UNBRANCHED;
CREATE INGESTOR i FROM STDIN DECODE TEXT TO r; CREATE EMITTER e FROM r TO STDOUT ENCODE TEXT; START;`
	table := program("STDIN DECODE CSV", "STDOUT ENCODE CSV")
	for _, c := range [][3]string{
		{table, "name;id\n\"a\nb\";1\n\"c;2\nd;3", "id,name\n1,\"a\nb\"\n3,d\n"},
		{table, "id\n", "id,name\n"},
		{lines, "\ufeff{\r\n\n  \"a\": 1\n\xff\n} {}", "{\n  \"a\": 1\n} {}\n"},
	} {
		dir := t.TempDir()
		nodes.WriteFile(t, dir+"/p.nspl", []byte(c[0]))
		cmd := exec.Command(nodes.Built().Daemon, "run", "p.nspl")
		cmd.Stdin = strings.NewReader(c[1])
		if done := nodes.RunCommand(t, dir, cmd); done.Stdout != c[2] || done.Code != 0 {
			t.Errorf("%q: %+v", c[1], done)
		}
	}
}

func TestInitProgramRuns(t *testing.T) {
	dir := t.TempDir()
	nodes.AppendFile(t, dir+"/in.csv", "Umsatz;;\r\n;;\r\nStra\xdfe;Tag;Betrag\r\n\"A;\r\nB\";31.01.2026;1,5\r\nC;01.02.2026;\r\n;;\r\n")
	cli := nodes.Must(nodes.CLI())
	made := nodes.RunCommand(t, dir, exec.Command(cli, "init", "in.csv"))
	want(t, run(t, dir, made.Stdout), dir+"/out/in.ndjson", `{"Straße":"A;\r\nB","Tag":"2026-01-31","Betrag":1.5}
{"Straße":"C","Tag":"2026-02-01"}
`)
}

func start(t *testing.T, o nodes.Options, text string) *nodes.Node {
	n := nodes.Start(t, o)
	s := n.Dial()
	s.CreateDomain("d")
	for _, statement := range strings.Split(text, "\n")[1:] {
		s.Do(statement)
	}
	return n
}

// The second file has only a header and an empty row, which must not hold up its successor.
func TestFollowThroughRotations(t *testing.T) {
	for _, path := range []string{"in.csv", "in*.csv"} {
		o := nodes.Options{Data: t.TempDir(), Root: t.TempDir()}
		in, out := o.Root+"/in.csv", o.Root+"/out.csv"
		nodes.AppendFile(t, in, "name,")
		start(t, o, program("FILE '"+path+"' FOLLOW DECODE CSV", "FILE 'out.csv' ENCODE CSV"))
		await := func(text string) {
			t.Helper()
			nodes.Eventually(t, "the output "+strconv.Quote(text), func() bool { return content(out) == text })
		}
		nodes.AppendFile(t, in, "id\na,1\n\"b\n")
		await("id,name\n1,a\n")
		nodes.AppendFile(t, in, "\",2\n,\n")
		await("id,name\n1,a\n2,\"b\n\"\n")
		_ = os.Rename(out, out+".1")
		for i, next := range []string{"x,id\n,\n", "id;name\n3;c\n"} {
			_ = os.Rename(in, fmt.Sprintf("%s.2026010%d", in, i+1))
			nodes.AppendFile(t, in, next)
		}
		await("id,name\n3,c\n")
	}
}

func TestKillsLeaveOneHeaderAndWholeRows(t *testing.T) {
	if testing.Short() {
		t.Skip("kills a node several times")
	}
	const rows = 100_000
	o := nodes.Options{Data: t.TempDir(), Root: t.TempDir()}
	out, name := o.Root+"/out.csv", strings.Repeat("x\n", 20)
	input := []byte("name,id\n")
	for id := range rows {
		input = fmt.Appendf(input, "\"%s\",%d\n", name, id)
	}
	nodes.WriteFile(t, o.Root+"/in.csv", input)
	n := start(t, o, program("FILE 'in.csv' DECODE CSV", "FILE 'out.csv' ENCODE CSV"))
	for fifths := 1; fifths <= 4; fifths++ {
		nodes.Eventually(t, "more output", func() bool {
			info, err := os.Stat(out)
			return err == nil && info.Size() >= int64(fifths*len(input)/5)
		})
		n = n.Restart()
	}
	s := n.DialDomain("d")
	s.Finish("i")
	n.Stop()
	all, err := csv.NewReader(strings.NewReader(content(out))).ReadAll()
	nodes.NoError(t, err)
	seen := map[string]bool{}
	for _, row := range all[1:] {
		if seen[row[0]] = true; row[1] != name {
			t.Fatalf("row %q", row)
		}
	}
	if len(seen) != rows || all[0][0] != "id" {
		t.Errorf("%d of %d rows under the header %q", len(seen), rows, all[0])
	}
}

func TestAvroFilesResume(t *testing.T) {
	const codec = "CREATE WIRE AVRO SCHEMA w MODE LOOSE (id LONG, name STRING OPTIONAL);\n" +
		"CREATE CODEC c FROM WIRE AVRO SCHEMA w TO SCHEMA s;\nCREATE RELAY"
	avro := func(source, sink string) string {
		return strings.Replace(program(source, sink), "CREATE RELAY", codec, 1)
	}
	for _, name := range []string{"rows.avro", "rows.avro.gz"} {
		writer, reader, all := t.TempDir(), t.TempDir(), "id,name\n"
		nodes.AppendFile(t, writer+"/in.csv", all)
		for _, rows := range []string{"0,\"\n\"\n1,\n", "2,b\n"} {
			nodes.AppendFile(t, writer+"/in.csv", rows)
			run(t, writer, avro("FILE 'in.csv' DECODE CSV", "FILE '"+name+"' ENCODE USING c")).Must(t)
			nodes.WriteFile(t, reader+"/"+name, nodes.ReadFile(t, writer+"/"+name))
			all += rows
			want(t, run(t, reader, avro("FILE '"+name+"' DECODE USING c", "FILE 'out.csv' ENCODE CSV")), reader+"/out.csv", all)
		}
	}
}
