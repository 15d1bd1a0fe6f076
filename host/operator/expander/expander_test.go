// SPDX-License-Identifier: Apache-2.0

package expander

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/internal/soak"
)

func start(t *testing.T, clause, item string, seed uint64) *statefultest.Harness {
	w := nodetest.New(t, `CREATE SCHEMA i (_weight I64, list VEC<STRING> OPTIONAL, id I64);
		CREATE SCHEMA o (id I64, item STRING, w I64);
		CREATE SCHEMA bucket (n I64); CREATE BRANCH b SCHEMA bucket TTL NONE;
		CREATE RELAY one SCHEMA i BRANCHED BY b; CREATE RELAY two SCHEMA i BRANCHED BY b;
		CREATE RELAY out SCHEMA o BRANCHED BY b;
		CREATE EXPANDER e FROM one, two `+clause+` TO out SET id = input.id, item = `+item+`, w = input._weight;`, 2)
	t.Cleanup(w.Close)
	plan := model.Find[model.Expander](w.Graph, "e")
	return statefultest.Vary(t, w, &plan.Node, Spec(plan), seed)
}

func TestEachElementIsEmittedOnce(t *testing.T) {
	for seed := range soak.Seeds(6, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := start(t, "UNNEST list", "input._item", seed)
			random, want := rand.New(rand.NewPCG(seed, 0)), statefultest.Bag{}
			rows := []statefultest.Row{{Key: []string{"0"}, Values: "1|" + nodetest.Null + "|0"}}
			for id := range 30 {
				weight := 1 - 3*random.IntN(2)
				var items []string
				for range random.IntN(5) * random.IntN(10) {
					item := fmt.Sprint(random.IntN(9), strings.Repeat("x", random.IntN(2)*runBytes/7))
					items = append(items, strconv.Quote(item))
					want.Add(fmt.Sprint(id, "|", item), weight)
				}
				values := fmt.Sprintf("%d|[%s]|%d", weight, strings.Join(items, ","), id)
				rows = append(rows, statefultest.Row{Key: []string{strconv.Itoa(id % 3)}, Values: values, Time: int64(id)})
			}
			h.Feed(0, rows...)
			outputs, got := h.Take("out"), statefultest.Bag{}
			got.Fold(t, outputs)
			got.Require(t, want)
			for _, out := range outputs {
				if !strings.HasPrefix(out.Values, fmt.Sprint(out.Low, "|")) {
					t.Fatalf("row %.9s has the event time %d", out.Values, out.Low)
				}
			}
			h.SetProgress(100)
			progress := h.Upstream.Output().Progress(0, origin.Idleness{})
			if state := h.Op.Observe(); state.Keys != 0 || state.Rows != 0 || progress.Time != 100 {
				t.Errorf("the state is %+v, and the progress %+v", state, progress)
			}
		})
	}
}

func TestRowCountsOnceForEachInput(t *testing.T) {
	h := start(t, "", "'-'", 0)
	row := statefultest.Row{Key: []string{"0"}, Values: "1|[]|7", Writer: &origin.Writer{Stream: 9}}
	for range 2 {
		h.Feed(0, row)
		h.Feed(1, row)
		h.Restart(3)
	}
	got := statefultest.Bag{}
	got.Fold(t, h.Take("out"))
	got.Require(t, statefultest.Bag{"7|-": 2})
}
