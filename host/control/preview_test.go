// SPDX-License-Identifier: Apache-2.0

package control_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/memlog"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/registry"
)

// reviewed opens a transaction that creates schema a, and returns its COMMIT with the current preview.
func reviewed(t *testing.T, s *script) control.Request {
	req := in("DESCRIBE TRANSACTION FORMAT JSON")
	req.Transaction = s.must(t, in("BEGIN; CREATE SCHEMA a (x I64)")).Transaction
	if err := json.Unmarshal(s.must(t, req).JSON, &req.Preview); err != nil || req.Preview.Basis == "" {
		t.Fatal(req.Preview, err)
	}
	req.Text, req.Preview.Position = "COMMIT", new(uint32(1))
	return req
}

func appendTo(commit control.Request) control.Request {
	req := in("CREATE SCHEMA b (x I64)")
	req.Transaction = commit.Transaction
	return req
}

func TestStalePreview(t *testing.T) {
	// req: G-064 X-119
	for _, change := range []string{"", "domain", "transaction"} {
		s := world(t)
		commit, want := reviewed(t, s), fault.APIStalePreview
		switch change {
		case "domain":
			s.must(t, in("CREATE SCHEMA other (x I64)"))
		case "transaction":
			s.must(t, appendTo(commit))
		default:
			want = ""
		}
		out := s.control.Execute(t.Context(), commit)
		if open := !out.Transaction.IsZero(); out.Code() != want || open != (want != "") {
			t.Errorf("change of the %s: %+v", change, out)
		}
	}
}

// Another session appends a statement after the leader has planned the transaction.
func TestAppendRacesWithCommit(t *testing.T) {
	for _, withPreview := range []bool{true, false} {
		s := world(t)
		commit := reviewed(t, s)
		if !withPreview {
			commit.Preview = control.Preview{}
		}
		s.log.Intercept(func(c *registry.Command) memlog.Fault {
			if b, ok := c.Body.(*registry.SetTransactionState); ok && b.To == registry.TransactionCommitting {
				s.control.Execute(t.Context(), appendTo(commit))
			}
			return memlog.None
		})
		out := s.control.Execute(t.Context(), commit)
		created := len(s.log.State().Domains["d"].Keys())
		if withPreview && (created != 0 || !strings.Contains(out.Diagnostics.Error(), "the preview had 1")) ||
			!withPreview && (created != 2 || out.Code() != "") {
			t.Errorf("with preview %v: %d schemas, %+v", withPreview, created, out)
		}
	}
}
