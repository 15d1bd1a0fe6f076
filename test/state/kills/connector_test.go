// SPDX-License-Identifier: Apache-2.0

package kills

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// TestConnectorDiesBelowALivingHost kills the connector a few times; the host counts its restarts, says why, and rejects nothing.
func TestConnectorDiesBelowALivingHost(t *testing.T) {
	// req: P-007 half: crashes only
	// req: P-010
	t.Parallel()
	const kills, lines = 3, 60_000
	o := folders(t, lines)
	n := nodes.Start(t, o)
	s := n.Dial()
	s.Do(pipeline(o.Root))
	for k := range kills {
		at := int64((k + 1) * lines / (kills + 2))
		nodes.Eventually(t, "the position passes the place of the kill", func() bool { return s.Ingestor("feed").Position.Line >= at })
		listed := fileConnectors(t, s)
		if len(listed) != 1 || listed[0].State != "running" {
			t.Fatalf("status before kill %d: %+v", k, listed)
		}
		pid := int(listed[0].PID)
		if live := nodes.ConnectorsOf(n.PID()); !slices.Equal(live, []int{pid}) {
			t.Fatalf("status names connector %d, the host has %v", pid, live)
		}
		_ = syscall.Kill(pid, syscall.SIGKILL)
		nodes.Eventually(t, "another connector is ready", func() bool {
			c := fileConnectors(t, s)[0]
			return c.State == "running" && c.Restarts == uint64(k+1)
		})
	}
	if i := s.Finish("feed"); i.Rejected != 0 {
		t.Errorf("after the end: rejected %d", i.Rejected)
	}
	nodes.Eventually(t, "the source is open and finished, without an error", func() bool { // the last kill may have come after the end
		i := s.Ingestor("feed")
		return i.Status == "finished" && i.Transient == ""
	})
	metrics := n.Get("/metrics")
	if want := fmt.Sprintf(`nervix_connector_restarts_total{kind="file",node="n1"} %d`, kills); !strings.Contains(metrics, want) {
		t.Errorf("the metrics have no %s:\n%s", want, grep(metrics, "restarts"))
	}
	for _, line := range strings.Split(grep(metrics, "nervix_rejected_total{"), "\n") {
		if line != "" && !strings.HasSuffix(line, " 0") {
			t.Errorf("something was rejected: %s", line)
		}
	}
	if log := n.Log(); !strings.Contains(log, "killed") {
		t.Errorf("the log does not say how the connector ended:\n%s", log)
	}
	n.Stop()
	out := read(t, nodes.ReadFile(t, o.Root+"/out.ndjson"))
	repeated := out.complete(t, lines)
	if repeated > 2*kills*window {
		t.Errorf("%d lines were repeated", repeated)
	}
	t.Logf("%d lines, %d repeated by %d kills", lines, repeated, kills)
}

// grep gives the lines that hold a word.
func grep(text, word string) string {
	var out []string
	for _, line := range strings.Split(text, "\n") {
		if strings.Contains(line, word) {
			out = append(out, line)
		}
	}
	return strings.Join(out, "\n")
}

func TestDomainsShareAConnectorProcessOnlyBeyondTheLimit(t *testing.T) {
	// req: P-006 half: one process for each domain, not for each instance
	t.Parallel()
	for limit, want := range map[string][]string{"2": {"a", "b"}, "1": {"", "a"}, "0": {""}} {
		root := t.TempDir()
		nodes.WriteFile(t, root+"/in.ndjson", []byte(`{"id":1}`+"\n"))
		n := nodes.Start(t, nodes.Options{Root: root, Flags: []string{"--connector-processes", limit}})
		s := n.Dial()
		for _, domain := range []string{"a", "b"} {
			s.Do("CREATE DOMAIN "+domain+";", "USE "+domain+";", "CREATE SCHEMA item (id I64);",
				"CREATE RELAY r SCHEMA item UNBRANCHED;",
				"CREATE INGESTOR feed FROM FILE 'in.ndjson' FOLLOW DECODE JSON TO r;", "START;")
		}
		listed := fileConnectors(t, s)
		var domains []string
		for _, c := range listed {
			domains = append(domains, c.Domain)
			nodes.Contains(t, n.Get("/metrics"), `nervix_connector_memory_bytes{domain="`+c.Domain+`",kind="file",node="n1"}`)
		}
		if !slices.Equal(domains, want) || len(nodes.ConnectorsOf(n.PID())) != len(want) {
			t.Errorf("with a limit of %s: %+v", limit, listed)
		}
		n.Stop()
	}
}

// fileConnectors returns what the node's status lists for the kind file.
func fileConnectors(t *testing.T, s *nodes.Session) []client.Connector {
	t.Helper()
	status, err := s.Status(t.Context())
	nodes.NoError(t, err)
	return slices.DeleteFunc(status.Connectors, func(c client.Connector) bool { return c.Kind != "file" })
}
