// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"time"

	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// GroupID is a hash of a group's operators and their placement. Shards that have not installed the same
// definitions disagree on it, and so ignore each other.
type GroupID uint64

// Group describes the operators that share epochs. It is immutable, and all shards derive the same one.
type Group struct {
	ID GroupID
	// Operators has the gates and stateful operators. A group that is derived from another shares the
	// unchanged entries with it, and its users then visit only the others.
	Operators hashtrie.Map[ident.Name, Operator]
	// Observers lists the shards that have readers of the group's relays, but no member. No round waits for them.
	Observers []ident.Shard
	// Deferred means that nobody reads intermediate results, so that epochs close only on request.
	Deferred bool
	// HasSenders means that applications send rows to the group, and may query them once they are acknowledged.
	HasSenders bool
	// GuestInputs has the operators whose rows are applied by the guests of a table function. It is empty
	// in a Deferred group.
	GuestInputs map[ident.Name]bool
	// WriteLog names the operator whose commits wait for the epochs. If it is empty, no gate is stalled.
	WriteLog ident.Name
	// WritableTables has the operators that directly follow WriteLog.
	WritableTables hashtrie.Map[ident.Name, bool]
	// EarlyExports has, by result table, the relay on which it sends the rows of its sinks to a pending
	// generation. A lag does not spread along it, so that a view that lags can be replaced. Those rows must be
	// complete only after the switch.
	EarlyExports map[ident.Name]ident.Name
	// Rebuilding has the operators of pending generations, and LookupInputs those whose rows a lookup join reads.
	// Neither a switch nor a lookup can use the rows of a target. Both are empty without a write log.
	Rebuilding, LookupInputs map[ident.Name]bool
	// DeferrableInputs has the joins and unions that follow State.DeferredInputs, with the nearest
	// operators above each of their inputs. It is empty without a write log.
	DeferrableInputs map[ident.Name][][]ident.Name
}

// Operator is a gate or a stateful operator of a group.
type Operator struct {
	Role
	// Title names the operator to users.
	Title string
	// Shards lists those that run its subtasks.
	Shards []ident.Shard
	// Next lists the nearest stateful operators of the group behind each output relay.
	Next map[ident.Name][]ident.Name
	// Readers is like Next for the views that read the operator's stored rows, by their serial.
	Readers map[int][]ident.Name
	// Gates lists the ingestors of the group upstream, or the operator itself if it is one.
	Gates []ident.Name
	// Mixed lists the operators that get rows both from this gate and from another of the same table.
	Mixed []ident.Name
	// Table identifies the state of a result table across renames, and is empty for other operators.
	Table string
	// Eventual is the reason why some input, here or upstream, has no gate. It is usually empty.
	Eventual string
}

// Record is what is stored for a result table; see View.
type Record struct {
	Published, Pass Number
	Loading         bool
	Splits          uint64
	LastSplit       Number
	// Lagging means that Loading is due to a lag.
	Lagging bool
	// Merges is NoMerge unless Lagging is set.
	Merges MergeScope
	// Follows, if set, names the record that has the other fields.
	Follows string
}

// Delay is the reason why something has not finished.
type Delay struct {
	Reason string `json:",omitempty"`
	// Blocked means that Reason is a fault rather than work in progress.
	Blocked bool `json:",omitempty"`
	// Paused is GateReport.Paused.
	Paused bool `json:",omitempty"`
	// Overload means that Reason is the work of an operator that cannot lag.
	Overload bool `json:",omitempty"`
	// KeepsEpoch means that the views that are omitted for this reason stay readable at their last epoch.
	KeepsEpoch bool `json:",omitempty"`
	// LaggingSince is Report.LaggingSince.
	LaggingSince int64 `json:",omitempty"`
}

// NeedsRepair reports whether the delay can last indefinitely. Readers then get the rows that a loading view has.
func (d Delay) NeedsRepair() bool { return d.Blocked && !d.Paused }

// Or returns the more telling of two delays.
func (d Delay) Or(other Delay) Delay {
	endsReads := d.KeepsEpoch && !other.KeepsEpoch && other.LaggingSince != 0
	if d.Reason == "" || !d.Blocked && (other.Blocked || endsReads) {
		return other
	}
	return d
}

// Summary combines the reports of a group's members in one shard. It is sent between nodes.
type Summary struct {
	Group GroupID
	// Incarnation changes when a member is replaced, which voids the earlier summaries. It is 0 in the
	// summary with which a shard leaves the group.
	Incarnation uint64
	Round       uint64
	// Done means that all members which the round concerns are done. During Open, those are the gates, and
	// they are done once they have opened.
	Done bool `json:",omitempty"`
	// Pending and Backlog omit the gates that are loading. Polling means that one of those has new rows.
	Pending, Backlog, Polling bool `json:",omitempty"`
	// Flush asks for pending changes to be published at once.
	Flush        bool  `json:",omitempty"`
	Rows, Marked int64 `json:",omitempty"`
	// Writing means that a writer waits for the end of the epoch, and Contended that several do.
	Writing, Contended bool `json:",omitempty"`
	// RereadsInputs means that the members follow changes of State.DeferredInputs. Those of release 0.6 do not.
	RereadsInputs bool `json:",omitempty"`
	// Time is the domain time at which the shard learned that the epoch closes.
	Time int64 `json:",omitempty"`
	// Cut has the furthest positions of the gates.
	Cut Cut `json:",omitempty"`
	// Loading has the nearest operators downstream of what is loading, apart from Lags and Abandoning.
	Loading map[ident.Name]Delay `json:",omitempty"`
	// LagReasons has each OperatorReport.Overload, with the title of its operator.
	LagReasons map[ident.Name]string `json:",omitempty"`
	// Lags has the operators of this round of the drain that are absent because of Lags.
	Lags map[ident.Name]Lag `json:"Revisions,omitempty"`
	// Abandoning has those that are absent because of AbandonsTarget.
	Abandoning map[ident.Name]Delay `json:"Unbounded,omitempty"`
	// Ordered lists the operators that have set OperatorReport.Ordered. It counts in any round.
	Ordered []ident.Name `json:",omitempty"`
	// Unshut has the gates that are not done, and are either stalled or should be.
	Unshut map[ident.Name]Delay `json:",omitempty"`
	// Changed lists the operators that the epoch has changed. It is set in a drain that omits some others.
	Changed []ident.Name `json:",omitempty"`
	// Throttled is the shard's part of State.Throttled. It counts in any round.
	Throttled map[ident.Name]Delay `json:",omitempty"`
	// Split has the greatest TableReport.Split of the result tables that have one.
	Split map[ident.Name]Number `json:",omitempty"`
	// Delay explains why Done is false.
	Delay Delay `json:",omitzero"`
	// Passed has the least TableReport.Passed of each result table. OthersPassed stands for those that it omits.
	Passed       map[ident.Name]Number `json:",omitempty"`
	OthersPassed Number                `json:",omitempty"`
	Newest       Number                `json:",omitempty"`
}

// Update is what a coordinator sends to the shards of its group. It is sent between nodes.
type Update struct {
	Group GroupID
	State *State
	// Active means that the coordinator has changes to publish, or a pass to start.
	Active bool `json:",omitempty"`
	// Age is how long those changes had been waiting when the update was made, and Delay is why.
	Age   time.Duration `json:",omitempty"`
	Delay Delay         `json:",omitzero"`
	// Closing is how long the epoch had been taking no new rows, unless it is open.
	Closing time.Duration `json:",omitempty"`
	// Loading has the cause for each operator that is in State.Loading or at a target. During a drain it also
	// keeps the lags of the last epoch.
	Loading map[ident.Name]Delay `json:",omitempty"`
}
