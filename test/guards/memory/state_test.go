// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// TestLargePanesSpill has one batch create 800 MB of panes, and kills the node in the middle of it.
func TestLargePanesSpill(t *testing.T) {
	if testing.Short() {
		t.Skip("writes hundreds of MB")
	}
	t.Parallel()
	const keys = 10_000
	s := newServer(t)
	s.Append("in", numbered(keys, `{"key":#,"v":5}`, "\n"))
	session := s.domain(t, "d")
	session.Script(`CREATE SCHEMA s (key I64, v F64); CREATE SCHEMA k (key I64); CREATE BRANCH b SCHEMA k TTL 2d;
		CREATE RELAY r SCHEMA s BRANCHED BY b; CREATE RELAY o SCHEMA s BRANCHED BY b;
		CREATE INGESTOR i FROM FILE 'in' FOLLOW DECODE JSON TO r;
		CREATE WINDOW PROCESSOR w FROM r WIDTH 1d DURATION STEP 1d DURATION ALIGNED ALLOWED LATENESS 1d
		  TO o SET key = branch.key, v = PERCENTILE_LINEAR_HISTOGRAM(input.v, 99, 10000, 0, 10000, '0s'); START`)
	describe := func() string { return session.Do("DESCRIBE WINDOW PROCESSOR w").Text }
	s.await(t, "a part of the rows is applied", func() bool { return regexp.MustCompile(` rows=\d{4}`).MatchString(describe()) })
	s.killAndRestart(t)
	session = s.Node.DialDomain("d")
	s.await(t, "all rows are applied", func() bool { return session.Ingestor("i").Position.Line == keys })
	nodes.Contains(t, describe(), fmt.Sprintf(" rows=%d ", keys))
	s.requireHealthy(t)
}

// TestLargeIntermediateValues has short rows make hundreds of MB of arguments or results.
func TestLargeIntermediateValues(t *testing.T) {
	t.Parallel()
	const rows = 1024
	s := newServer(t)
	s.Append("in", numbered(rows, `{"id":#,"t":"`+repeat("a", 100)+`"}`, "\n"))
	for name, operator := range map[string]string{
		"arguments": "WINDOW PROCESSOR w FROM r WIDTH 1d DURATION STEP 1d DURATION TO o SET id = " +
			numbered(6, "length(FIRST(repeat(input.t, 200#)))", " + "),
		"results": "WINDOW PROCESSOR w FROM r WIDTH 1 MESSAGES STEP 1 MESSAGES TO o SET id = COUNT(1), " +
			numbered(6, "t# = repeat(FIRST(input.t), 200#)", ", ") + " WHERE id = 0",
	} {
		t.Run(name, func(t *testing.T) {
			session := s.domain(t, name)
			session.Script(`CREATE SCHEMA s (id I64, t STRING); CREATE RELAY r SCHEMA s UNBRANCHED`,
				"CREATE SCHEMA z (id I64"+numbered(6, ", t# STRING OPTIONAL", "")+"); CREATE RELAY o SCHEMA z UNBRANCHED",
				"CREATE INGESTOR i FROM FILE 'in' FOLLOW DECODE JSON TO r; CREATE "+operator+"; START")
			s.await(t, "all rows are applied", func() bool { return session.Ingestor("i").Position.Line == rows })
			s.requireHealthy(t)
		})
	}
}

func TestWindowThatCannotFitStopsItsDomain(t *testing.T) {
	skipWithoutMemoryCap(t)
	t.Parallel()
	const relays = `CREATE SCHEMA s (at DATETIME, t STRING); CREATE SCHEMA z (v F64 OPTIONAL, t STRING OPTIONAL);
		CREATE RELAY r SCHEMA s UNBRANCHED; CREATE RELAY o SCHEMA z UNBRANCHED;
		CREATE INGESTOR i FROM FILE 'in' FOLLOW DECODE JSON TIMESTAMP AT at TO r`
	s := newServer(t)
	// When the first pane leaves the window, each of the other 3,000 gets a copy of the long maximum.
	var lines []string
	for i := range 4000 {
		text := "a"
		if i == 2999 {
			text = repeat("z", 1_000_000)
		}
		lines = append(lines, fmt.Sprintf(`{"at":%q,"t":%q}`, time.Unix(1.6e9+int64(i), 0).UTC().Format(time.RFC3339), text))
	}
	s.Append("in", lines...)

	session := s.domain(t, "histograms")
	session.Script(relays, "CREATE WINDOW PROCESSOR w FROM r WIDTH 1 MESSAGES STEP 1 MESSAGES TO o SET v = "+
		numbered(100, "PERCENTILE_LINEAR_HISTOGRAM(length(input.t), 50, 65536, 0, 1#, '0s')", " + "))
	nodes.Contains(t, session.Refused("START"), "fewer or smaller histograms")

	s.domain(t, "sliding").Script(relays, `CREATE WINDOW PROCESSOR w FROM r WIDTH 3000s DURATION STEP 1s DURATION
		ALIGNED ALLOWED LATENESS 1s TO o SET t = MAX(input.t); START`)
	s.await(t, "the domain is stopped", func() bool { return strings.Contains(s.Node.Log(), "use a longer STEP") })
	s.requireHealthy(t)
	s.killAndRestart(t)
	s.requireHealthy(t)
}
