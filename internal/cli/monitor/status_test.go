// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"bytes"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/test/kit/texts"
)

// The reason why a connector is not running is printed below the table. JSON omits an empty reason.
func TestStatusShowsWhyAConnectorDoesNotRun(t *testing.T) {
	r := reportOf(client.Status{Node: "n1", Connectors: []client.Connector{
		{Kind: "file", PID: 3, State: "running"}, {Kind: "kafka", State: "failed", Reason: "exit status 2"},
	}})
	var table, line bytes.Buffer
	if err := statusTable(&table, r); err != nil || !strings.HasSuffix(table.String(), "\n\nconnector kafka is failed: exit status 2\n") || strings.Contains(table.String(), "connector file") {
		t.Errorf("%v\n%s", err, table.String())
	}
	want := `"connectors":[{"kind":"file","pid":3,"state":"running","restarts":0},{"kind":"kafka","pid":0,"state":"failed","restarts":0,"reason":"exit status 2"}]}` + "\n"
	if err := cli.WriteJSONLine(&line, r); err != nil || !strings.HasSuffix(line.String(), want) {
		t.Errorf("%v\n%s", err, line.String())
	}
}

func TestNoTextBendsTheStatusTable(t *testing.T) {
	table := func(s string) string {
		var b strings.Builder
		_ = statusTable(&b, statusReport{Connectors: []connectorReport{{Kind: s, State: s, Reason: s + "!"}}})
		return b.String()
	}
	rapid.Check(t, func(t *rapid.T) {
		if got := table(texts.Awkward().Draw(t, "text")); !texts.Inert(got) || strings.Count(got, "\n") != strings.Count(table("x"), "\n") {
			t.Fatalf("%q", got)
		}
	})
}
