// SPDX-License-Identifier: Apache-2.0

// Package stateful runs the operators that keep keyed state. An operator kind is a Machine, which
// decides; this package filters its input, skips rows that were applied before, commits its changes,
// acknowledges, and sends its results through the outbox.
//
// An operator has one unit for each partition of keys. A unit runs on one lane and owns a machine, the
// state of its key groups, the origins that it has applied and an outbox. Three rules make counting
// exact:
//
//   - The changes of a step, the origins of its rows and its results are committed atomically.
//   - Nothing leaves a unit before everything that it has done is durable. That includes the
//     acknowledgement of a row that it skipped, whose first delivery may not be committed yet.
//   - Results are numbered, and stay in the outbox until they are acknowledged. Their numbers are the
//     origins by which operators downstream skip repeats.
//
// The units of a region commit together, so the second rule applies only to what leaves the region.
//
// An Extension adds steps that no input causes. Packages versioned and feed implement one.
package stateful

import (
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lag"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Spec describes one operator to the driver.
type Spec struct {
	// New returns a machine. It is called for each partition, and again after a live change.
	New func() Machine
	// Programs are the expressions that the machine evaluates over its input.
	Programs []*expr.Program
	// EventTime is set if the machine uses the watermark. Lateness and Idle configure it. Otherwise
	// its EventTime timers never fire, and it may use them as a stored heap.
	EventTime bool
	Lateness  time.Duration
	Idle      origin.Idleness
	// LazyTimers lets EventTime timers wait during a backlog. The machine then gets rows and evictions
	// although the watermark has passed some of its timers.
	LazyTimers bool
	// Span is how far event time must advance for the rows so far to leave the state by themselves. Event
	// time does not expire a branch before that; see package expiry.
	Span time.Duration
	// TimerDelay postpones every DomainTime timer, so that a change of it applies to stored timers. Like
	// a TTL and Retain, it does not count the time of an outage.
	TimerDelay time.Duration
	// KeepsTimers means that the end of the input does not fire DomainTime timers early.
	KeepsTimers bool
	// Paces means that the machine holds rows until the clock reaches their event times.
	Paces bool
	// Retain, if set, is how long a branch is kept after its last input. It replaces the TTL and the
	// MAX INSTANCES of the branch declaration.
	Retain time.Duration
	// RowTables, if set, lists the Ordered tables that hold rows or their aggregates. A branch without an
	// entry in them may be dropped at the end of any step, without a call of Evict; see emptyBranches.
	RowTables []keyed.Table
	// EntryBytes is the least size of the machine's largest entry, if that does not depend on the rows.
	EntryBytes int64
	// Convert appends to dst the form that a value of table t has after a conversion. It returns nil if the
	// table is not affected. Affected tables are Ordered, or have only the empty subkey. Convert may be
	// nil if the operator's state is never converted.
	Convert func(dst []byte, c *model.StateConversion, t keyed.Table, value []byte) ([]byte, error)
	// DefersWrites lets the operator acknowledge rows without writing them to a temporary store; see
	// Config.Unwritten.
	DefersWrites bool
	// Lag determines whether and how the operator can fall behind its writers. A live change does not replace it. The
	// class lag.Calling requires a Runner. Under lag.Revising, the machine may defer work as a Differ, or with
	// Step.Again.
	Lag lag.Policy
	// LoadSorting has no effect unless the class of Lag queues its input.
	LoadSorting LoadSorting
	// IgnoresOrigins means that Input.Origins may be nil.
	IgnoresOrigins bool
	// Extension, if set, gives each partition an Extension. It cannot be added or removed live.
	Extension ExtensionSpec
	// StoresEpochs means that the state records the epoch of each change. An epoch is then drained only
	// when the steps of Differ.EmitChange are durable, since a restart would give them a later one.
	StoresEpochs bool
	// MostlyCold is keyed.Config.MostlyCold.
	MostlyCold bool
	// UniqueKeys means that each entry of the first table should stand for one row. The other rows are
	// Observation.Conflicts.
	UniqueKeys bool
	// ConflictCause, if set, marks the view while its machine, a ConflictFinder, has conflicts.
	ConflictCause string
	// Awaits, if set, turns the EventTime timers into waits for an input. It excludes EventTime.
	Awaits *AwaitedInput
	// CaughtUpTime makes the watermark a domain time: the last at which the sources had no unread rows, once
	// all rows before it have arrived. EventTime timers follow it. It excludes EventTime and Awaits.
	CaughtUpTime bool
	// Violation is the message of an assertion. Step.Held then counts the rows that violate it.
	Violation string
	// TakesCalls means that the rows come from Operator.Call, and so never end. Calls then share steps.
	TakesCalls bool
	// EarlierSchemas, if set, lists the schemas that the relay of a route may have had. Each lacks only
	// optional fields of the current one. Results that were stored with one are sent with nulls in those.
	EarlierSchemas func(route int) []*types.Schema
	// Forwards is set if the machine is a Forwarder.
	Forwards bool
}

// Holder is a Machine whose future results can be older than the watermark, because it stores rows.
type Holder interface {
	// Oldest returns a lower bound on the low watermarks of the results that its state can still
	// produce. ok is false if there are none. It is called after every step and must be cheap.
	Oldest(state keyed.State) (low int64, ok bool)
}

// Successor is a Machine that keeps what its predecessor had in memory through a live change.
type Successor interface {
	// Succeed is called before the first step. previous is not used again.
	Succeed(previous Machine)
}

// Forwarder is a Machine that selects input rows instead of storing them. The rows in Step.Forward
// take the routes once the step is durable, and keep their acknowledgements and origins. A Forwarder
// gets redelivered rows too, and has no Results.
type Forwarder interface {
	// Resolve is called for each step that set Step.Provisional, in order, once its forwarded rows are
	// acknowledged or have failed. failed lists the latter in ascending order. It returns further rows
	// that must fail. The remaining rows are acknowledged when the changes of Resolve are durable.
	Resolve(s *Step, provisional any, failed []uint32) (fail []uint32)
}

// Machine is the logic of one operator for the key groups of one lane. It does no I/O, and everything
// that it must remember is in Step.State. Its methods are never called concurrently.
type Machine interface {
	// Layouts returns the layout of each of its tables, of which there are at most 30.
	Layouts() []keyed.Layout
	// Rows applies rows that passed the filters and were not applied before.
	Rows(s *Step, in *Input)
	// Timer handles a timer that is due. Timers fire in order of their deadlines.
	Timer(s *Step, t keyed.Timer)
	// Evict emits what a branch holds before it is dropped by TTL, LRU or a change of the operator.
	// It may set Step.Unfinished to keep the branch for another call.
	Evict(s *Step, b keyed.Branch)
	// Finish is called at the end of each step, to emit the results that the machine has collected.
	// It should also pass its buffers for rows to keyed.ReleaseScratch.
	Finish(s *Step)
}

// Step is one uninterrupted use of a Machine. Its changes and results are committed atomically.
type Step struct {
	State keyed.State
	// Bench evaluates expressions. It belongs to this machine.
	Bench *runtime.Workbench
	Now   vtime.Logical
	// Watermark is the operator's watermark in nanoseconds, with its lateness subtracted. It is
	// math.MinInt64 while unknown.
	Watermark int64
	// Expired is the latest domain time at which state that has outlived Spec.Retain can have been stored,
	// or math.MinInt64. It is valid only if Retain is set.
	Expired int64
	// Upstream serves Horizon and Cause. It may be nil in tests.
	Upstream origin.Upstream
	// Latest is the greatest plausible event time among the unit's input so far, or math.MinInt64.
	Latest int64
	// Final reports that timers fire early because no more input will come. If the machine then raises
	// Watermark, the next run starts with that.
	Final bool
	// Loaded reports that a wait for Spec.Awaits has ended since the operator was started, and that the
	// input does not lag.
	Loaded bool
	// Epoch is the state of the operator's epoch group, or nil if it is in none. Its phase is known.
	Epoch *epoch.State
	// Query is nil unless the machine runs in a Transient.
	Query *QueryStep
	// Upgrading reports that a node of the previous release may get the state or the results.
	Upgrading bool
	// ResetAt is the greatest event time that the operator had applied when a change last reset its
	// state, or that it missed because it was added later, or math.MinInt64. A window that starts at or
	// before it is partial.
	ResetAt int64
	// Late, Partial and Duplicates are added to by the machine. They count late rows, results emitted
	// by Evict, and dropped duplicates.
	Late, Partial, Duplicates uint64
	// Held is added to by the machine: the change in the number of input rows that its state stands for.
	Held int64
	// Work is added to by a machine that can lag: the pairs of rows that the machine has compared or emitted, or
	// other work that takes as long.
	Work int64
	// Err is set by the machine if a stored value is malformed. Nothing is committed then.
	Err error
	// Number increases by one with each step. It starts at a random value when the state is restored.
	Number uint64
	// Again is set by Finish to ask for another step soon. Otherwise an idle machine gets an empty step
	// about once a second.
	Again bool
	// WantsEpoch is set to have the open epoch closed even if it has no input.
	WantsEpoch bool
	// Discarded counts the results for the first route that the machine has not built, because nobody reads them.
	Discarded int
	// WantsIdle is set by Finish if the machine has optional work. It then gets an empty step with Idle
	// when input pauses and no source is loading. Such a step should be short, and must have no results.
	WantsIdle, Idle bool
	// Temporary reports that the state is discarded with the process.
	Temporary bool
	// Unfinished is set by Evict if the branch holds more than one step should emit. The rest must remain
	// valid state, because the process may stop or the eviction become unnecessary before the next call.
	Unfinished bool
	// Forward and Provisional are set by a Forwarder. Forward lists rows of the Input in ascending
	// order, and the caller takes ownership of it.
	Forward     []uint32
	Provisional any
	// Assigned replaces the origins of some forwarded rows. It requires Provisional.
	Assigned []Assigned
	// Results and Rejections are appended to by the machine. The caller takes them after the step.
	Results    []Result
	Rejections []Rejection
	// Losses is appended to by the machine, for damage to its result that is not among Rejections.
	Losses []loss.Event
	// ResultBytes is added to by a machine whose results can be much larger than its state.
	ResultBytes int64
	// Postponed is appended to by Rows: the rows of the Input that it left for another step, in any order.
	// A Forwarder must not postpone rows.
	Postponed []uint32

	emptied []keyed.Branch // see DropIfEmpty

	tables      *keyed.Tables // State, or nil in tests
	changes     *changeQueue  // nil unless the machine is a Differ
	detacher    *unit         // nil unless the machine runs user code and may lag
	outOfMemory bool
	inView      bool         // the operator was generated from SQL
	awaited     awaitedCause // kept from step to step
	violations  []violation  // see CountViolation
	// oversizedSketch is set by AdmitSketch.
	oversizedSketch bool
	// oversizedRows is set by AdmitRows, and yielded by Yield.
	oversizedRows, yielded bool
	// sliceEnd, unless it is zero, is when the step should yield. polls counts the calls of ShouldYield.
	sliceEnd vtime.Mono
	polls    uint8
	// size determines when the step is full. queuesInput makes it full at once, so Finish does no deferred work.
	size        lag.StepSize
	queuesInput bool
	// routeGrowth is that of the Operator, and routedBytes what the routes make of the results that were cut.
	routeGrowth, routedBytes int64
	// hasLargeResult is set once a result has ended because of its size.
	hasLargeResult bool
}

// Assigned is the origin that a Forwarder gives a row of the Input.
type Assigned struct {
	Row    uint32
	Origin origin.Origin
}

// Full reports whether the step has so many results that the machine should yield, so that the outbox
// can apply backpressure.
func (s *Step) Full() bool {
	if s.queuesInput || s.size == lag.ToFirstResult && len(s.Results) > 0 || s.size != lag.Whole && s.hasLargeResult {
		return true
	}
	if s.Query != nil && s.Query.flushedBytes >= transientResultBytes {
		return true
	}
	return len(s.Results) >= resultsPerStep || s.routedBytes >= routedStepBytes
}

// Input is a bundle whose keys all belong to the machine's key groups.
type Input struct {
	// Index is the position of its relay among the operator's inputs.
	Index int
	// Batch is borrowed. Step.Bench has been prepared for evaluating programs over it.
	Batch *batch.Batch
	// Rows lists the rows to apply, in ascending order; nil means all.
	Rows []uint32
	// Branches has one handle for each of Batch.Groups, or a single one if the batch is unbranched.
	// The handle of a group without a row in Rows is unspecified.
	Branches []keyed.Branch
	// Origins has the origin of each row of the batch. Abandoned is origin.Upstream.Abandoned.
	Origins   []origin.Origin
	Abandoned func(origin.Origin) bool
	// Tags has a number for each input of the operator. It stays the same across restarts and changes,
	// and passes to an input that replaces another.
	Tags []origin.Stream
	// Earlier has, for each row of the batch, the greatest earlier event time in the row's source
	// partition, or math.MinInt64. It is nil if no row has one, or the operator has no watermark.
	Earlier []int64
	// Future reports whether a low watermark of the batch lies beyond Step.Horizon.
	Future bool
	// Sorted reports that the rows are mostly in the order of Sortable.SortOrder.
	Sorted bool
}

// Result is a set of rows for the operator's routes to construct their outputs from.
type Result struct {
	// Columns holds the records that the routes read. The Result owns one reference to each array.
	// expr.RecordOutput, if set, has the initial values of the route's fields, and nil for those without any.
	Columns [expr.RecordCount][]arrow.Array
	Rows    int
	// Groups are the branches of the rows, or nil if they are unbranched.
	Groups []batch.Group
	// Low and High are the watermarks of the rows.
	Low, High []int64
	// Routes lists the routes that get the rows; nil means every route without a Side.
	Routes []int
	// Failures lists, by route, rows that go to that route's error policy instead, with a null input.
	Failures [][]runtime.Failure
	// FailedInput means that the rows are input of this or an earlier step. Only Failures applies to them.
	FailedInput bool
}

// Rejection lists rows of the current Input, in ascending order, that go to the error policy of every
// route. They have left the state unchanged, except for the late rows of a view that count in later windows.
type Rejection struct {
	Failures []runtime.Failure
	// Permanent means that a redelivery would fail again, so LOG acknowledges the rows.
	Permanent bool
}
