// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

func TestDefaultSourceModeFollowsTheConnector(t *testing.T) {
	for want, modes := range map[string][]descriptor.Mode{
		"MODE ACK PARALLEL MAX 10000": {descriptor.AckSequential, descriptor.AckParallel},
		"MODE ACK SEQUENTIAL":         {descriptor.NoAckParallel, descriptor.AckSequential},
		"has no MODE ACK":             {descriptor.NoAckParallel},
	} {
		changes := nspltest.Parse[ast.Statement](t, `CREATE CLIENT c TYPE PLUGIN 'queue'; CREATE INGESTOR i FROM PLUGIN c DECODE JSON TO r;
			CREATE SCHEMA s (n I64); CREATE RELAY r SCHEMA s UNBRANCHED`)
		changes[0].(*ast.CreateClient).Descriptor = &descriptor.Descriptor{Kind: "queue", Source: &descriptor.Source{Modes: modes}}
		written := print.Statement(changes[1])
		c, faults := model.Check("farm", nil, changes)
		if got := faults.Error() + showCandidate(c); !strings.Contains(got, want) {
			t.Errorf("modes %v: want %q in\n%s", modes, want, got)
		}
		if after := print.Statement(changes[1]); after != written {
			t.Errorf("the submitted statement was modified:\n%s", after)
		}
	}
}

func TestDefaultsOfPartitionedOutput(t *testing.T) {
	const (
		head = `CREATE SCHEMA s (day I64, n I64); CREATE RELAY a SCHEMA s UNBRANCHED; CREATE RELAY b SCHEMA s UNBRANCHED;
			CREATE JUNCTION j FROM a TO b;`
		partitioned = "EMITTER e FROM b TO FILE 'out' PARTITION BY (day) ENCODE PARQUET"
	)
	for _, c := range []struct {
		source, emitter string
		window          uint64
		impliedCommit   bool
		commit          time.Duration
	}{
		{"FILE 'in'", partitioned, 1_000_000, true, 10 * time.Second},
		{"FILE 'in' MODE ACK PARALLEL MAX 10000", partitioned, 10_000, true, 10 * time.Second},
		{"FILE 'in'", strings.Replace(partitioned, "ENCODE", "COMMIT EACH 1s ENCODE", 1), 1_000_000, false, time.Second},
		{"FILE 'in'", "EMITTER e FROM b TO FILE 'out' ENCODE PARQUET", 1_000_000, false, 0},
	} {
		text := head + "CREATE INGESTOR i FROM " + c.source + " DECODE JSON TO a; CREATE " + c.emitter
		got, faults := model.Check("farm", nil, nspltest.Parse[ast.Statement](t, text))
		if len(faults) > 0 || len(got.Warnings) > 0 {
			t.Fatal(text, faults, got.Warnings)
		}
		window, emitter := model.Plans[model.Ingestor](got.Graph)[0].Mode.Max, model.Plans[model.Emitter](got.Graph)[0]
		commit := emitter.Sink.Commit
		if window != c.window || commit.Implied != c.impliedCommit || commit.Each != c.commit {
			t.Errorf("%+v: MAX %d, %+v", c, window, commit)
		}
	}
}

func TestFormerDefaultWindow(t *testing.T) {
	const stored = `CREATE SCHEMA s (n I64); CREATE RELAY a SCHEMA s UNBRANCHED;
		CREATE INGESTOR i FROM FILE 'in' MODE ACK PARALLEL MAX 10000 DECODE JSON TO a`
	for clauses, changes := range map[string]bool{
		"DECODE JSON TO a":                        false,
		"DECODE JSON TO a WHERE n > 0":            true,
		"MODE ACK PARALLEL AUTO DECODE JSON TO a": true,
	} {
		c := newDomain(t, stored).change("DROP INGESTOR i; CREATE INGESTOR i FROM FILE 'in' " + clauses)
		shown := showCandidate(c)
		if len(c.Puts) > 0 != changes || strings.Contains(shown, "PARALLEL AUTO") != changes || len(c.StateLosses()) > 0 {
			t.Errorf("%s:\n%s", clauses, shown)
		}
	}
}

func TestUnreadFields(t *testing.T) {
	const text = `CREATE SCHEMA wide (kept STRING, tested STRING, copied STRING, at DATETIME, logged STRING, rest STRING);
		CREATE SCHEMA s (kept STRING, other STRING); CREATE RELAY a SCHEMA s UNBRANCHED;
		CREATE SCHEMA e (why STRING OPTIONAL); CREATE RELAY e SCHEMA e UNBRANCHED;
		CREATE INGESTOR i FROM FILE 'in' DECODE JSON SCHEMA wide TIMESTAMP AT at FILTER WHERE tested != ''
		TO a INHERIT ALL SET other = upper(input.copied) ON MESSAGE ERROR SEND TO e SET why = input.logged`
	got, faults := model.Check("farm", nil, nspltest.Parse[ast.Statement](t, text))
	if len(faults) > 0 {
		t.Fatal(faults)
	}
	if unread := model.Plans[model.Ingestor](got.Graph)[0].Decoding.Unread; slices.Index(unread, true) != 5 {
		t.Errorf("the unread fields are %v, want only the last", unread)
	}
}
