// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/fault"
)

// olderNode has one empty domain, and cannot parse statements that contain one of its unknown words.
type olderNode struct {
	node
	unknown []string
}

func (n olderNode) Execute(_ context.Context, c client.Command) (client.Outcome, error) {
	for _, word := range n.unknown {
		if strings.Contains(c.Text, word) {
			d := fault.At(fault.StageParse, fault.SyntaxUnexpected, fault.Span{}, "unexpected "+word, "")
			return client.Outcome{Disposition: client.Failed, Diagnostics: fault.Diagnostics{d}}, nil
		}
	}
	return client.Outcome{Disposition: client.Completed, Text: "CREATE DOMAIN d", Data: "[]"}, nil
}

func TestCatalogOfAnOlderNode(t *testing.T) {
	old := olderNode{unknown: []string{"CSV", "AVRO", "VHOST", "ENDPOINT"}}
	if _, err := (catalog{old}).domain(t.Context(), listed{Name: "d"}); err != nil {
		t.Errorf("a node without the recent kinds cannot be read: %v", err)
	}
	if _, err := (catalog{olderNode{unknown: []string{"RELAY"}}}).domain(t.Context(), listed{Name: "d"}); err == nil {
		t.Error("a failure to list relays was taken for an empty list")
	}
}
