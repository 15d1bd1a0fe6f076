// SPDX-License-Identifier: Apache-2.0

package registry

import "github.com/nervix-go/nervix/host/kernel/ident"

// The bodies of this file move domains and their copies. They change neither model nor lifecycle, so they pass the fence of a committing
// transaction. Each is a compare-and-set: what was computed for another ownership is stale and has no effect, a repetition included.

// Reassign is what the leader decided for the ownership whose Changed is Base. It is also stale when it gives the domain to a node that is not
// schedulable.
//
// Another Owner takes the domain by force, and every branch of guest state goes on in the next generation (W-135). A domain that never ran has
// no state and no writer, so it just changes hands.
type Reassign struct {
	Domain ident.Domain
	Base   ident.Revision
	// Generation is that of the domain, so that what was meant for one that never ran does not meet one that does.
	Generation ident.Generation
	Owner      ident.Node
	// Replicas that were assigned before stay as complete as they are.
	Replicas []ident.Node
	// Successor is one of the replicas, or 0. Another one than before ends the move that is under way.
	Successor ident.Node
	Waiting   string
}

// CompleteReplica is the word of the owner that a replica has everything.
type CompleteReplica struct {
	Domain     ident.Domain
	OwnerEpoch ident.Revision
	Node       ident.Node
	Since      ident.Revision
}

// EndRecovery records with which state the owner goes on after a forced change. The first one of a tenure counts (H-033).
type EndRecovery struct {
	Domain     ident.Domain
	OwnerEpoch ident.Revision
	Recovered  []Recovered
}

// EndMove is the word of the owner on a planned move. Without a Failure it has released the domain: it writes no more, and all that it stored is
// at its replicas. The successor, which must be complete, is the owner then, and the former owner a complete replica.
type EndMove struct {
	Domain  ident.Domain
	Move    ident.Revision
	Failure MoveFailure
}

// Cordon sets or clears Node.Cordoned.
type Cordon struct {
	Node     ident.Node
	Cordoned bool
}

// Terminate sets Node.Terminating, if the node still runs in this incarnation.
type Terminate struct {
	Node        ident.Node
	Incarnation ident.Incarnation
}

func (*Reassign) body()        {}
func (*CompleteReplica) body() {}
func (*EndRecovery) body()     {}
func (*EndMove) body()         {}
func (*Cordon) body()          {}
func (*Terminate) body()       {}
