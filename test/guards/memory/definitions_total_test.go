// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// Each junction is a short statement that compiles to a step for each field of its schema.
func TestDefinitionsOfAllDomainsAreLimited(t *testing.T) {
	skipWithoutMemoryCap(t)
	t.Parallel()
	s := newServer(t)
	// 120 junctions over 2,000 fields are estimated at more than half of the limit.
	widen := "ALTER SCHEMA s " + numbered(2000, "ADD FIELD f# I64", ", ")
	for _, name := range []string{"first", "second"} {
		s.domain(t, name).Script("BEGIN; CREATE SCHEMA s (id I64); CREATE RELAY a SCHEMA s UNBRANCHED; " +
			"CREATE RELAY b SCHEMA s UNBRANCHED;" + numbered(120, "CREATE JUNCTION j# FROM a TO b;", "\n") + "COMMIT")
	}
	s.Nervix("--domain", "first", "-c", widen).Must(t)
	requireRejected := func() {
		t.Helper()
		for _, text := range []string{widen, "BEGIN; " + widen + "; COMMIT"} {
			nodes.Contains(t, s.Nervix("--domain", "second", "-c", text).Stderr, "control.state_full", "MiB are left")
		}
	}
	requireRejected()
	s.killAndRestart(t)
	requireRejected()
	s.requireHealthy(t)

	s.Nervix("-c", "DROP DOMAIN first").Must(t)
	s.Nervix("--domain", "second", "-c", widen).Must(t)
}
