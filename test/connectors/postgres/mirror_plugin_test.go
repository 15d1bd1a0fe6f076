// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// installJournal returns a directory with the connector "tables" of the tests of package reader.
func installJournal(t *testing.T) (dir string) {
	dir = t.TempDir()
	program := filepath.Join(dir, "tables")
	out, err := exec.Command("go", "build", "-C", "../reader/testdata/journal", "-o", program, ".").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	nodes.WriteFile(t, program+".json", nodes.Must(exec.Command(program, "--descriptor").Output()))
	return dir
}

func TestMirrorFromPluginCopiesTimesInAnySpelling(t *testing.T) {
	t.Parallel()
	typeNames := []string{"TIMESTAMP", "TIMESTAMPTZ", "TIMESTAMP WITH TIME ZONE", "timestamp", "TIMESTAMP(6)"}
	times := []struct{ sent, copied string }{
		{"0001-01-01T00:00:00Z", "0001-01-01 00:00:00"},
		{"9999-01-01T00:00:00Z", "9999-01-01 00:00:00"},
		{"9999-12-31 20:00:00 -03:00", "9999-12-31 23:00:00"},
		{"2024-05-05 01:02:03+02", "2024-05-04 23:02:03"},
		{"2024-05-05t01:02:03z", "2024-05-05 01:02:03"},
		{"2021-05-05 10:00", "2021-05-05 10:00:00"},
	}

	// The table has a column for each spelling of the type, and a row for each spelling of a time.
	file := filepath.Join(t.TempDir(), "journal")
	columns := []descriptor.SourceColumn{{Name: "id", Type: "int8"}}
	var selected, want []string
	for i, name := range typeNames {
		columns = append(columns, descriptor.SourceColumn{Name: fmt.Sprint("t", i), Type: name})
		selected = append(selected, fmt.Sprintf("left(t%d::text, 19)", i))
	}
	nodes.WriteFile(t, file+".columns", nodes.Must(json.Marshal(columns)))
	var journal []byte
	for id, time := range times {
		row := map[string]any{"id": id}
		for _, column := range columns[1:] {
			row[column.Name] = time.sent
		}
		journal = fmt.Appendf(journal, "a %s\n", nodes.Must(json.Marshal(row)))
		want = append(want, time.copied+strings.Repeat("|"+time.copied, len(typeNames)-1))
	}
	nodes.WriteFile(t, file, journal)

	target := targetDatabase(t)
	node := nodes.Start(t, nodes.Options{Flags: []string{"--connectors", installJournal(t)}})
	c := pgclient.CreateDatabase(t, node, "shop")
	c.Run("CREATE CLIENT c TYPE PLUGIN 'tables'")
	c.Run("CREATE CLIENT d TYPE POSTGRES CONFIG {" + addr(target.url) + "}")
	c.Run("CREATE MIRROR m FROM PLUGIN c OPTIONS {'file' = '" + file + "'} TO POSTGRES d")
	query := "SET TimeZone = UTC; SELECT " + strings.Join(selected, ", ") + " FROM a ORDER BY id"
	nodes.Eventually(t, "the copy has all times", func() bool {
		done := nodes.RunCommand(t, ".", target.psql("-c", query))
		return strings.TrimSpace(done.Stdout) == strings.Join(want, "\n")
	})
	nodes.Contains(t, c.Run("VERIFY MIRROR m"), fmt.Sprintf("a|%d|0|0|0|", len(times)))
}
