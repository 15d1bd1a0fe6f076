// SPDX-License-Identifier: Apache-2.0

package model_test

import (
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
		{"FILE 'in'", "DETACHED " + partitioned, 10_000, true, 10 * time.Second},
		{"FILE 'in'", "EMITTER e FROM b TO FILE 'out' ENCODE PARQUET", 10_000, false, 0},
		{"STDIN", partitioned, 10_000, true, 10 * time.Second},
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
	later := newDomain(t, head+"CREATE INGESTOR i FROM FILE 'in' DECODE JSON TO a").change("CREATE " + partitioned)
	if len(later.Puts) != 1 || !strings.Contains(later.Warnings.Error(), "INGESTOR i has at most 10000 rows in flight") {
		t.Errorf("an emitter for a stored ingestor changes %d objects and warns: %v", len(later.Puts), later.Warnings)
	}
}
