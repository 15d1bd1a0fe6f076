// SPDX-License-Identifier: Apache-2.0

package eventtime

import (
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// backfill has a wrong month in its third row.
const backfill = "10:00 10:01 2020-09-02T10:00/b 10:02 11:10 12:10"

func TestWhichRowsAdvanceTheWatermark(t *testing.T) {
	t.Parallel()
	const spared, spoiled = "10:00,3 11:00,1 12:00,1", "10:00,2"
	for name, c := range map[string]struct{ clauses, want string }{
		"filter on the time":       {"FILTER WHERE input.at < '2020-04-01' TO events", spared},
		"one part of a filter":     {"FILTER WHERE v > 0 AND at < '2020-04-01' TO events", spared},
		"negated filter":           {"FILTER WHERE NOT (v < 0 OR date_part('month', at) = 9) TO events", spared},
		"failing filter":           {"FILTER WHERE 9 / (v - 3) != 0 TO events", spared},
		"route on the time":        {"TO events WHERE at < '2020-04-01'", spared},
		"route after a filter":     {"FILTER WHERE v != 1 TO events WHERE at < '2020-04-01'", "10:00,2 11:00,1 12:00,1"},
		"route on a derived field": {"TO events INHERIT ALL SET v = date_part('month', at) WHERE v = 3", spared},
		"failing route":            {"TO events INHERIT ALL SET v = 9 / (v - 3)", spared},
		"failing key":              {"TO events BRANCHED BY by_key SET k = (0 / (v - 3)) AS STRING", spared},
		"diverted by the time":     {"TO others WHERE at >= '2020-04-01' TO events WHERE at < '2020-04-01'", spared},

		"filter on another field":  {"FILTER WHERE k = 'a' TO events", spoiled},
		"other part of a filter":   {"FILTER WHERE k = 'a' AND at < '2021-01-01' TO events", spoiled},
		"route on another field":   {"TO events WHERE k = 'a'", spoiled},
		"route without any window": {"TO others WHERE at < '2020-04-01' TO events WHERE k = 'a'", spoiled},
		"kept by a second route": {
			"TO events WHERE at < '2020-04-01' TO events WHERE at >= '2020-04-01'", "10:00,2 2020-09-02T10:00,1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := nodes.NewWorkspace(t)
			w.Append("in.ndjson", events(backfill)...)
			log := w.Run(program(fromFile+"TIMESTAMP AT at "+c.clauses, hourly)).Must(t)
			if got := results(w, "since", "n"); got != c.want {
				t.Errorf("got %q, want %q\n%s", got, c.want, log)
			}
		})
	}
}

func TestExcludedRowIsNotStoredAsTheWatermark(t *testing.T) {
	t.Parallel()
	w, rows := nodes.NewWorkspace(t), events(backfill)
	p := program(fromFile+"TIMESTAMP AT at FILTER WHERE at < '2020-04-01' TO events", hourly)
	for part := range slices.Chunk(rows, 3) {
		w.Append("in.ndjson", part...)
		w.Run(p, "--data", "data").Must(t)
	}
	if got, want := results(w, "since", "n"), "10:00,3 11:00,1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLateWarningNamesTheCause(t *testing.T) {
	t.Parallel()
	const delay, watermark = "183d23h57m0s behind", "the watermark 2020-09-02T09:59:00Z"
	t.Run("file", func(t *testing.T) {
		t.Parallel()
		w := nodes.NewWorkspace(t)
		w.Append("in.ndjson", slices.Insert(events(backfill), 1, "")...)
		log := w.Run(program(plainTime, hourly)).Must(t)
		nodes.Contains(t, log, delay, watermark, "2020-09-02T10:00:00Z at ingestor reader, in.ndjson, line 4;")
	})
	t.Run("long ago", func(t *testing.T) {
		t.Parallel()
		w := nodes.NewWorkspace(t)
		w.Append("a.log", events("10:00 2020-09-02T10:00")...)
		w.Append("a.log", slices.Repeat(events("2020-09-02T10:00"), 30_000)...)
		w.Append("a.log", events("10:02")...)
		log := w.Run(program(strings.Replace(plainTime, "in.ndjson", "*.log", 1), hourly)).Must(t)
		nodes.Contains(t, log, delay, watermark, "ingestor reader, a.log, line 2;")
	})
	t.Run("sensitive", func(t *testing.T) {
		t.Parallel()
		w := nodes.NewWorkspace(t)
		w.Append("in.ndjson", events(backfill+" 2099-01-01T00:00")...)
		p := strings.Replace(program(plainTime, hourly), "at DATETIME", "at DATETIME SENSITIVE", 1)
		p = strings.Replace(p, "CREATE EMITTER archive FROM others TO FILE 'others.ndjson' ENCODE JSON;", "", 1)
		log := w.Run(p).Must(t)
		nodes.Contains(t, log, "in.ndjson, line 3;", "ahead of the clock", "watermarks reveal it")
		if strings.Contains(log, "2020-09") || strings.Contains(log, "2099-") || strings.Contains(log, delay) {
			t.Errorf("the log has a sensitive time:\n%s", log)
		}
	})
}

func TestRowInsideOpenSession(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	// 10:05 and 10:35 lie in the open session. 09:50 precedes it, and 10:20 comes after it has closed.
	w.Append("in.ndjson", events("10:00 10:10 10:05 09:50 10:39/b 10:35 11:04 12:00 10:20")...)
	log := w.Run(program(plainTime, "SESSION GAP 30m ALLOWED LATENESS 1m")).Must(t)
	if got, want := results(w, "since", "n"), "10:00,5 10:39,1 12:00,1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	nodes.Contains(t, log, "lies in no open session", "late=2")
}

// The ingestor, the window and the materialized relay each run on a node of their own.
func TestAcrossNodes(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	c := nodes.StartCluster(t, 3, nodes.Options{Root: w.Dir})
	w.Node = c.Nodes[0]
	w.Write("in.ndjson", "")
	ingestor := "FROM FILE 'in.ndjson' FOLLOW DECODE JSON TIMESTAMP AT at FILTER WHERE date_part('month', at) != 9 TO events"
	p := program(ingestor, hourly)
	w.Apply(strings.Replace(p, "by_key;", "by_key WITH MATERIALIZED STATE LAST BY TIMESTAMP;", 1))
	s := w.Node.DialDomain("d")
	s.Script("RELOCATE INGESTOR reader ONTO NODE n1 IGNORE PREFERENCES",
		"RELOCATE WINDOW PROCESSOR totals ONTO NODE n2 IGNORE PREFERENCES",
		"RELOCATE RELAY events ONTO NODE n3 IGNORE PREFERENCES")

	w.Append("in.ndjson", events(backfill+" 2099-01-01T00:00 2020-05-02T10:00 12:20")...)
	w.AwaitRows("out.ndjson", 3)
	if got, want := results(w, "since", "n"), "10:00,3 11:00,1 12:00,1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	nodes.Eventually(t, "the window's node names the cause", func() bool {
		return strings.Contains(c.Nodes[1].Log(), "ingestor reader, in.ndjson, line 8")
	})
	nodes.Contains(t, c.Nodes[1].Log(), "behind the watermark 2020-05-02T09:59:00Z")
	nodes.Contains(t, c.Nodes[0].Log(), "ahead of the clock", "line 7")
	nodes.Contains(t, w.Nervix("-c", "USE d; DESCRIBE INGESTOR reader").Must(t), "future times: 1")
	entries := w.Nervix("-c", "USE d; SHOW RELAY events MATERIALIZED STATE").Must(t)
	if !strings.Contains(entries, "2020-05-02") || strings.Contains(entries, "2099-") {
		t.Errorf("the entry is not the latest plausible row:\n%s", entries)
	}
}
