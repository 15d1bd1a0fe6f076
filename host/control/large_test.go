// SPDX-License-Identifier: Apache-2.0

package control_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nervix-go/nervix/bench/definitions"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/test/kit/usage"
)

func TestWorkDoesNotGrowWithTheDomain(t *testing.T) {
	if testing.Short() {
		t.Skip("uses a large input")
	}
	costs := func(n int) map[string]int {
		s, all, cost := world(t), definitions.Stages(n+40), map[string]int{}
		slices.Reverse(all[n/2 : n]) // these name what is still to come
		req := in(definitions.Head + strings.Join(all[:n], ""))
		req.Transaction = s.must(t, in("BEGIN")).Transaction
		each := func(texts ...string) int {
			return usage.Allocated(func() {
				for _, req.Text = range texts {
					req.Transaction = s.must(t, req).Transaction
				}
			})
		}
		cost["a statement of a request"] = each(req.Text) / n
		cost["a further queued statement"] = each(all[n : n+20]...)
		cost["a statement of a COMMIT"] = each("COMMIT") / n
		cost["a further CREATE"] = each(all[n+20:]...)
		replace := "BEGIN;"
		for i, text := range definitions.Stages(n) {
			if i%5 == 2 {
				replace += fmt.Sprintf("DROP JUNCTION j%d; %s", i/5+1, strings.Replace(text, "1.5", "2.5", 1))
			}
		}
		cost["a replacement along the chain"] = each(replace+"COMMIT") / n
		return cost
	}
	small, large := costs(300), costs(2400)
	for what := range small {
		if large[what] > 2*small[what] {
			t.Errorf("%s: %d bytes, and %d in a domain of eight times the size", what, small[what], large[what])
		}
	}
}

func TestALargeRequestTakesFewEntriesAndIsRepeatable(t *testing.T) {
	s := world(t)
	before := s.log.State().Revision
	req := in("BEGIN;" + definitions.Head + strings.Join(definitions.Stages(1100), "") + "COMMIT")
	out := s.must(t, req)
	if n := len(out.Statements); n != 1024 || out.Statements[n-1].Number != 1107 || out.Commit.Applied != 1105 || len(out.Commit.Operations) > 0 {
		t.Errorf("%d statements are listed, %d applied", n, out.Commit.Applied)
	}
	s.control.Close()
	if entries := s.log.State().Revision - before; entries != 6 { // BEGIN, the statements, COMMIT, a step of two parts, the end
		t.Errorf("%d entries", entries)
	}
	s.open(t)
	req.Reference, out.Recovered = out.Reference, true
	if diff := cmp.Diff(out, s.must(t, req)); diff != "" {
		t.Error(diff)
	}
}

func TestStatementsAreToldTheSameTogetherAndAlone(t *testing.T) {
	texts := []string{
		"CREATE RELAY r SCHEMA a UNBRANCHED", "CREATE SCHEMA b (x I64)", "CREATE SCHEMA a (x I64)", "CREATE IF NOT EXISTS SCHEMA a (y I64)",
		"START", "ALTER RELAY r SET CAPACITY 3", "STOP", "DROP SCHEMA a", "DROP RELAY r", "CREATE SCHEMA b (x I64)",
	}
	told := func(requests ...string) (lines []string) {
		s, req := world(t), in("")
		req.Transaction = s.must(t, in("BEGIN")).Transaction
		for _, req.Text = range append(requests, "COMMIT") {
			for _, one := range s.control.Execute(t.Context(), req).Statements {
				lines = append(lines, fmt.Sprintln(one.Disposition, one.Operation, one.AlreadyExisted, one.Text, one.JSON))
			}
		}
		return lines
	}
	alone := told(texts...)
	if diff := cmp.Diff(alone, told(strings.Join(texts, ";"))); diff != "" || !strings.Contains(alone[10], "9 statements applied") {
		t.Error(diff, alone)
	}
}

func TestAnOpenTransactionSeesWhatOthersCommit(t *testing.T) {
	s, req := world(t), in("CREATE SCHEMA a (x I64)")
	req.Transaction = s.must(t, in("BEGIN")).Transaction
	s.must(t, req)
	req.Text = "CREATE SCHEMA b (x I64)"
	s.must(t, in(req.Text))
	if out := s.control.Execute(t.Context(), req); out.Code() != fault.ObjectExists {
		t.Error(out)
	}
}

func TestStartFindsTheCycleAmongTooManyFilesForCreate(t *testing.T) {
	s, all := world(t), definitions.Stages(200)
	s.must(t, in("BEGIN;"+definitions.Head+strings.Join(all[:199], "")+"COMMIT"))
	s.must(t, in(strings.Replace(all[199], "out40", "in1", 1)))
	if out := s.control.Execute(t.Context(), in("START")); out.Code() != fault.ModelCycle {
		t.Error(out)
	}
}
