// SPDX-License-Identifier: Apache-2.0

package examples

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// The rows of the tour wait in a reingestor that would flush in an hour: a kill loses none of them, and STOP delivers them.
func TestReingestorHoldsAcknowledgementsAndDrains(t *testing.T) {
	o := nodes.Options{Data: filepath.Join(t.TempDir(), "data"), Root: t.TempDir()}
	nodes.WriteFile(t, o.Root+"/orders.ndjson", nodes.ReadFile(t, examples+"tour/orders.ndjson"))
	_, program, _ := strings.Cut(string(nodes.ReadFile(t, examples+"tour/reingestor.nspl")), "USE regrouping;")
	n := nodes.Start(t, o)
	s := n.Dial()
	s.CreateDomain("d")
	for _, statement := range nodes.Statements(strings.ReplaceAll(program, "EACH 10ms", "EACH 1h")) {
		s.Do(statement)
	}
	awaitRows := func() {
		metric := regexp.MustCompile(`(?m)^nervix_messages_total\{.*kind="REINGESTOR".*\} 5$`)
		nodes.Eventually(t, "five rows in the reingestor", func() bool { return metric.MatchString(n.Get("/metrics")) })
		if seen := s.Ingestor("reader"); seen.Position.Line != 0 {
			t.Fatalf("rows that wait are acknowledged: %s", seen.Text)
		}
	}
	awaitRows()
	n = n.Restart()
	s = n.DialDomain("d")
	awaitRows()
	s.Do("STOP")
	if out, seen := string(nodes.ReadFile(t, o.Root+"/out/sized.ndjson")), s.Ingestor("reader"); strings.Count(out, "\n") != 5 || seen.Position.Line != 7 {
		t.Errorf("after STOP:\n%s%s", out, seen.Text)
	}
	for statement, want := range map[string]string{
		"DESCRIBE REINGESTOR regroup":    `branch: by_country(?s:.*)output 0: into=sized construction=present branch=by_size flush=1h(?s:.*)outgoing_edges:\n.*total=5 `,
		"SHOW CREATE REINGESTOR regroup": "^CREATE ATTACHED REINGESTOR regroup\n  FROM purchases\n",
		"LIST REINGESTORS":               "regroup",
	} {
		if got := s.Do(statement).Text; !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s:\n%s", statement, got)
		}
	}
	s.Do("DROP REINGESTOR regroup")
}
