// SPDX-License-Identifier: Apache-2.0

package examples

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// Each case file, of the examples and of testdata, passes with the program of the same name.
func TestCaseFiles(t *testing.T) {
	t.Parallel()
	files, _ := filepath.Glob(examples + "*/*.case")
	own, _ := filepath.Glob("testdata/*.case")
	if len(files) == 0 || len(own) == 0 {
		t.Fatal("no case files")
	}
	dir := t.TempDir()
	runs := soak.Count(1, 100)
	nodes.WriteFile(t, dir+"/guests/c_sessions.wasm", nodes.ReadFile(t, "../../../wasm/guest/testdata/c_sessions.wasm"))
	if testing.Short() {
		files = nil
	}
	for _, file := range slices.Concat(files, own) {
		program, _ := filepath.Abs(strings.TrimSuffix(file, ".case") + ".nspl")
		for range runs {
			if done := nodes.Run(t, dir, "test", program); done.Code != 0 || !strings.HasSuffix(done.Stdout, " passed, 0 failed\n") {
				t.Fatalf("%s: exit %d\n%s%s", file, done.Code, done.Stdout, done.Stderr)
			}
		}
	}
	if left, _ := os.ReadDir(dir); len(left) != 1 {
		t.Errorf("the programs have written files: %v", left)
	}
}

// withConnectors runs nervixd test on testdata/connectors.nspl.
func withConnectors(t *testing.T, dir string, arguments ...string) nodes.Finished {
	t.Helper()
	program, _ := filepath.Abs("testdata/connectors.nspl")
	return nodes.Run(t, dir, append([]string{"test", program}, arguments...)...)
}

func wantOutput(t *testing.T, done nodes.Finished, code int, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if done.Code != code || !strings.Contains(done.Stdout+done.Stderr, part) {
			t.Fatalf("exit %d, want %d and %q in:\n%s%s", done.Code, code, part, done.Stdout, done.Stderr)
		}
	}
}

type junit struct {
	Tests    int `xml:"tests,attr"`
	Failures int `xml:"failures,attr"`
	Errors   int `xml:"errors,attr"`
	Cases    []struct {
		Name    string `xml:"name,attr"`
		Failure string `xml:"failure"`
	} `xml:"testsuite>testcase"`
}

func readJUnit(t *testing.T, path string) (report junit) {
	t.Helper()
	nodes.NoError(t, xml.Unmarshal(nodes.ReadFile(t, path), &report))
	return report
}

func TestMismatchAndUpdate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const cases = "case <wrong> & \x01\nfeed lossy\n  {\"id\":1}\n  {\"id\":2}\nexpect export\n  # kept\n  1,\n  3,\n" +
		"case random\nfeed other.orders\n  {\"id\":1}\nexpect tags\n  {\"id\":1,\"tag\":\"<any>\"}\nexpect other.purchases\n"
	nodes.WriteFile(t, dir+"/cases/a.case", []byte(cases))

	done := withConnectors(t, dir, "cases", "--junit", "out/report.xml")
	wantOutput(t, done, 1, "cases/a.case:5: EMITTER export", "1 missing (-), 1 unexpected (+)\n      1,\n    - 3,\n    + 2,\n", "0 passed, 2 failed")
	report := readJUnit(t, dir+"/out/report.xml")
	if report.Tests != 2 || report.Failures != 2 || !strings.HasPrefix(report.Cases[0].Name, "<wrong> & ") ||
		!strings.Contains(report.Cases[0].Failure, "+ 2,") || string(nodes.ReadFile(t, dir+"/cases/a.case")) != cases {
		t.Errorf("%+v", report)
	}

	wantOutput(t, withConnectors(t, dir, "cases/a.case", "--update"), 0, "2 updated")
	if text := string(nodes.ReadFile(t, dir+"/cases/a.case")); !strings.HasPrefix(text, strings.Replace(cases, "3,", "2,", 1)+`  {"id":1,"tag":"`) {
		t.Errorf("updated to:\n%s", text)
	}
	wantOutput(t, withConnectors(t, dir, "cases"), 0, "2 passed") // with the same UUID
	wantOutput(t, withConnectors(t, dir, "cases", "--run", "^rand"), 0, "1 passed")
	wantOutput(t, withConnectors(t, dir, "cases", "--run", "other"), 2, "matches the name of no case")

	// --update must not hide a row that would block its source.
	nodes.WriteFile(t, dir+"/b.case", []byte("feed web\n  {\"id\":\"one\"}\nexpect table\n"))
	wantOutput(t, withConnectors(t, dir, "b.case", "--update"), 1, "b.case:2: the row failed", "expect failed web")
}

// An expectation without rows also holds if the fed rows are mistyped or the program is not what its author meant.
func TestPassingCaseWarns(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	nodes.WriteFile(t, dir+"/p.nspl", []byte(`CREATE DOMAIN d; USE d;
CREATE SCHEMA s (id I64);
CREATE RELAY r SCHEMA s UNBRANCHED;
CREATE INGESTOR reader FROM FILE 'in.ndjson' DECODE JSON TO r;
CREATE EMITTER writer FROM r WHERE 10 / id > 0 TO FILE 'out.ndjson' ENCODE JSON;
CREATE RELAY firsts SCHEMA s UNBRANCHED;
CREATE DEDUPLICATOR once FROM r DEDUPLICATE ON 'id' MAX TIME 1h TO firsts;
CREATE EMITTER first FROM firsts TO FILE 'first.ndjson' ENCODE JSON;
START;`))
	nodes.WriteFile(t, dir+"/p.case", []byte(`feed reader
  {"di":1}
restart
feed reader
  {"id":"2"}
  {"id":0}
expect writer
`))
	wantOutput(t, nodes.Run(t, dir, "test", "p.nspl", "--junit", "report.xml"), 0, "1 passed",
		"warning: INGESTOR reader in domain d skipped 2 rows", "warning: EMITTER writer in domain d skipped 1 row ",
		"this key is the same for all rows")
	if report := readJUnit(t, dir+"/report.xml"); report.Tests != 1 || report.Failures != 0 {
		t.Errorf("%+v", report)
	}
}

func TestMalformedCases(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	nodes.WriteFile(t, dir+"/good.case", []byte("expect table\n"))
	files, messages := []string{"good.case", "missing.case"}, []string{"missing.case: no such file"}
	for name, c := range map[string][2]string{
		"syntax":    {"advance soon", ":2: expected a positive duration"},
		"ingestor":  {"feed nobody\n  {}", `:2: the program has no ingestor "nobody"; it has other.orders, shop.lossy`},
		"emitter":   {"expect nobody", `:2: the program has no emitter or relay "nobody"`},
		"ambiguous": {"feed orders\n  {}", ":2: several domains have orders"},
		"fed":       {"feed web\n  {\"id\":", ":3: the row is not one JSON value"},
		"expected":  {"expect table\n  {id:1}", ":3: the row is not one JSON value"},
		"twice":     {"expect table\n  {\"id\":1,\"id\":2}", `:3: the row has the key "id" twice`},
		"avro":      {"feed shop.orders\n  {\"id\":\"one\"}", ":3: the row does not fit schema purchase"},
		"metadata":  {"feed shop.orders with {\"kee\":\"a\"}\n  {\"id\":1}", `:2: the source has no metadata "kee"`},
		"header":    {"feed sheet\n  1,ann", ":2: feed has no rows"},
		"file":      {"feed web from missing.ndjson", ":2: open missing.ndjson"},
		"back":      {"advance to 2026-01-01T00:00:00Z", ":2: the clock is at 2050-01-01T00:00:00Z and cannot go back"},
		"overflow":  {"advance 100000d", ":2: the clock cannot pass"},
		"endless":   {"finish", ":2: the source of INGESTOR"},
	} {
		nodes.WriteFile(t, dir+"/"+name, []byte("expect table\n"+c[0]))
		files, messages = append(files, name), append(messages, name+c[1])
	}
	done := withConnectors(t, dir, append(files, "--update", "--junit", "report.xml")...)
	wantOutput(t, done, 2, messages...)
	if report := readJUnit(t, dir+"/report.xml"); done.Stdout != "" || report.Errors != len(messages) {
		t.Errorf("%+v\n%s", report, done.Stdout)
	}

	nodes.WriteFile(t, dir+"/bad.nspl", []byte("CREATE DOMAIN d;\nUSE d;\nCREATE RELAY r SCHEMA missing UNBRANCHED;\n"))
	wantOutput(t, nodes.Run(t, dir, "test", "bad.nspl", "good.case"), 2, "line 3")
	nodes.WriteFile(t, dir+"/open.nspl", []byte("CREATE DOMAIN d; USE d; BEGIN; CREATE SCHEMA s (n I64);"))
	wantOutput(t, nodes.Run(t, dir, "test", "open.nspl", "good.case"), 2, "never committed")
	wantOutput(t, nodes.Run(t, dir, "run", "open.nspl"), 2, "never committed")
	wantOutput(t, withConnectors(t, dir, "good.case", "--junit", "./good.case"), 2, "would overwrite")
}

func TestTablesWarnOnlyAboutRows(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	program, _ := filepath.Abs("testdata/tables.nspl")
	nodes.WriteFile(t, dir+"/a.case", []byte("feed items\n  {\"id\":1,\"m\":1,\"n\":99999}\nrestart\nexpect rows items\n"))
	done := nodes.Run(t, dir, "test", program, "a.case")
	wantOutput(t, done, 1, `+ {"id":1,"n":null}`, `items reads no column "m"`, "made 1 of its values null")
	if strings.Contains(done.Stdout, "log:") || strings.Contains(done.Stderr, "sslmode") {
		t.Errorf("%s%s", done.Stdout, done.Stderr)
	}
	for step, want := range map[string]string{
		"delete visits": "has no PRIMARY KEY", "delete shops": "needs the key column id",
	} {
		nodes.WriteFile(t, dir+"/a.case", []byte(step+"\n  {}\nexpect rows shops\n"))
		wantOutput(t, nodes.Run(t, dir, "test", program, "a.case"), 2, want)
	}
}
