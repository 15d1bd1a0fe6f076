// SPDX-License-Identifier: Apache-2.0

package expirer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/internal/soak"
)

func TestRowsExistUntilTheirTime(t *testing.T) {
	for seed := range soak.Seeds(6, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := nodetest.New(t, `CREATE SCHEMA i (n I64, expiry DATETIME OPTIONAL); CREATE SCHEMA o (n I64, w I64);
				CREATE RELAY ins SCHEMA i UNBRANCHED; CREATE RELAY out SCHEMA o UNBRANCHED;
				CREATE EXPIRER x FROM ins UNTIL expiry TO out SET n = input.n, w = input._weight;`, 1)
			t.Cleanup(w.Close)
			plan := model.Find[model.Expirer](w.Graph, "x")
			h := statefultest.Vary(t, w, &plan.Node, Spec(plan), seed)
			random, got := rand.New(rand.NewPCG(seed, 0)), statefultest.Bag{}
			var expiries []int
			for now := 10; now < 30; now += random.IntN(4) {
				h.SetNow(int64(now))
				rows := []statefultest.Row{{Values: "0|" + nodetest.Null}}
				for range random.IntN(40) {
					expiry := now - 1 + random.IntN(8)
					expiries = append(expiries, expiry)
					rows = append(rows, statefultest.Row{Values: fmt.Sprint(expiry, "|", statefultest.Datetime(expiry))})
				}
				h.Feed(0, rows...)
				h.Final()
				if !h.Upstream.Output().Progress(0, origin.Idleness{}).Final {
					t.Fatal("rows that are not due keep a run from ending")
				}
				h.SetProgress(0)
				h.Restart(1)

				expiries = slices.DeleteFunc(expiries, func(expiry int) bool { return expiry <= now })
				want := statefultest.Bag{}
				for _, expiry := range expiries {
					want.Add(strconv.Itoa(expiry), 1)
				}
				got.Fold(t, h.Take("out"))
				got.Require(t, want)
				if held := h.Op.Observe().Rows; int(held) != len(expiries) {
					t.Fatalf("it holds %d rows, want %d", held, len(expiries))
				}
			}
		})
	}
}
