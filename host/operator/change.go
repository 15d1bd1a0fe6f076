// SPDX-License-Identifier: Apache-2.0

// Package operator defines the contracts between the control plane, the engine and the operators of
// a running graph. It lets them pause, change and reset operators without knowing their kinds.
package operator

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/registry"
)

// Change describes a validated change to a running domain that is about to be committed.
// It is sent between nodes as JSON, so its field names are part of the peer protocol.
type Change struct {
	Domain ident.Domain
	// ID and Layout are set if the domain is split. ID is unique and the same on all owners. Layout is the
	// revision of the layout by which they were chosen.
	ID     string         `json:",omitempty"`
	Layout ident.Revision `json:",omitempty"`
	// Level is the pause that the change needs.
	Level model.Level
	// Objects lists the existing definitions that the change alters or drops.
	Objects []registry.Key
	// Puts holds the definitions that the change creates or alters. The owner compares the resulting
	// graph with the running one to find what it must drain. An object without a put is dropped.
	Puts []registry.Put `json:",omitempty"`
	// Modules holds, for each altered operator that runs uploaded code, the code it will run.
	Modules map[ident.Name]model.Module
	// RequireSinks makes the pause fail before an operator emits its state, if a sink that the change closes
	// cannot be opened and another one would receive that state too.
	RequireSinks bool `json:",omitempty"`
	// Freeze asks for the pause of a backup. Nothing changes: every operator is drained, and the timers
	// of the stateful ones wait. Level must be model.LevelDomainPause.
	Freeze bool `json:",omitempty"`
	// CorrectsSinks means that the change relies on what some emitters have received at the end of the pause.
	// The domain must then not restart before the change is committed or abandoned.
	CorrectsSinks bool `json:"-"`
	// Timeout bounds the drain instead of the control plane's default, unless it is 0.
	Timeout time.Duration `json:",omitempty"`
}

// SinkFailing is the cause of a pause that has given up early, because the change needs a sink that is down. It has
// delayed no other operator for long, so it may be tried again soon.
const SinkFailing fault.Cause = "sink_failing"

// RetirementNeeded is like SinkFailing, but the pause would succeed if the change retired the emitter that is the
// subject of the error.
const RetirementNeeded fault.Cause = "retirement_needed"

// StillStarting is the cause of a pause whose time has ended before the domain had started. It has paused nothing,
// and the start has made progress meanwhile, so it should be tried again.
const StillStarting fault.Cause = "still_starting"

// SinkSilent is the detail in the description of an emitter whose sink hangs. Clients do not
// count a detail that begins with "waiting: " as a fault.
const SinkSilent = "waiting: the sink has not answered"

// Runtime is the control plane's view of the graphs that run on a domain's owner.
//
// A change to a running domain takes four steps: Quiesce, commit, wait until the owner has installed
// the committed revision, resume. Installing any revision makes the running graph equal to it, so a
// change that needs no drain omits the first and last step. All owners of a split domain must take the
// first step at the same time.
type Runtime interface {
	// Quiesce stops the input of the operators that c affects and drains them. If ctx ends first, the
	// error names an operator that still holds rows, and has the cause fault.DrainTimedOut. After an
	// error the old graph is running again. Otherwise the caller must call resume once, whether or not
	// the change was committed.
	Quiesce(ctx context.Context, c Change) (resume func(), err error)
	// PrepareReset pauses the branches in scope and creates empty state for them. key is set only with
	// registry.ScopeBranch. After an error the branches continue with their old state.
	PrepareReset(ctx context.Context, op ident.Ref, scope registry.ResetScope, key *batch.Key) (PreparedReset, error)
	// ResetRequests blocks until operators request resets or ctx ends. Only one goroutine may call it.
	ResetRequests(ctx context.Context) []ResetRequest
}

// PreparedReset is a state reset that has not changed anything durable yet. Other changes to its
// operator wait until Resume is called.
type PreparedReset struct {
	// Branches is the number of branches that get empty state.
	Branches int
	// Branch is the fingerprint of the branch if the scope is a single branch.
	Branch string
	// Covers reports whether the scope includes a branch, whose key is nil if it is the root.
	Covers func(*batch.Key) bool
	// Persist writes the first checkpoints. Call it after the new state generation is installed. It
	// returns when they are durable, or when ctx or the operator ends.
	Persist func(ctx context.Context)
	// Resume lets the branches continue under the installed revision.
	Resume func()
}

// ResetRequest is an operator's request to replace the state of one branch.
type ResetRequest struct {
	Processor ident.Ref
	// Branch is the fingerprint of the branch, or empty if the operator is unbranched.
	Branch string
	// Epoch and Generation identify the state to replace.
	Epoch, Generation uint64
	// Rejection explains why stored state was unusable. It is zero if user code requested the reset.
	Rejection registry.Rejection
	// Prepare is Runtime.PrepareReset for this state. It fails if the state was already replaced.
	Prepare func(ctx context.Context) (PreparedReset, error)
	// Done must be called once with the outcome. It does not block.
	Done func(error)
}

// Halt identifies a run of a domain that failed permanently and must be recorded as stopped.
type Halt struct {
	Domain     ident.Domain
	Generation ident.Generation
	// OwnerEpoch is the ownership epoch of the failed run. A later owner is not stopped, because the
	// domain may run correctly there. The JSON key is the one that released nodes exchange.
	OwnerEpoch ident.Revision `json:"Tenure"`
}
