// SPDX-License-Identifier: Apache-2.0

package lake

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	fromFiles = "CREATE INGESTOR reader FROM FILE 'in/*' DECODE USING pq TO items"
	toJSON    = "CREATE EMITTER writer FROM items TO FILE 'out' ENCODE JSON"
)

func inputDir(t testing.TB) string {
	dir := t.TempDir()
	if err := os.Mkdir(dir+"/in", 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestParquetKeepsEveryType(t *testing.T) {
	t.Parallel()
	dir := inputDir(t)
	python(t, `
rows = range(3000)
def column(type, value): return pa.array([None if i %% 7 == 3 else value(i) for i in rows], type)
every = pa.table({
    "n": pa.array(rows, pa.int64()), "a": column(pa.uint8(), lambda i: i %% 256), "b": column(pa.int16(), lambda i: -i),
    "c": column(pa.uint64(), lambda i: 2**64 - 1 - i), "d": column(pa.float32(), lambda i: i / 4),
    "e": column(pa.float64(), lambda i: i / 3), "f": column(pa.bool_(), lambda i: i %% 3 == 0),
    "g": column(pa.string(), lambda i: "\u00e9" * (i %% 5)), "h": column(pa.binary(), lambda i: bytes([i %% 256])),
    "i": column(pa.timestamp("ns", "UTC"), lambda i: i * 1000001 - 5),
    "j": column(pa.list_(pa.list_(pa.string())), lambda i: [["x"] * (i %% 2)] * (i %% 3)),
    "k": column(pa.list_(pa.int32()), lambda i: [i, -i]),
})
for i, compression in enumerate(["none", "snappy", "gzip", "zstd", "brotli", "lz4"]):
    pq.write_table(every.slice(500 * i, 500), f"%s/in/{i}.parquet", compression=compression, row_group_size=300,
        data_page_version=f"{i %% 2 + 1}.0", use_dictionary=i < 3)
pq.write_table(every.slice(0, 0), "%[1]s/in/empty.parquet")
open("%[1]s/in/_SUCCESS", "w").close()`, dir)
	done := mustRun(t, dir, program("n I64, a U8 OPTIONAL, b I16 OPTIONAL, c U64 OPTIONAL, d F32 OPTIONAL, e F64 OPTIONAL, "+
		"f BOOL OPTIONAL, g STRING OPTIONAL, h BYTES OPTIONAL, i DATETIME OPTIONAL, j VEC<VEC<STRING>> OPTIONAL, "+
		"k ARRAY<I32, 2> OPTIONAL",
		fromFiles, "CREATE EMITTER writer FROM items TO FILE 'out/' COMMIT EACH 1h ENCODE USING pq"))
	nodes.Contains(t, done.Stderr+done.Stdout, "read=3000 ")
	// The number of files varies, because the final drain can commit before the last rows reach the sink.
	equal(t, python(t, `import os
got = pq.read_table("%s/out")
leftovers = [name for name in os.listdir("%[1]s/out") if name[0] in "._" or not name.endswith(".parquet")]
print(leftovers, got.cast(every.schema).equals(every), got["c"].type, got["i"].type, got.field("n").nullable)`,
		dir), "[] True uint64 timestamp[ns, tz=UTC] False")
}

func TestParquetConversionsAndBadInput(t *testing.T) {
	t.Parallel()
	dir := inputDir(t)
	python(t, `
import datetime, decimal, uuid
mixed = pa.table({
    "N": pa.array([1, None, 300, 4, 5, 6]), "price": pa.array([decimal.Decimal("19.90")] * 6, pa.decimal128(9, 2)),
    "id": pa.array([uuid.UUID(int=7).bytes] * 6, pa.uuid()), "day": pa.array([datetime.date(2031, 5, 1)] * 6),
    "at": pa.array([1500, 0, 0, 2**60, 0, -1], pa.timestamp("ms")), "text": pa.array([b"a"] * 4 + [b"\xff", b"b"]),
    "tag": pa.array(["t"] * 6).dictionary_encode(), "other": pa.array([{"x": 1}] * 6),
})
data = encode(mixed)
for name, content in {"a": data, "cut": data[:-9], "text": b"{}\n{}\n", "lacks": encode(mixed.drop_columns("day")),
        "type": encode(mixed.set_column(0, "n", pa.array(["1"] * 6))), "damaged": data[:4] + b"\xff" * 40 + data[44:]}.items():
    open("%s/in/" + name, "wb").write(content)`, dir)
	done := run(t, dir, program(
		"n U8, price STRING, id STRING, day DATETIME, at DATETIME, text STRING, tag STRING, absent I64 OPTIONAL", fromFiles, toJSON))
	if done.Code != 1 {
		t.Errorf("exit %d", done.Code)
	}
	nodes.Contains(t, strings.ReplaceAll(done.Stderr, `\"`, `"`), `offset 1: field "n" is null`, `offset 2: field "n" is out of range`,
		`offset 3: field "at" is outside the years`, `offset 4: field "text" is not valid UTF-8`, "footer is missing",
		"not a Parquet file", `no column "day"`, `"n" is STRING, which cannot be read as U8`, "corrupt")
	const common = `"price":"19.90","id":"00000000-0000-0000-0000-000000000007","day":"2031-05-01T00:00:00`
	out := string(nodes.ReadFile(t, dir+"/out"))
	nodes.Contains(t, out, `{"n":1,`+common, "1970-01-01T00:00:01.5", `{"n":6,`+common, "1969-12-31T23:59:59.999", `"text":"b","tag":"t"`)
	if strings.Count(out, "\n") != 2 {
		t.Error(out)
	}
}

func TestMisplacedParquetIsRejected(t *testing.T) {
	t.Parallel()
	dir := inputDir(t)
	for statement, want := range map[string]string{
		"CREATE INGESTOR r FROM STDIN DECODE USING pq TO items":                     "needs a FILE or S3",
		"CREATE INGESTOR r FROM FILE 'x' WHOLE DECODE PARQUET TO items":             "has no key 'whole'",
		"CREATE INGESTOR r FROM FILE 'x' DECODE PARQUET TO items":                   "no such file",
		"CREATE INGESTOR r FROM FILE 'in' DECODE PARQUET TO items":                  "read its files with 'in/**/*.parquet'",
		"CREATE EMITTER w FROM items TO FILE 'x' COMMIT EACH 1s ENCODE JSON":        "only if it writes PARQUET",
		"CREATE EMITTER w FROM items TO FILE '../x' COMMIT EACH 1s ENCODE USING pq": "must not contain ..",
	} {
		nodes.Contains(t, run(t, dir, program("n I64", statement)).Stderr, want)
	}
}

func TestParquetFollowsFiles(t *testing.T) {
	t.Parallel()
	p := startNode(t)
	write := func(name, content string) {
		python(t, "import os\nos.makedirs('%s/in', exist_ok=True)\nopen('%[1]s/in/%s', 'wb').write(%s)", p.Node.Root, name, content)
	}
	awaitOutput := func(last int) {
		t.Helper()
		nodes.Eventually(t, "the rows arrive", func() bool {
			return len(nodes.ReadFile(t, p.Node.Root+"/out")) >= len(lines(1, last))
		})
		equal(t, p.Node.Read(t, "out"), lines(1, last))
	}
	p.Do(program("n I64", "CREATE INGESTOR reader FROM FILE 'in/*' FOLLOW MODE ACK PARALLEL MAX 700"+retry+
		"DECODE PARQUET TO items ON MESSAGE ERROR LOG", toJSON))
	p.AwaitDescribed("INGESTOR reader", "no file matches")
	write("b", "encode(numbers(1, 3000))[:-4]")
	p.AwaitDescribed("INGESTOR reader", "still being written")
	write("b", "encode(numbers(1, 3000))")
	awaitOutput(3000)
	nodes.Contains(t, p.Do("LIST DOMAINS").Data, "healthy")
	p.Do("STOP")
	write("a", "encode(numbers(3001, 3010))")
	p.Do("START")
	awaitOutput(3010)
	write("b", "encode(numbers(3011, 3020))")
	awaitOutput(3020)
	// Under LOG, the invalid row is read from the file again and again, and its neighbors are not.
	write("c", "encode(pa.table({'n': [3021, None, 3022]}))")
	nodes.Contains(t, p.AwaitDescribed("INGESTOR reader", `field "n" is null`), "row_group")
	awaitOutput(3022)
}

// writeNumbers writes a Parquet file with the rows first to last.
func writeNumbers(t *testing.T, path string, first, last int) {
	t.Helper()
	dir := t.TempDir()
	nodes.WriteFile(t, dir+"/in", []byte(lines(first, last)))
	mustRun(t, dir, program("n I64", "CREATE INGESTOR reader FROM FILE 'in' DECODE JSON TO items",
		"CREATE EMITTER writer FROM items TO FILE 'out' COMMIT EACH 1h ENCODE PARQUET"))
	files, _ := filepath.Glob(dir + "/out/*.parquet")
	nodes.Equal(t, len(files), 1)
	nodes.NoError(t, os.Rename(files[0], path))
}

func TestParquetFileThatReturnsIsNotReadAgain(t *testing.T) {
	t.Parallel()
	dir := inputDir(t)
	writeNumbers(t, dir+"/in/a", 1, 2)
	writeNumbers(t, dir+"/in/b", 3, 4)
	expect := func(last int) {
		t.Helper()
		nodes.RunProgram(t, dir, program("n I64", fromFiles, toJSON), "--data", "state").Must(t)
		equal(t, string(nodes.ReadFile(t, dir+"/out")), lines(1, last))
	}
	expect(4)
	for _, last := range []int{5, 6} {
		nodes.NoError(t, os.Rename(dir+"/in/a", dir+"/a"))
		expect(last - 1)
		nodes.NoError(t, os.Rename(dir+"/a", dir+"/in/a"))
		writeNumbers(t, fmt.Sprint(dir, "/in/", last), last, last)
		expect(last)
	}
	expect(6)

	// A file that is written again is new.
	nodes.NoError(t, os.Remove(dir+"/in/a"))
	expect(6)
	writeNumbers(t, dir+"/in/a", 1, 2)
	for range 2 {
		nodes.RunProgram(t, dir, program("n I64", fromFiles, toJSON), "--data", "state").Must(t)
		equal(t, string(nodes.ReadFile(t, dir+"/out")), lines(1, 6)+lines(1, 2))
	}
}

func TestRenamedParquetFileIsAGap(t *testing.T) {
	t.Parallel()
	dir := inputDir(t)
	writeNumbers(t, dir+"/in/a", 1, 2)
	text := program("n I64", fromFiles, toJSON)
	nodes.RunProgram(t, dir, text, "--data", "state").Must(t)
	nodes.NoError(t, os.Rename(dir+"/in/a", dir+"/in/b"))
	nodes.Contains(t, nodes.RunProgram(t, dir, text, "--data", "state").Stderr, "in/b seems to be in/a under a new name")
}

func TestFollowedParquetFileThatReturnsCountsOnce(t *testing.T) {
	t.Parallel()
	p := startNode(t)
	dir := p.Node.Root
	nodes.NoError(t, os.Mkdir(dir+"/in", 0o755))
	writeNumbers(t, dir+"/in/a", 1, 2)
	p.Do(program("n I64", "CREATE INGESTOR reader FROM FILE 'in/*' FOLLOW DECODE PARQUET TO items",
		"CREATE RELAY sums SCHEMA item UNBRANCHED",
		"CREATE WINDOW PROCESSOR total FROM items WIDTH 9 MESSAGES STEP 9 MESSAGES TO sums SET n = SUM(input.n)"))
	expect := func(rows int) {
		t.Helper()
		p.AwaitMatch("WINDOW PROCESSOR total", fmt.Sprintf(`"rows":%d,.*"counting":"exact"`, rows))
	}
	expect(2)
	// Each new file shows that a listing has seen the change before it.
	nodes.NoError(t, os.Rename(dir+"/in/a", dir+"/a"))
	writeNumbers(t, dir+"/in/b", 3, 3)
	expect(3)
	nodes.NoError(t, os.Rename(dir+"/a", dir+"/in/a"))
	writeNumbers(t, dir+"/in/c", 4, 4)
	expect(4)
	p.Restart()
	writeNumbers(t, dir+"/in/d", 5, 5)
	expect(5)
}

// req: P-048
func TestParquetSurvivesKills(t *testing.T) {
	t.Parallel()
	const rows, window = 30_000, 1500
	p := startNode(t)
	python(t, `import os
os.mkdir("%s/in")
for i in range(3): pq.write_table(numbers(10000 * i + 1, 10000 * i + 10000), f"%[1]s/in/{i}", row_group_size=4000)`, p.Node.Root)
	p.Do(program("n I64", "CREATE INGESTOR reader FROM FILE 'in/*' MODE ACK PARALLEL MAX 1500"+retry+"DECODE USING pq TO items",
		"CREATE EMITTER writer FROM items TO FILE 'out/part.parquet' COMMIT EACH 20ms"+retry+"ENCODE USING pq"))
	awaitFiles := func(n int) {
		nodes.Eventually(t, "files appear", func() bool {
			files, _ := filepath.Glob(p.Node.Root + "/out/part-*.parquet")
			return len(files) >= n
		})
	}
	awaitFiles(3)
	killConnectors(t, p)
	awaitFiles(10)
	p.Restart()
	p.Finish("reader")
	wantCensus(t, "pq.read_table('"+p.Node.Root+"/out')", rows, 2*window)
	if left, _ := filepath.Glob(p.Node.Root + "/out/.*"); len(left) > 0 {
		t.Errorf("temporary files remain: %v", left)
	}
}

func TestParquetOnS3(t *testing.T) {
	t.Parallel()
	s, bucket, dir := server(t), unique(), t.TempDir()
	// The large object has ranges before its tail. The empty ones fill the first page of the listing.
	python(t, `import concurrent.futures
s3().create_bucket(Bucket=%q)
def put(key, body): s3().put_object(Bucket=%[1]q, Key=key, Body=body)
with concurrent.futures.ThreadPoolExecutor(4) as pool: list(pool.map(lambda i: put(f"in/m{i}", b""), range(1001)))
put("in/a b+c.parquet", encode(numbers(1, 300000), compression="none", use_dictionary=False, row_group_size=200000))
put("in/_temporary/0/attempt_1/z.parquet", encode(numbers(300001, 300010)))
put("in/z.parquet", encode(numbers(300001, 300010)))`, bucket)
	statements := []string{
		"CREATE INGESTOR reader FROM S3 s BUCKET '" + bucket + "' PREFIX 'in/' MODE ACK PARALLEL MAX 1000000 DECODE USING pq TO items",
		"CREATE EMITTER writer FROM items TO S3 s BUCKET '" + bucket + "' PREFIX 'out/' COMMIT EACH 1h MAX SIZE 2MiB ENCODE USING pq",
	}
	nodes.Contains(t, run(t, dir, program("n I64", s3Client(s, "wrong"), statements[0])).Stderr, "status 403")
	misspelled := strings.Replace(statements[0], "in/", "im/", 1)
	nodes.Contains(t, mustRun(t, dir, program("n I64", s3Client(s, s.Password), misspelled)).Stdout, "no object has this prefix")
	mustRun(t, dir, program("n I64", s3Client(s, s.Password), statements[0], statements[1]))
	wantCensus(t, "objects('"+bucket+"', 'out/')", 300_010, 0)
}

func TestVerifyParquet(t *testing.T) {
	t.Parallel()
	const fed, show = "encode(pa.table({'payload': given.splitlines()}), row_group_size=10)", "print(*%s['payload'].to_pylist(), sep='\\n')"
	t.Run("file", func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		python(t, "")
		verify(t, dir, map[string]any{
			"kind": "parquet_file", "client": map[string]any{"root": dir},
			"source": map[string]any{"path": "in"}, "sink": map[string]any{"path": "out"},
			"feed": command(t, "open('"+dir+"/in', 'wb').write("+fed+")"),
			"read": command(t, strings.Replace(show, "%s", "pq.read_table('"+dir+"/out')", 1)),
		}, 10)
	})
	t.Run("s3", func(t *testing.T) {
		t.Parallel()
		s, bucket := server(t), unique()
		python(t, "s3().create_bucket(Bucket=%q)", bucket)
		verify(t, t.TempDir(), map[string]any{
			"kind": "parquet_s3",
			"client": map[string]any{
				"endpoint": s.URL, "access_key_id": s.User, "secret_access_key": s.Password, "path_style_access": true,
			},
			"source": map[string]any{"bucket": bucket, "prefix": "in/"}, "sink": map[string]any{"bucket": bucket, "prefix": "out/"},
			"feed": command(t, "s3().put_object(Bucket='"+bucket+"', Key='in/1', Body="+fed+")"),
			"read": command(t, strings.Replace(show, "%s", "objects('"+bucket+"', 'out/')", 1)),
		}, 15)
	})
}

// The source applies its default window to rows, and the sink would otherwise wait an hour for each window.
func TestStalledParquetSourceCausesEarlyCommits(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	python(t, "pq.write_table(numbers(1, 35000), '%s/in')", dir)
	mustRun(t, dir, program("n I64", "CREATE INGESTOR reader FROM FILE 'in' DECODE USING pq TO items",
		"CREATE EMITTER writer FROM items TO FILE 'out' COMMIT EACH 1h ENCODE USING pq"))
	wantCensus(t, "pq.read_table('"+dir+"/out')", 35_000, 0)
}
