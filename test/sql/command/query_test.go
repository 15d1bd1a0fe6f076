// SPDX-License-Identifier: Apache-2.0

package command

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/require"
)

// writeLargeFiles writes tables that are large enough for a query without a view, and copies of them as people
// save and damage files. It returns their directory.
func writeLargeFiles(t *testing.T) string {
	random := rand.New(rand.NewPCG(1, 2))
	csv, ndjson := bytes.NewBufferString("id,k,name,price,day,note\n"), new(bytes.Buffer)
	for id := range 9000 {
		k, name, price := fmt.Sprint(random.IntN(50)), random.IntN(700), float64(random.IntN(4000))/4
		day, note := fmt.Sprintf("2026-03-%02d", 1+random.IntN(28)), fmt.Sprintf("é %0100x", random.Uint64())
		if id%37 == 0 {
			k = ""
		}
		fmt.Fprintf(csv, "%d,%s,n%d,%v,%s,%s\n", id, k, name, price, day, note)
		if k == "" {
			k = "null"
		}
		fmt.Fprintf(ndjson, `{"id":%d,"k":%s,"price":%v,"tags":["t%d","u"],"at":{"day":%q},"note":%q}`+"\n",
			id, k, price, name%9, day, note)
	}
	sales, events := csv.String(), ndjson.String()

	var compressed bytes.Buffer
	zip, _ := gzip.NewWriterLevel(&compressed, gzip.NoCompression) // the level is valid
	_, err := zip.Write(csv.Bytes())
	require.NoError(t, err)
	require.NoError(t, zip.Close())
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(sales, ",", "\t"))) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}

	dir := t.TempDir()
	for name, text := range map[string]string{
		"sales.csv": sales, "events.ndjson": events, "sales.csv.gz": compressed.String(), "utf16.csv": string(wide),
		"kinds.csv":             "k,kind\n1,a\n2,b\n2,c\n3,a\n77,z\n,null\n",
		"excel.csv":             "\ufeffSales\r\n\r\n" + strings.NewReplacer(",", ";", ".", ",", "\n", "\r\n").Replace(sales) + ";;;;;\r\n",
		"latin.csv":             strings.ReplaceAll(sales, "é", "\xe9"),
		"ragged.csv":            sales + "1,2,n3,4,2026-03-01,x,surplus\n",
		"text.csv":              sales + "9000,many,n3,4,2026-03-01,x\n",
		"open_quote.csv":        sales + "9000,1,\"n3",
		"cut.csv.gz":            compressed.String()[:compressed.Len()-500],
		"broken.ndjson":         events + "{broken}\n" + `{"id":1,"k":1}` + "\n",
		"unfinished.ndjson":     events + `{"id":1,"k"`,
		"parts/year=2025/a.csv": sales, "parts/year=2026/b.csv": "name,k\nn1,1\n",
	} {
		nodes.WriteFile(t, filepath.Join(dir, name), []byte(text))
	}
	return dir
}

// declared returns a table t for a file with the columns of sales.csv.
func declared(file, rest string) string {
	return "CREATE TABLE t (id BIGINT, k INT, name TEXT, price DECIMAL(9,2), day DATE, note TEXT" + rest +
		") FROM FILE '" + file + "' DECODE CSV; "
}

func TestQueryPrintsWhatItsViewWould(t *testing.T) {
	t.Parallel()
	dir := writeLargeFiles(t)
	const totals = "SELECT k, count(*) AS n, sum(price) AS total, max(note) AS note FROM %s GROUP BY k"
	over := func(table string) string { return fmt.Sprintf(totals, table) }
	for _, c := range []struct {
		isQuery bool
		script  string
		flags   []string
	}{
		{true, over("'sales.csv'"), nil},
		{true, over("'sales.csv'") + " ORDER BY n", []string{"--csv"}},
		{true, "SELECT day, day + 1, avg(price), median(price) FROM 'sales.csv' GROUP BY day", []string{"--dates"}},
		{true, "SELECT name, k FROM 'sales.csv' ORDER BY k DESC NULLS FIRST, day LIMIT 300 OFFSET 5", nil},
		{true, "SELECT id, price FROM 'sales.csv' WHERE k = 3 ORDER BY day", nil},
		{true, "SELECT count(*) AS n FROM 'sales.csv' GROUP BY name ORDER BY n > 12", nil},
		{true, "SELECT DISTINCT k, day FROM 'sales.csv'", nil},
		{true, "SELECT count(*), sum(k), 1 / 0.0::DOUBLE AS x FROM 'sales.csv' WHERE id < 0", nil},
		{true, "SELECT k, string_agg(name), first(id), last(id) FROM 'sales.csv' WHERE id > 8700 GROUP BY k", nil},
		{true, "SELECT id, row_number() OVER (), lag(name) OVER (PARTITION BY k ORDER BY day) FROM 'sales.csv'", nil},
		{true, "SELECT kind, count(id) FROM 'sales.csv' FULL JOIN 'kinds.csv' USING (k) GROUP BY ROLLUP (kind)", nil},
		{true, "SELECT id, kind FROM 'sales.csv' JOIN 'kinds.csv' USING (k) WHERE kind < 'c' ORDER BY kind, id", nil},
		{true, "SELECT count(*), sum(e.price) FROM 'sales.csv' s, 'events.ndjson' e, 'kinds.csv' d " +
			"WHERE s.id = e.id AND s.k = d.k AND kind = 'a' AND s.price > (SELECT avg(price) FROM 'sales.csv')", nil},
		{true, "SELECT count(*), max(b.note) FROM 'sales.csv' a JOIN 'sales.csv' b ON a.id = b.id + 1 AND a.note < b.note",
			[]string{"--state-memory", "2MiB"}},
		{true, "SELECT tag, e.at, (1, tag) AS pair, count(*) FROM 'events.ndjson' e, unnest(tags) u(tag) GROUP BY ALL", nil},
		{true, "SELECT k FROM 'sales.csv' EXCEPT SELECT k FROM 'kinds.csv'", nil},
		{true, declared("sales.csv", ", twice AS price * 2") + "SELECT k, sum(twice) FROM t GROUP BY k", nil},

		// Files as people save them.
		{true, over("'excel.csv'"), nil},
		{true, over("'utf16.csv'"), nil},
		{true, over("'latin.csv'"), nil},
		{true, over("'sales.csv.gz'"), nil},
		{true, "SELECT year, k, count(name) FROM 'parts/*/*.csv' GROUP BY ALL", nil},

		// Input that is reported.
		{false, over("'ragged.csv'"), nil},
		{false, over("'ragged.csv'"), []string{"--strict"}},
		{false, over("'open_quote.csv'"), nil},
		{false, declared("cut.csv.gz", "") + over("t"), nil},
		{false, declared("text.csv", "") + "SELECT id, k FROM t WHERE id > 8990 ORDER BY id", nil},
		{false, declared("sales.csv", ", absent INT") + "SELECT count(absent) FROM t", nil},
		{false, over("'broken.ndjson'"), nil},
		{false, over("'unfinished.ndjson'"), nil},
		{false, "SELECT k FROM 'ragged.csv' ORDER BY k LIMIT 0", nil},

		// Expressions that fail.
		{false, "SELECT k, sum(CAST(if(id = 5, name, '1') AS INT)) FROM 'sales.csv' GROUP BY k", nil},
		{false, "SELECT count(*) FROM (SELECT id FROM 'sales.csv' s JOIN 'kinds.csv' d USING (k) " +
			"WHERE CAST(if(id > 8900, name, '1') AS INT) + length(kind) > 0 LIMIT 10)", []string{"--strict"}},
		{false, "SELECT max(id) FROM 'sales.csv' WHERE id = 2 AND k + 9223372036854775807 > 0", nil},

		// Rows that depend on time or chance.
		{false, "SELECT count(*) FROM 'sales.csv' WHERE random() < 2", nil},
		{false, declared("sales.csv", ", seen AS now()") + "SELECT count(seen) FROM t", nil},
	} {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			isQuery := nodes.CompareQueryWithView(t, dir, c.script, c.flags...)
			if isQuery != c.isQuery {
				t.Errorf("%s: ran as a query: %v", c.script, isQuery)
			}
		})
	}
}
