// SPDX-License-Identifier: Apache-2.0

package write

import (
	"context"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/lineage"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

const (
	// largeRowBytes is the size above which a row is large.
	largeRowBytes = 1 << 20
	// rowCopies is how often such a row is in memory while a table, or one view, stores or replaces it.
	rowCopies = 12
	// overlappingRows is how many large rows of a transaction are in memory at once.
	overlappingRows = 3
	// unreservedPeakBytes is the peak up to which a commit does not wait for memory.
	unreservedPeakBytes = 48 << 20
)

// largeRows estimates the memory that the operators need for the large rows of a transaction.
//
// Operators divide their input to bound their memory, but cannot divide a row, and cannot reject it once it is
// committed. A row that exhausts the heap would do so again after each restart. So its statement must fail.
//
// For example, a row of 10 MiB takes 120 MiB in its table, and as much again in each view that has its largest value.
// With three such views its cost is 480 MiB. Several rows pass the operators one after another, but overlap.
type largeRows struct {
	// costs has the greatest costs in bytes, in descending order.
	costs [overlappingRows]int64
	// bytes and views describe the row with the greatest cost.
	bytes, views int
}

func (r *largeRows) peakBytes() (sum int64) {
	for _, cost := range r.costs {
		sum += cost
	}
	return sum
}

// add counts a row of some bytes whose largest value reaches a number of views.
func (r *largeRows) add(bytes, views int) {
	cost := rowCopies * int64(1+views) * int64(bytes)
	if cost > r.costs[0] {
		r.bytes, r.views = bytes, views
	}
	for i, kept := range r.costs {
		r.costs[i], cost = max(kept, cost), min(kept, cost)
	}
}

// check fails if the rows would not fit even on an idle node.
func (r *largeRows) check(account *memaccount.Account) error {
	if r.peakBytes() == 0 {
		return nil
	}
	limit := account.Limit()
	if r.peakBytes() <= limit {
		return nil
	}
	rows, hint := "a row of", "write smaller values, select them in fewer views, or give the node more memory"
	if r.costs[0] <= limit {
		rows = "several rows of up to"
		hint = "give the node more memory, or write one such row in each transaction; " +
			"an ALTER TABLE that copies its table writes all rows in one"
	}
	message := fmt.Sprintf("storing %s %.1f MiB takes about %d MiB of memory, and this node allows %d MiB",
		rows, float64(r.bytes)/(1<<20), r.peakBytes()>>20, limit>>20)
	if r.views > 0 {
		message += fmt.Sprintf("; the number of views that copy the largest value is %d", r.views)
	}
	return query.NewError(fault.WriteTooLarge, message, hint)
}

// reserve waits for the memory of the commit.
func (r *largeRows) reserve(ctx context.Context, account *memaccount.Account) error {
	if r.peakBytes() <= unreservedPeakBytes {
		return nil
	}
	return account.Reserve(ctx, r.peakBytes())
}

// addLargeRow counts an encoded row of the statement's table.
func (x *execution) addLargeRow(row []byte) {
	column := largestColumn(x.table, row)
	views, known := x.viewsByColumn[column]
	if !known {
		views = countViewsWith(x.graph, x.table, column)
		if x.viewsByColumn == nil {
			x.viewsByColumn = map[int]int{}
		}
		x.viewsByColumn[column] = views
	}
	x.large.add(len(row), views)
}

// largestColumn returns the index of the largest value in an encoded row.
func largestColumn(t *table, row []byte) (largest int) {
	fields := rowcodec.NewFields(t.schema.Arrow())
	if fields.Split(row) != nil {
		return 0
	}
	for column := range t.fields {
		if fields.Size(column) > fields.Size(largest) {
			largest = column
		}
	}
	return largest
}

// countViewsWith returns the number of views that may have the values of a column, or others of their size.
func countViewsWith(graph *model.Graph, t *table, column int) (views int) {
	dependents := lineage.TraceRelay(graph.Catalog(), t.name()+ast.ChangesSuffix, t.fields[column].Name)
	for view := range graph.Catalog().OfKind(ident.KindView) {
		mayBeLarge := func(f types.Field) bool {
			return rowcodec.EncodingOf(f.Type.Arrow()).Length == 0 && dependents.HasField(view.DefName(), f.Name)
		}
		relay := graph.Relay(view.DefName())
		if relay != nil && slices.ContainsFunc(relay.Schema.Fields(), mayBeLarge) {
			views++
		}
	}
	return views
}
