// SPDX-License-Identifier: Apache-2.0

package s3

import (
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

const visits = `CREATE SCHEMA visit (n I64, city STRING OPTIONAL, day I64);
CREATE RELAY visits SCHEMA visit UNBRANCHED;
CREATE INGESTOR reader FROM FILE 'in' DECODE JSON TO visits`

// readPartitions requires that DuckDB and pyarrow find the rows of the input in each tree, apart from
// those with a negative n.
const readPartitions = `import duckdb, json, sys, pyarrow.dataset as ds
want = sorted((r["n"], r["city"] or None, r["day"]) for r in map(json.loads, open("in")) if r["n"] >= 0)
for tree in sys.argv[1:]:
    format = tree.split("_")[1]
    got = sorted((r["n"], r["city"], r["day"]) for r in ds.dataset(tree, format=format, partitioning="hive").to_table().to_pylist())
    assert got == want, ("pyarrow", tree, got[:20])
    got = sorted(duckdb.sql(f"SELECT n, city, day FROM read_{format}('{tree}/*/*/part-0*', hive_partitioning = true)").fetchall())
    assert got == want, ("duckdb", tree, got[:20])
`

func TestPartitionedOutputIsReadByOthers(t *testing.T) {
	t.Parallel()
	nodes.Lake(t)
	python, m, dir := servers.Python(t), newMock(t), t.TempDir()
	cities := []string{`null`, `""`, `"a/b"`, `"../../up"`, `".."`, `"null"`, `"NULL"`, `"50% = é+ ?*"`, `"a\nb"`, `"O’Fallon"`}
	for n := range 70 { // more than a sink keeps open
		cities = append(cities, fmt.Sprintf(`"c%d"`, n))
	}
	var input strings.Builder
	for n := range 2 * len(cities) {
		fmt.Fprintf(&input, `{"n":%d,"city":%s,"day":7}`+"\n", n, cities[n%len(cities)])
	}
	fmt.Fprintf(&input, `{"n":-1,"city":"%s","day":7}`+"\n", strings.Repeat("/", 100))
	input.WriteString(`{"n":-2,"city":"__HIVE_DEFAULT_PARTITION__","day":7}` + "\n")
	nodes.WriteFile(t, dir+"/in", []byte(input.String()))
	statements, trees := []string{visits}, []string{}
	for _, format := range []string{"json", "csv", "parquet"} {
		statements = append(statements, fmt.Sprintf(
			"CREATE EMITTER file_%[1]s FROM visits TO FILE 'file_%[1]s/' PARTITION BY (day, city) ENCODE %[1]s;\n"+
				"CREATE EMITTER s3_%[1]s FROM visits TO S3 s BUCKET 'mock' PREFIX 's3_%[1]s' PARTITION BY (day, city)%sENCODE %[1]s",
			format, retry))
		trees = append(trees, "file_"+format, "s3_"+format)
	}
	var puts atomic.Int64
	m.handle(func(w http.ResponseWriter, r *http.Request) {
		m.serve(w, r)
		if puts.Add(1)%50 == 0 {
			panic(http.ErrAbortHandler) // the retry must not repeat rows
		}
	})
	done := run(t, dir, program(config(m.URL), statements...))
	nodes.Contains(t, done.Stderr, "the value of city is too long", "2 nulled values", "writes an empty string as null")
	_, err := os.Stat(dir + "/file_json/day=7/city=O’Fallon") // Spark misreads escapes outside ASCII
	nodes.NoError(t, err)
	m.mu.Lock()
	objects := maps.Clone(m.objects)
	m.mu.Unlock()
	m.handle(m.serve)
	for key, o := range objects {
		nodes.WriteFile(t, filepath.Join(dir, key), []byte(o.body))
	}
	read := nodes.RunCommand(t, dir, exec.Command(python, append([]string{"-c", readPartitions}, trees...)...))
	if read.Code != 0 {
		t.Fatalf("%s\n%.2000s", read.Stderr, done.Stderr)
	}
	for _, source := range []string{
		"FILE 'file_json/**/*.ndjson' DECODE JSON", "FILE 'file_csv/**/*.csv' DECODE CSV",
		"S3 s BUCKET 'mock' PREFIX 's3_json/' DECODE JSON", "S3 s BUCKET 'mock' PREFIX 's3_csv/' DECODE CSV",
	} {
		got, want := readBack(t, dir, m, source), readBack(t, dir, m, "FILE 'in' DECODE JSON")
		for i := range want { // the empty string shares the directory of null
			want[i] = strings.Replace(want[i], `"city":"",`, "", 1)
		}
		if !slices.Equal(got, want) || len(got) != 2*len(cities) {
			t.Errorf("%s gave %q", source, got)
		}
	}
	nodes.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Name() == "up" {
			t.Errorf("a value made the directory %s", path)
		}
		return err
	}))
}

// readBack returns the sorted visits of a source, apart from those with a negative n.
func readBack(t *testing.T, dir string, m *mock, source string) []string {
	done := run(t, dir, program(config(m.URL), strings.Replace(visits, "FILE 'in' DECODE JSON", source, 1),
		"CREATE EMITTER writer FROM visits TO STDOUT ENCODE JSON"))
	if strings.Contains(done.Stderr, "check its spelling") {
		t.Errorf("a field of a directory is reported as missing: %s", done.Stderr)
	}
	return slices.DeleteFunc(slices.Sorted(strings.Lines(done.Stdout)), func(row string) bool {
		return strings.HasPrefix(row, `{"n":-`)
	})
}

func TestDirectoriesSupplyOnlyMissingValues(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, content := range map[string]string{
		"DAY=5/day=1/city=x/a": `{"n":1}` + "\n" + `{"n":2,"day":9,"city":"own"}`,
		"day=soon/a":           `{"n":-1}` + "\n" + `{"n":3,"day":9}`,
		"plain/a":              `{"n":4,"day":9}` + "\n" + `{"n":5}`,
	} {
		nodes.WriteFile(t, filepath.Join(dir, "tree", name), []byte(content+"\n"))
	}
	done := run(t, dir, program(config("http://127.0.0.1:1"), strings.Replace(visits, "'in'", "'tree/**/a'", 1),
		"CREATE EMITTER writer FROM visits TO STDOUT ENCODE JSON"))
	want := []string{`{"n":1,"city":"x","day":1}`, `{"n":2,"city":"own","day":9}`, `{"n":3,"day":9}`, `{"n":4,"day":9}`}
	if !slices.Equal(slices.Sorted(strings.FieldsSeq(done.Stdout)), want) {
		t.Fatalf("%+v", done)
	}
	nodes.Contains(t, done.Stderr, "that of its directory is not an integer")
}

func TestNewFieldStartsNewCSVFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	nodes.WriteFile(t, dir+"/out/day=1/part-0.csv", []byte("n\n0\n"))
	nodes.WriteFile(t, dir+"/in", []byte(`{"n":1,"city":"a","day":1}`+"\n"+`{"n":2,"city":"b","day":2}`+"\n"))
	for range 2 {
		done := run(t, dir, program(config("http://127.0.0.1:1"), visits,
			"CREATE EMITTER writer FROM visits TO FILE 'out' PARTITION BY (day) ENCODE CSV"))
		nodes.Contains(t, done.Stderr, "writing new files beside them")
	}
	names, err := filepath.Glob(dir + "/out/*/*.csv")
	nodes.NoError(t, err)
	var got []string
	for _, name := range names {
		got = append(got, string(nodes.ReadFile(t, name)))
	}
	if want := []string{"n,city\n1,a\n1,a\n", "n\n0\n", "n,city\n2,b\n2,b\n"}; !slices.Equal(got, want) {
		t.Errorf("the files %q have %q", names, got)
	}
}

// The second run plans the whole file, and so would alter an ingestor that has the ordinary default.
func TestRunWidensTheWindowForALaterEmitter(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Write("in", `{"n":1,"day":1}`+"\n")
	text := "CREATE DOMAIN d; USE d;" + visits +
		"; CREATE EMITTER writer FROM visits TO FILE 'out' PARTITION BY (day) ENCODE JSON; START;"
	for range 2 {
		done := w.Run(text, "--data", "data")
		if done.Code != 0 || strings.Contains(done.Stderr, "INGESTOR reader") {
			t.Errorf("%+v", done)
		}
	}
}

func TestPartitionMistakes(t *testing.T) {
	t.Parallel()
	for clause, want := range map[string]string{
		"FROM visits TO FILE 'out' PARTITION BY (town)":         "no field town",
		"FROM visits TO FILE 'out' PARTITION BY (day, day)":     "twice",
		"FROM visits TO FILE 'out' PARTITION BY (n, city, day)": "every field",
		"FROM secrets TO FILE 'out' PARTITION BY (pin)":         "SENSITIVE",
		"FROM secrets TO FILE 'out' PARTITION BY (x)":           "cannot name a directory",
		"FROM visits TO FILE 'loop' PARTITION BY (day)":         "cycle",
		"FROM visits TO FILE 'p.nspl' PARTITION BY (day)":       "not a directory, which PARTITION BY needs",

		"FROM visits TO FILE 'o/x' ENCODE CSV; CREATE EMITTER tree FROM visits TO FILE 'o' PARTITION BY (day)": "writes inside",
	} {
		done := run(t, t.TempDir(), program(config("http://127.0.0.1:1"), strings.Replace(visits, "'in'", "'loop/day=3/*.ndjson' FOLLOW", 1),
			"CREATE SCHEMA hidden (x F64, pin STRING SENSITIVE)", "CREATE RELAY secrets SCHEMA hidden UNBRANCHED",
			"CREATE EMITTER writer "+clause+" ENCODE JSON"))
		nodes.Contains(t, done.Stderr, want)
	}
}
