// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

func TestDefaultSourceModeFollowsTheConnector(t *testing.T) {
	for want, modes := range map[string][]descriptor.Mode{
		"MODE ACK PARALLEL MAX 10000": {descriptor.AckSequential, descriptor.AckParallel},
		"MODE ACK SEQUENTIAL":         {descriptor.NoAckParallel, descriptor.AckSequential},
		"has no MODE ACK":             {descriptor.NoAckParallel},
	} {
		changes := statements(t, `CREATE CLIENT c TYPE PLUGIN 'queue'; CREATE INGESTOR i FROM PLUGIN c DECODE JSON TO r;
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

func TestNewSyntaxFindsEveryOmission(t *testing.T) {
	for _, stmt := range statements(t, baseText(t)) {
		if got := model.NewSyntax(stmt); got != "" {
			t.Errorf("%s: %s", print.Statement(stmt), got)
		}
	}
	// Each clause between bars was required in version 0.2.
	for _, text := range []string{
		"CREATE CLIENT c TYPE FILE |CONFIG {}|",
		"CREATE JUNCTION j FROM a |UNBRANCHED| TO b |FLUSH IMMEDIATE| |ON MESSAGE ERROR LOG|",
		"CREATE INGESTOR i FROM PLUGIN c |OPTIONS {}| |MODE ACK SEQUENTIAL| |ACK TIMEOUT 1s| |RETRY POLICY BACKOFF 1s MAX 1s| " +
			"|ON QUIESCE SUSPEND| DECODE USING d TO r |UNBRANCHED| FLUSH IMMEDIATE ON MESSAGE ERROR LOG |ON GENERAL ERROR LOG|",
		"CREATE EMITTER e FROM r TO FILE |c PATH| 'x' |MODE ACK| |RETRY POLICY BACKOFF 1s MAX 1s| ENCODE USING d " +
			"|FLUSH IMMEDIATE| |ON MESSAGE ERROR LOG| ON GENERAL ERROR LOG",
	} {
		parts := strings.Split(text, "|")
		for i := 1; i < len(parts); i += 2 {
			short := strings.Join(parts[:i], "") + strings.Join(parts[i+1:], "")
			if model.NewSyntax(statements(t, short)[0]) == "" {
				t.Errorf("%s passes as version 0.2", short)
			}
		}
	}
}
