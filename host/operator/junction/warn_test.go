// SPDX-License-Identifier: Apache-2.0

package junction_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/operator/nodetest"
)

func TestFailingFilterFollowsRoutePolicies(t *testing.T) {
	const send = "SEND TO flaws SET ref = '', code = '', op = error.operation, why = '', key = branch.bed, bed = input.bed"
	for _, c := range []struct {
		first, second           string
		failed                  []int
		warned, logged, records int
	}{
		{first: "IGNORE", second: "IGNORE"},
		{first: "WARN", second: "WARN", warned: 1},
		{first: "IGNORE", second: "WARN", warned: 1},
		{first: "WARN", second: "LOG", failed: []int{1}, logged: 1},
		{first: "LOG", second: "LOG", failed: []int{1}, logged: 1},
		{first: "IGNORE", second: send, records: 1},
	} {
		for filter, operation := range map[string]string{"WHERE": "source_where", "FILTER WHERE": "filter_where"} {
			text := "CREATE JUNCTION j FROM readings " + filter + " 10 / n > 1 TO copies ON MESSAGE ERROR " + c.first +
				" TO more ON MESSAGE ERROR " + c.second
			run(t, 2, text, func(b *bench) {
				copies, flaws := b.Reader("copies"), b.Reader("flaws")
				b.Reader("more")
				f := b.Publish("readings", bedA, nil, "x|1|1", "bad|1|0", "z|1|100")
				b.pass(time.Millisecond)
				nodetest.WantRows(b.T, text, copies.Rows(), "x|1|1")
				f.Want(b.T, true, c.failed...)
				counts, records := b.j.Counts(), flaws.Rows()
				got := []int{int(counts.Warned), b.Logs.Count("row skipped", operation), b.Logs.Count("not acknowledged"), len(records)}
				if want := []int{c.warned, c.warned, c.logged, c.records}; !slices.Equal(got, want) {
					b.T.Errorf("%s: skipped, warnings, errors, records = %v, want %v", text, got, want)
				}
				if len(records) > 0 && !strings.Contains(records[0], operation+"||"+bedA[0]+"|bad|") {
					b.T.Errorf("%s: error record %s", text, records[0])
				}
				if counts.Rejected["division_by_zero"] != 1 {
					b.T.Errorf("%s: rejected %v, want one row", text, counts.Rejected)
				}
			})
		}
	}
}

func TestWarningsAreLimitedPerRouteAndMinute(t *testing.T) {
	const route = " TO alarms SET bed = bed, level = 10 / coalesce(n, 1)"
	run(t, 2, "CREATE JUNCTION j FROM readings"+route+route, func(b *bench) {
		skip := func(rows int) {
			f := b.Publish("readings", bedA, nil, slices.Repeat([]string{"secret|1|0"}, rows)...)
			b.pass(time.Millisecond)
			f.Want(b.T, true)
		}
		wantLines := func(want int, words ...string) {
			if got := b.Logs.Count(words...); got != want {
				b.T.Fatalf("%d lines with %q, want %d:\n%s", got, words, want, b.Logs)
			}
		}
		skip(7)
		skip(18)
		wantLines(10, "row skipped", "route=0", "`level`")
		wantLines(10, "row skipped", "route=1")
		wantLines(0, "skipped=")
		b.pass(65 * time.Second)
		wantLines(2, "skipped=25")
		skip(1)
		wantLines(11, "row skipped", "route=0")
		wantLines(0, "secret")
		if c := b.j.Counts(); c.Warned != 52 || !strings.Contains(c.LastWarning, "input.n") {
			b.T.Errorf("counts %+v", c)
		}
	})
}
