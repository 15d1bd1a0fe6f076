// SPDX-License-Identifier: Apache-2.0

package emitter_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/operator/nodetest"
)

func TestABundleTakesSeveralAttemptsAndItsErrorsKeepTheirBranch(t *testing.T) {
	padding := strings.Repeat("x", 10_000)
	beds := slices.Repeat(nodetest.Lines("b%02d"+padding, 0, 30), 2)
	sink := &nodetest.Sink{Respond: func(a nodetest.Attempt) nodetest.Answer {
		answer := judging(func(p string) string { return map[bool]string{true: "no"}[strings.Contains(p, "b1")] }, nil)(a)
		slices.Reverse(answer.Answers)
		return answer
	}}
	policy := strings.Replace(sendFlaws, "flaws", "bed_flaws", 1)
	run(t, text("beds", all+" WHERE NOT contains(bed, 'b03')", "FLUSH EACH 1s MAX BATCH SIZE 100B", policy), sink, func(b *bench) {
		flaws := b.Reader("bed_flaws")
		fates := b.PublishBundles("beds", nodetest.ByFirstValue, rows(beds...)...)
		b.pass(time.Minute)
		offered := 0
		for _, a := range sink.Attempts() {
			if offered += len(a.Payloads); len(strings.Join(a.Payloads, "")) > 64<<10 {
				b.T.Fatalf("an attempt of %d payloads", len(a.Payloads))
			}
		}
		if n := len(sink.Attempts()); n > 15 {
			b.T.Fatalf("%d attempts, each a sync, for 580 KB", n)
		}
		if offered != 58 || len(flaws.Rows()) != 20 {
			b.T.Fatalf("%d payloads were offered, %d refused", offered, len(flaws.Rows()))
		}
		for _, s := range flaws.Seen() {
			for _, row := range s.Rows {
				if bed := strings.Split(row, "|")[4]; s.Key != `{"bed":"`+bed+`"}` || bed[1] != '1' {
					b.T.Fatalf("%s in branch %s", row, s.Key)
				}
			}
		}
		for _, f := range fates {
			f.Want(b.T, true)
		}
	})
}
