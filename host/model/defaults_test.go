// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"strings"
	"testing"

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
