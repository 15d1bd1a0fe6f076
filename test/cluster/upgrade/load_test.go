// SPDX-License-Identifier: Apache-2.0

package upgrade

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// The parameters of testdata/pipeline.nspl and of its input. Times are in seconds after epoch.
const (
	sites         = 7
	salesPerSec   = 10
	slidingWidth  = 60
	slidingStep   = 20
	countedWidth  = 25
	regularBuyers = 50
)

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

type sale struct{ id, site, buyer, second int }

// saleOf returns a sale of the input. Most are by regular buyers, whom a deduplicator that has lost its
// state would let through again.
func saleOf(id int) sale {
	s := sale{id: id, site: id % sites, buyer: id % regularBuyers, second: id / salesPerSec}
	if id%3 == 0 {
		s.buyer = id
	}
	return s
}

func (s sale) line() string {
	sold := epoch.Add(time.Duration(s.second) * time.Second).Format(time.RFC3339)
	return fmt.Sprintf(`{"id":%d,"site":%d,"buyer":%d,"sold":%q}`, s.id, s.site, s.buyer, sold)
}

// appendSales appends sales to the input, and the changes that keep each buyer's latest sale.
func appendSales(w *nodes.Workspace, sales ...sale) {
	var lines, changes []string
	for _, s := range sales {
		lines = append(lines, s.line())
		changes = append(changes, fmt.Sprintf(`{"op":"u","after":{"buyer":%d,"id":%d}}`, s.buyer, s.id))
	}
	w.Append("sales.ndjson", lines...)
	w.Append("buyers.ndjson", changes...)
}

func centsAt(site int) int { return 100 + site }

func writePrices(w *nodes.Workspace) {
	for site := range sites {
		w.Append("prices.ndjson", fmt.Sprintf(`{"site":%d,"cents":%d}`, site, centsAt(site)))
	}
}

// load appends sales to the input until it is stopped.
type load struct {
	written atomic.Int64
	stop    func()
}

func startLoad(t *testing.T, w *nodes.Workspace) *load {
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	l := &load{stop: func() { cancel(); writer.Wait() }}
	t.Cleanup(l.stop)
	interval := 400 * time.Millisecond
	if soak.On() {
		interval = 100 * time.Millisecond
	}
	writer.Go(func() {
		for id := 0; ctx.Err() == nil; time.Sleep(interval) {
			var sales []sale
			for range 30 {
				sales = append(sales, saleOf(id))
				id++
			}
			appendSales(w, sales...)
			l.written.Store(int64(id))
		}
	})
	return l
}

// finish stops the load, appends a sale for each site that closes the open time windows, and returns
// the whole input.
func (l *load) finish(w *nodes.Workspace) (sales []sale) {
	l.stop()
	n := int(l.written.Load())
	for id := range n + sites {
		s := saleOf(id)
		if id >= n {
			s.second = n/salesPerSec + 2*slidingWidth
			appendSales(w, s)
		}
		sales = append(sales, s)
	}
	return sales
}

// output is a file that the pipeline writes, and the rows that it must hold.
type output struct {
	file   string
	fields []string
	want   map[string]bool
}

// batchResults computes the outputs from the whole input.
func batchResults(sales []sale) []output {
	type window struct{ site, start int }
	bills, firsts := map[string]bool{}, map[string]bool{}
	buyers := map[[2]int]bool{}
	sliding, bySite := map[window][]sale{}, map[int][]sale{}
	watermark := sales[len(sales)-1].second
	for _, s := range sales {
		bills[fmt.Sprintf("%d,%d", s.id, centsAt(s.site))] = true
		if key := [2]int{s.site, s.buyer}; !buyers[key] {
			buyers[key] = true
			firsts[fmt.Sprint(s.id)] = true
		}
		for start := s.second / slidingStep * slidingStep; start > s.second-slidingWidth; start -= slidingStep {
			if start+slidingWidth <= watermark {
				key := window{s.site, start}
				sliding[key] = append(sliding[key], s)
			}
		}
		bySite[s.site] = append(bySite[s.site], s)
	}
	byTime, byCount := map[string]bool{}, map[string]bool{}
	for _, rows := range sliding {
		byTime[totalOf(rows)] = true
	}
	for _, all := range bySite {
		for rows := range slices.Chunk(all[:len(all)-len(all)%countedWidth], countedWidth) {
			byCount[totalOf(rows)] = true
		}
	}
	total := []string{"site", "n", "low", "ids"}
	return []output{
		{"bills.ndjson", []string{"id", "cents"}, bills}, {"firsts.ndjson", []string{"id"}, firsts},
		{"sliding.ndjson", total, byTime}, {"counted.ndjson", total, byCount},
	}
}

func totalOf(rows []sale) string {
	ids := 0
	for _, s := range rows {
		ids += s.id
	}
	return fmt.Sprintf("%d,%d,%d,%d", rows[0].site, len(rows), rows[0].id, ids)
}

// await waits until a domain has written every expected row, and fails on any other row. Sinks are at
// least once, so a row may be repeated.
func (o output) await(t *testing.T, w *nodes.Workspace, domain string) {
	t.Helper()
	file := domain + "/" + o.file
	missing := maps.Clone(o.want)
	nodes.Eventually(t, file+" is complete", func() bool {
		for row := range strings.FieldsSeq(w.Fields(file, o.fields...)) {
			if !o.want[row] {
				t.Fatalf("%s has the row %s, which is not in the batch result", file, row)
			}
			delete(missing, row)
		}
		return len(missing) == 0
	})
}

// awaitViews waits until the views of a domain, and the file that one is written to, have the results
// of the whole input.
func awaitViews(t *testing.T, w *nodes.Workspace, domain string, sales []sale) {
	t.Helper()
	var counts [sites]int
	latest, ids := map[int]int{}, 0
	for _, s := range sales {
		counts[s.site]++
		ids += s.id - latest[s.buyer]
		latest[s.buyer] = s.id
	}
	w.AwaitResponse(domain, "SELECT * FROM latest", fmt.Sprintf(`{"n":%d,"ids":%d}`, len(latest), ids))
	for site, n := range counts {
		want := fmt.Sprintf(`"site":%d,"n":%d,"cents":%d}`, site, n, n*centsAt(site))
		w.AwaitResponse(domain, "SELECT * FROM revenue", want)
		nodes.Eventually(t, domain+" writes "+want, func() bool {
			return strings.Contains(w.Read(domain+"/revenue.ndjson"), want)
		})
	}
}
