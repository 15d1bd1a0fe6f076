// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"math"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/defaults"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Every source may have creditBatches batches, of creditBytes in all, that its ingestor has not taken up.
const (
	creditBatches = 4
	creditBytes   = 4 << 20
)

// These bound what ACK PARALLEL AUTO grows to.
const (
	maxCreditBatches = 40
	maxCreditBytes   = 16 << 20
	// maxWindowBytes is the size of the payloads beyond the durable position.
	maxWindowBytes = 64 << 20
	// maxBufferedWindowBytes replaces it if the connector keeps a copy of those payloads. A larger window
	// would only lengthen the queues, unless a sink collects rows for a commit.
	maxBufferedWindowBytes = 20 << 20
	// maxColumnarWindow is in rows, each of which takes about columnarOriginBytes until it is acknowledged.
	maxColumnarWindow   = 8_000_000
	columnarOriginBytes = 16
	// maxBurstRows fills one bundle.
	maxBurstRows = 1 << 15
	// tableBurstRows is the share of a burst for each of the tables of one ingestor.
	tableBurstRows = 256
)

// paceHalfLife is the time after which past rows count half as much toward the size of a burst.
const paceHalfLife = 100 * time.Millisecond

// allowance is one kind of standing credit. Credit cannot be taken back, so it shrinks by not being renewed.
type allowance struct{ limit, target int64 }

// renew returns what to grant in place of some credit that was used, to bring the limit to the target.
func (a *allowance) renew(used int64) int64 {
	grant := max(used+a.target-a.limit, 0)
	a.limit += grant - used
	return grant
}

// credit decides how far a source may read ahead in one epoch, and how many rows form a burst: the rows
// that an instance routes together. It is a pure state machine.
//
// Large bursts spread the cost of a flush, an fsync and a key over many rows. But relays bound batches and
// not rows, so before a slow operator they would also make a drain slow. A burst is therefore about what
// the pipeline has acknowledged in the last paceHalfLife.
type credit struct {
	rows, batches, bytes allowance
	// maxRows is the greatest window. It is 0 unless the credit adapts.
	maxRows int64
	// leastBurst is the size of a burst at any pace, if it exceeds groupRows. It is set if the rows are divided
	// among many tables, for which small bursts would themselves keep the pace low.
	leastBurst int
	// budget is the node's memory for rows, in bytes.
	budget int64
	// pace is a decaying count of recent rows, as of pacedAt.
	pace    float64
	pacedAt vtime.Mono
}

// newCredit returns the credit with which each epoch begins.
func newCredit(mode model.SourceMode, alloc memory.Allocator) credit {
	rows := int64(min(max(mode.Max, 1), 1<<31))
	c := credit{
		batches: allowance{creditBatches, creditBatches}, bytes: allowance{creditBytes, creditBytes},
		budget: math.MaxInt64,
	}
	if mode.Auto {
		c.maxRows, rows = rows, defaults.Window
	}
	if account, ok := alloc.(interface{ Limit() int64 }); ok {
		c.budget = account.Limit()
	}
	c.rows = allowance{rows, rows}
	return c
}

// initialCredit returns newCredit for the instance. A columnar SQL table has a larger window, so that
// a large state is written less often. Its rows in flight cost only their origins.
func (i *instance) initialCredit() credit {
	c := newCredit(i.plan.Mode, i.config.Alloc)
	c.leastBurst = min(len(i.plan.Tables)*tableBurstRows, maxBurstRows)
	if c.maxRows > defaults.Window && i.plan.Codec.Columnar && ast.IsGenerated(i.plan.Definition) {
		c.maxRows = max(c.maxRows, min(c.budget/columnarOriginBytes, maxColumnarWindow))
	}
	return c
}

func (c *credit) adapts() bool { return c.maxRows > 0 }

// acknowledged counts rows that the pipeline has completed.
func (c *credit) acknowledged(rows int, now vtime.Mono) { c.addPace(float64(rows), now) }

// routed counts rows that the pipeline has accepted. That is the only sign of speed before a sink that
// commits rarely. It weighs little, because empty buffers accept rows at once.
func (c *credit) routed(rows int, now vtime.Mono) { c.addPace(float64(rows)/16, now) }

func (c *credit) addPace(rows float64, now vtime.Mono) {
	c.pace = c.pace*math.Exp2(-float64(max(now.Sub(c.pacedAt), 0))/float64(paceHalfLife)) + rows
	c.pacedAt = now
}

// burstRows returns the most rows that should be routed together.
func (c *credit) burstRows() int {
	if !c.adapts() {
		return groupRows
	}
	return int(min(max(c.pace, groupRows, float64(c.leastBurst)), maxBurstRows))
}

// hasRoom reports whether rows flow at a high rate, and the window could take many more than are in flight.
// flowing means that the rate is known to be high.
func (c *credit) hasRoom(inFlight, window int64, flowing bool) bool {
	return (flowing || c.burstRows() >= maxBurstRows/4) && 3*inFlight < 2*window
}

// load describes an instance that has taken up a batch.
type load struct {
	batchRows, batchBytes int64
	// inFlight is the number of deliveries beyond the durable position, including queued ones.
	inFlight int64
	// impaired means that memory is short or that a delivery has failed. Reading further ahead would then
	// only add to the rows that a restart repeats.
	impaired bool
	// staged means that a sink keeps rows of the instance until its COMMIT EACH.
	staged bool
	// buffered is descriptor.Traits.BuffersRecords.
	buffered bool
}

// adapt sets the targets. The window doubles whenever it is half full, so it stays small for a trickle.
func (c *credit) adapt(l load) {
	if !c.adapts() || l.batchRows == 0 {
		return
	}
	window, ahead := c.rows.limit, 3*int64(c.burstRows())/l.batchRows
	if l.impaired {
		window, ahead = 0, 0
	} else if 2*l.inFlight >= window {
		window = max(2*window, 4*int64(c.leastBurst))
	}
	windowBytes := min(maxWindowBytes, c.budget/2)
	if l.buffered && !l.staged {
		windowBytes = min(windowBytes, maxBufferedWindowBytes)
	}
	fitting := windowBytes * l.batchRows / max(l.batchBytes, 1)
	c.rows.target = max(min(window, fitting, c.maxRows), defaults.Window)
	if !isLarge(l.batchRows, l.batchBytes) || c.burstRows() == groupRows {
		ahead = 0 // a source that has to wait for credit forms larger batches
	}
	c.batches.target = max(min(ahead, maxCreditBatches), creditBatches)
	if !l.buffered { // its connector reads ahead by itself
		c.bytes.target = max(min(ahead*l.batchBytes, maxCreditBytes, c.budget/8), creditBytes)
	}
}

// isLarge reports whether a batch is so large that its source probably has a backlog.
func isLarge(rows, bytes int64) bool { return rows >= 2048 || bytes >= 128<<10 }
