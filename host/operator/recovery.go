// SPDX-License-Identifier: Apache-2.0

package operator

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// StateKey identifies the stored state of one branch of a stateful operator. Every change that
// invalidates state also changes its key, so stale state is unreachable before it is deleted.
type StateKey struct {
	Domain    ident.Domain
	Processor ident.Name // the storage name
	// DomainCreated and Created are the revisions that created the domain and the operator. Epoch is
	// the revision since which the operator has had its current code, schemas and branch declaration.
	DomainCreated, Created, Epoch uint64
	// Schemas is the fingerprint of the operator's schemas.
	Schemas [32]byte
	// Branch is the fingerprint of the branch, or empty if the operator is unbranched.
	Branch string
	// Generation is the state generation in which the state was created, counted from 1. A failover
	// carries state into a later generation without changing its key.
	Generation uint64
}

// Ref returns the operator that the state belongs to. Stored keys do not include a kind, because
// only one kind of operator stores checkpoints.
func (k StateKey) Ref() ident.Ref {
	return ident.Ref{Domain: k.Domain, Kind: ident.KindWASM, Name: k.Processor}
}

// Checkpoint is one version of a branch's state. Revision 0 means that there is no checkpoint. An
// empty State means that the branch is initialized and nothing is restored.
type Checkpoint struct {
	State    []byte
	Revision uint64
}

// Checkpoints stores the checkpoints of stateful operators. It is safe for concurrent use.
type Checkpoints interface {
	// Open returns the slot of a branch, which keeps it while it is live. Open does not block.
	Open(StateKey) Slot
	// Has reports whether a key has a committed checkpoint. It may block on the disk.
	Has(StateKey) (bool, error)
	// Delete removes a checkpoint that a reset superseded. The removal need not be durable, because
	// Forget runs after each restart.
	Delete(StateKey)
	// Forget removes every checkpoint for which superseded returns true. The function is called
	// later, from any goroutine, so a superseded key must remain superseded.
	Forget(superseded func(StateKey) bool)
}

// Slot stores the checkpoints of one branch. It is not safe for concurrent use.
//
// A checkpoint takes four steps: Begin, Capture, Persist and Commit. Abort may replace any step
// after Begin. At most one checkpoint is in flight. No method blocks: one that needs I/O returns
// pending and later calls done exactly once, from any goroutine. done must not block.
type Slot interface {
	// Load returns the committed checkpoint. Call it before the first Begin and after each Abort.
	Load(done func(Checkpoint, error)) (c Checkpoint, pending bool, err error)
	// Begin checks that this node is still the owner, and fixes the number of replicas to wait for.
	Begin() error
	// Capture assigns the next revision to state, which nobody may modify afterwards. Revisions are
	// never reused. A state equal to the committed one may keep its revision and is then not written.
	Capture(state []byte) (revision uint64)
	// Persist makes the captured state durable on this node and its replicas.
	Persist(done func(error)) (pending bool, err error)
	// Replicas returns the number of replicas that Begin fixed.
	Replicas() int
	// Unconfirmed returns an error naming a replica that a pending Persist waits for, or nil if it
	// waits for the local disk.
	Unconfirmed() error
	// Commit makes the captured state the one that Load returns. Persist must have succeeded.
	Commit()
	// Abort abandons the checkpoint in flight. A pending Persist may still call done.
	Abort()
	// Close releases the slot. The committed checkpoint remains stored.
	Close()
}

// LiveBranches is the part of a running stateful operator that lets its live branches be recreated
// on the next owner. It is safe for concurrent use.
type LiveBranches interface {
	// Instances returns the keys of the branches that are in memory. The unbranched key is nil.
	Instances() []*batch.Key
	// Turnover returns a counter that advances whenever the result of Instances changes.
	Turnover() uint64
	// Revive restores branches without waiting for input, so that their timers run. Rows keep
	// flowing meanwhile. It may be called again after an error.
	Revive(context.Context, []*batch.Key) error
}

// Recoverable is a stateful operator as one revision defines it. A node uses it to find and validate
// the operator's state without running the operator. It is immutable.
type Recoverable interface {
	// Ref identifies the operator.
	Ref() ident.Ref
	// Component returns the name under which SHOW CLUSTER STATUS reports resets of this state.
	Component() string
	// KeyForm returns the layout of the branch keys, or nil if the operator is unbranched.
	KeyForm() *batch.KeyForm
	// Fingerprint returns the value of StateKey.Branch for a branch key.
	Fingerprint(*batch.Key) string
	// StateKey returns the key of the current state of the branch with the given fingerprint.
	StateKey(branch string) StateKey
	// CodeID returns a comparable value that is equal for operators whose Load does the same work.
	CodeID() any
	// Load prepares the operator's code, which may mean compiling it. Further calls are fast while
	// a Restorer is held. An error implies nothing about the stored state.
	Load(context.Context) (Restorer, error)
}

// Restorer validates the checkpoints of one operator.
type Restorer interface {
	// Restore loads a checkpoint into a temporary instance and discards it. It runs on the caller's
	// thread and may be called concurrently. It returns an *UnrestorableError if the checkpoint or
	// the operator's code is at fault. Any other error describes a condition of this node.
	Restore(key *batch.Key, c Checkpoint, now vtime.Logical) error
	// Release frees the code. No Restore may be in progress.
	Release()
}

// UnrestorableError reports that restoring a checkpoint would fail on any node, however idle.
type UnrestorableError struct{ Err error }

func (e *UnrestorableError) Error() string { return e.Err.Error() }

func (e *UnrestorableError) Unwrap() error { return e.Err }
