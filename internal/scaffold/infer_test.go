// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// infer returns the columns, notes and statements for a CSV file.
func infer(t *testing.T, content string, sampleBytes int) string {
	root := t.TempDir()
	if err := os.WriteFile(filepath.Join(root, "a.csv"), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	table, err := Infer(root, "a.csv", []string{"a.csv"}, sampleBytes, CSVOptions{})
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintln(table.Columns(), table.Notes, table.TextNotes(nil),
		table.HeaderNote(func(string) bool { return false }), table.Statements("a", "h", nil))
}

func TestInferSavedSheets(t *testing.T) {
	// Each case is a file and parts of the result. Those after "!" must be absent.
	for _, c := range [][]string{
		{"k,n\na,1\nb,2\nc,3\n", "[{k VARCHAR} {n BIGINT}] [] []  CREATE"},
		{"k,n\na,1,\nb,2,,\n", "[{k VARCHAR} {n BIGINT}]", "TRAILING"},
		{"Title\nk,n,\na,1\nb,2\n", "[{k VARCHAR} {n BIGINT}]", "SKIP ROWS 1 TRAILING"},
		{"k,n\na,1\nb,2,\nc,3\n", "TRAILING"},
		{"k\na,\nb,\n", "[{k VARCHAR}]", "TRAILING"},
		{"id,name,note\n1,a,\n2,Doe, Jo,\n3,c,x\n", "!TRAILING"},
		{"name,n,m\na,1,2\nDoe, Jo,3,\nc,4,5\n", "{n BIGINT}", "!TRAILING"},
		{"k, n\n \"a, b\" , 1\n \"c,\nd\", 2\n", "[{k VARCHAR} {n BIGINT}]", "TRIM"},
		{"k,n\n \"a\" b,1\n", "!TRIM"},
		{"k,2026-01-01,2026-02-01\na,1,2\n", "{2026-01-01 BIGINT}"},
		{"k;31.01.26;02.2026\na;;x\nb;x;x\n", "{31.01.26 VARCHAR}"},
		{"Title\n,1/2026,08:00\na,1,2\n", "{1/2026 BIGINT}"},
		{"day,1,2\n2026-01-01,5,6\n", "{day DATE}"},
		{"size,10,20\na,1,2\n", "column_1", "--header"},
		{"a,2026-01-01,NA\nb,2026-01-02,2\n", "column_1"},
		{"Ann,1999\nBob,2005\n", "column_1"},
		{"A12,5,6\n100,6,7\n200,1,1\n", "column_1", "--header"},
		{"Ann,2026-01-31\nBob,never\n", "column_1", "--header"},
		{"none,2026-01-01,5\n17,2026-01-02,6\n", "column_1", "--header"},
		{"none,5,6\n1,2,3\n", "{none BIGINT}", "--no-header"},
		{"x,open,none,5\ny,1,2,6\n", "--no-header"},
		{"k,2026-01-31\na,1\n", "{2026-01-31 BIGINT}", "!--no-header"},
		{"Region,2026\nEast,1950\nWest,2010\n", "{Region VARCHAR}", "!--no-header"},
		{"name,2026-01-31\nBob,absent\n", "{2026-01-31 VARCHAR}"},
		{"Ann,Mexico City\nBob,Oslo\n", "--no-header"},
		{"Ann,Rome\nBob,Oslo\n", "{Ann VARCHAR}", "--no-header"},
		{"Name,City\nBob,Oslo\n", "!--no-header"},
		{"k,n\na,1\n,\n", "IGNORE EMPTY ROWS"},
		{"k,n\na,1\nEast Total,1\nb,2\nGrand Total,3\n", "'East Total' AND", "'Grand Total'"},
		{"id,n\n1,1.5\n2,2.25\n,3.75\n", "WHERE id IS NOT NULL"},
		{"k,n\na,10\nb,25\nc,7\nAll,42\n", "FROM 'All'"},
		{"k,n\na,1\nb,2\nc,3\nd,6\n", "!totals"},
		{"k,n\na,10\nb,25\nc,7\nAll,43\n", "!totals"},
		{"k,n\na,1\nb,2\nTotal sales,3\n", "FROM 'Total sales'"},
		{"d,k,n\n2026-01-01,a,1\n2026-01-02,b,2\n2026-01-31,Total,3\n", "trim(k) IS DISTINCT FROM 'Total'"},
		{"k,n\na,10\nb,25\nc,7\nAll,42\nAverage,14\nPrinted today,\n", "FROM 'All' AND", "FROM 'Average'"},
		{"k,n\n" + strings.Repeat("a,2\n", 20) + ",40\nPage one,\n", "WHERE k <> ''"},
		{"k,n\na,10\nb,25\nc,7\nd,42\ne,5\n", "!totals"},
		{"k,n\na,1\nb,2\nTotal Recall,4\nAverage,2\n", "!totals"},
		{"k,n\nTotal Recall,1\n", "!totals"},
		{"d,n\n1/2/26,\"1,234\"\n", "'%d/%m/%y') or strptime(d, '%m/%d/%y')", "thousands or decimals"},
		{"k;n\na;1,234.5\nb;1,5\n", "disagree", "!CAST"},
		{"k,n\na,$10\nb,€20\n", "several units or currencies"},
		{"k,n\na,$10\nb,20\nc,$5\n", "!several units"},
		{"d\n26-01-15\n25-12-31\n", "years could come first or last"},
		{"k,n\né,1\nö,2\n\xfc,3\n", "convert them to one encoding"},
		{"zip\n01234\n99999\n", "leading zeros", "!become null"},
		{"k;n\na;R$ 1.234,50\nb;R$ 2,00\n", "!--no-header"},
		{"k;n\na;\\1,200.5\nb;\\300\n", `replace(n, '\', '')`},
		{"a,2026-01-01\nb,\nc,n/a\n", "column_1", "!SKIP ROWS"},
		{"Sale date\n46052\n", `DATE '1899-12-30' + "Sale date"`},
		{"k,n\n" + strings.Repeat("a,1\n", 200) + "b,\"1,5\"\n", "replace(n, ',', '.')"},
		{"id,ip,phone,zip\n1,10.0.0.1,+49 123,01234\n", "!compares as text"},
	} {
		got := infer(t, c[0], 0)
		for _, want := range c[1:] {
			if part, absent := strings.CutPrefix(want, "!"); strings.Contains(got, part) == absent {
				t.Errorf("%q: want %q in\n%s", c[0], want, got)
			}
		}
	}
}

func TestInferFindsUnlabeledTotalsOfLongTables(t *testing.T) {
	table := "k,n\n" + strings.Repeat("a,2\n", 2*maxSummedRows)
	for _, sampleBytes := range []int{0, 1000} {
		for last, want := range map[string]bool{",40000\n": true, ",2\n": false, "b,50000\n": false} {
			got := infer(t, table+last, sampleBytes)
			if strings.Contains(got, "WHERE k <> ''") != want {
				t.Errorf("sample of %d bytes, last row %q: %s", sampleBytes, last, got)
			}
		}
	}
}

func TestInferExaminesTheEnd(t *testing.T) {
	got := infer(t, "k,n\n"+strings.Repeat("a,1\n", 99)+",\nTotal,99\n", 20)
	if !strings.Contains(got, "IGNORE EMPTY ROWS") || !strings.Contains(got, "'Total'") {
		t.Error(got)
	}
}
