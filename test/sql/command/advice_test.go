// SPDX-License-Identifier: Apache-2.0

package command

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/require"
)

// TestAdviceWorks executes the expressions that the notes about text columns give.
func TestAdviceWorks(t *testing.T) {
	t.Parallel()
	const sum, days = "SUM(%s)", "strftime(MIN(%s), '%%F') || strftime(MAX(%[1]s), ' %%F %%H ') || COUNT(%[1]s)"
	columns := []struct{ values, query, want string }{
		{"1,234.50|7.25|12,000.00", sum, "13241.75"},
		{"1.234,50|7,25|12.000", sum, "13241.75"},
		{"1\u00a0234,5 €|1\u202f000 €|−2 000 €", sum, "234.5"},
		{"1'234.5|CHF 1’000|n/a", sum, "2234.5"},
		{"$1,000|($2.50)|-$1", sum, "996.5"},
		{"1,00,000.5| 2.5- |3%", sum, "100001"},
		{"１，２３４．５|1|２", sum, "1237.5"},
		{"1.5|NaN|2", sum, "3.5"},
		{"1,000.5|unknown|2", sum, "1002.5"},
		{"1/30/26|9/5/26|12/30/26", days, "2026-01-30 2026-12-30 00 3"},
		{"30.01.99|5.9.26|-", days, "1999-01-30 2026-09-05 00 2"},
		{"2026-01-30|31.01.2026|30/12/2026", days, "2026-01-30 2026-12-30 00 3"},
		{"30-Jan-26|May 5, 2026|1 December 2026", days, "2026-01-30 2026-12-01 00 3"},
		{"1/30/26 9:05|2026年2月1日|12/30/26 1:05:09 PM", days, "2026-01-30 2026-12-30 13 3"},
	}
	dir := t.TempDir()
	run := func(query string) (stdout, stderr string) {
		var notes strings.Builder
		command := exec.CommandContext(t.Context(), nodes.Built().Daemon, "sql", "--csv", "--strict", query)
		command.Dir, command.Stderr = dir, &notes
		out, err := command.Output()
		if err != nil {
			t.Fatalf("%s: %v\n%s", query, err, &notes)
		}
		return string(out), notes.String()
	}

	csv, json := []string{"id", "1", "2", "3"}, []string{`{"id":1`, `{"id":2`, `{"id":3`}
	for i, c := range columns {
		csv[0] += fmt.Sprintf(",Column %d", i)
		for row, value := range strings.Split(c.values, "|") {
			csv[row+1] += `,"` + value + `"`
			json[row] += fmt.Sprintf(`,"Column %d":"%s"`, i, value)
		}
	}
	for name, content := range map[string]string{"t.csv": strings.Join(csv, "\n"), "t.json": strings.Join(json, "}\n") + "}"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content+"\n"), 0o600))
		_, notes := run("DESCRIBE '" + name + "'")
		var items, want []string
		for i, c := range columns {
			advice := regexp.MustCompile(fmt.Sprintf(`"Column %d" is a VARCHAR.*; use (.*)`, i)).FindStringSubmatch(notes)
			if advice == nil {
				t.Fatalf("no advice for %s in\n%s", c.values, notes)
			}
			items = append(items, fmt.Sprintf(c.query, advice[1])+fmt.Sprintf(" AS c%d", i))
			want = append(want, c.want)
		}
		got, _ := run("SELECT " + strings.Join(items, ", ") + " FROM '" + name + "'")
		if !strings.HasSuffix(got, "\n"+strings.Join(want, ",")+"\n") {
			t.Errorf("got %swant %q\n%s", got, want, notes)
		}
	}
}
