// SPDX-License-Identifier: Apache-2.0

package released

import (
	"bytes"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

// wantAnswers compares with what 10f396b answered, but for the count of starts.
func wantAnswers(t *testing.T, s *nodes.Session) {
	t.Helper()
	got := ""
	for _, q := range [][2]string{
		{"weather", "SHOW CREATE INGESTOR daily"}, {"weather", "SHOW CREATE WASM PROCESSOR trend"},
		{"plant", "SHOW CREATE SCHEMA reading"}, {"weather", "DESCRIBE RESOURCE guests"},
	} {
		s.Use(q[0])
		got += strings.TrimSuffix(s.Do(q[1]).Text, "\n")
		if strings.HasPrefix(q[1], "SHOW CREATE") {
			got += ";" // as the nervix command prints a definition
		}
		got += "\n"
	}
	got = regexp.MustCompile(`incarnation=\d+`).ReplaceAllString(got, "incarnation=1")
	if want := string(nodes.ReadFile(t, "testdata/10f396b.expected.txt")); got != want {
		t.Errorf("the answers are\n%s\nwant\n%s", got, want)
	}
}

// TestTheFolderOf10f396b has a snapshot and a log of format 2. The second start replays entries of both formats.
func TestTheFolderOf10f396b(t *testing.T) {
	o := unpack(t, "testdata/10f396b.tar.zst")
	source, wet := filepath.Join(o.Root, "examples/weather/data/daily.ndjson"), filepath.Join(o.Root, "demo-out/wet_days.ndjson")
	const day = `{"location":"Later","date":"2013-02-03T00:00:00Z","precipitation":2.0,"temp_max":6.1,"temp_min":2.8,"wind":2.0,"weather":"rain"}`
	nodes.WriteFile(t, source, append(nodes.ReadFile(t, source), day+"\n"...))
	before := nodes.ReadFile(t, wet)
	// Unpacking gave the source another inode. The appended line comes out once, and none of the 400 before it comes again.
	wantOneMore := func(s *nodes.Session) {
		t.Helper()
		nodes.Eventually(t, "the position is durable", func() bool { return s.Ingestor("daily").Position.Line > 400 })
		line := s.Finish("daily").Position.Line
		added, kept := bytes.CutPrefix(nodes.ReadFile(t, wet), before)
		if line != 401 || !kept || bytes.Count(added, []byte("\n")) != 1 || !bytes.Contains(added, []byte("Later")) {
			t.Errorf("the source is at line %d, and the output grew by %.300s", line, added)
		}
	}
	n := nodes.Start(t, o)
	s := n.Dial()
	wantAnswers(t, s)
	wantOneMore(s)
	if revision := s.Revision(); revision <= 11_033 {
		t.Errorf("the log ends at %d", revision)
	}
	s.Do("CREATE UNPACED DOMAIN later")
	health := regexp.MustCompile(`\n  health=.*`)
	domains := health.ReplaceAllString(s.Do("LIST DOMAINS").Text, "")
	if !regexp.MustCompile(`(?i)plant.*running`).MatchString(domains) {
		t.Errorf("the paced domain does not run:\n%s", domains)
	}
	n.Stop()
	const empty = "guests begin EMPTY"
	if !strings.Contains(n.Log(), empty) {
		t.Errorf("the log does not say that %s", empty)
	}

	n = nodes.Start(t, o)
	s = n.Dial()
	wantAnswers(t, s)
	wantOneMore(s)
	if again := health.ReplaceAllString(s.Do("LIST DOMAINS").Text, ""); again != domains {
		t.Errorf("after a restart the domains are\n%s\nwant\n%s", again, domains)
	}
	n.Stop()
	if strings.Contains(n.Log(), empty) {
		t.Errorf("%s a second time", empty)
	}
}

// TestAFolderThat10f396bLeftAhead was started once with a clock in the year 2196 and once with the right one. That version then refused
// every client for its authority, and would have refused every command as expired.
func TestAFolderThat10f396bLeftAhead(t *testing.T) {
	o := unpack(t, "testdata/10f396b-ahead.tar.zst")
	for _, text := range []string{"CREATE UNPACED DOMAIN d", "DROP DOMAIN d"} {
		n := nodes.Start(t, o)
		n.Dial().Do(text)
		n.Stop()
	}
}
