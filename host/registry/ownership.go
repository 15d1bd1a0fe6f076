// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"cmp"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Ownership says where a domain lives, whether it runs or is stopped. The zero value is a domain that never left the first node.
type Ownership struct {
	// Node runs the domain and has its positions and checkpoints; read it with Domain.Owner.
	Node ident.Node
	// Tenure is the revision that made Node the owner. What carries an older one is refused.
	Tenure ident.Revision
	// From owned it before. Forced says that From did not release it, and so may write until its lease ends.
	From   ident.Node
	Forced bool
	// Recovering lasts from a forced change until the owner has recorded which state it goes on with.
	Recovering bool
	// Replicas store each position and checkpoint before it counts, ascending by node.
	Replicas []Replica
	// Successor is the replica that a planned move leads to; 0 without one.
	Successor ident.Node
}

// Replica is a node that holds a copy of the state of a domain.
type Replica struct {
	Node ident.Node
	// Since is the revision that assigned it.
	Since ident.Revision
	// Complete says that it has also what was stored before that, and nothing that the owner lacks.
	Complete bool
}

// Owner is the node that the domain lives on.
func (d *Domain) Owner() ident.Node { return cmp.Or(d.Ownership.Node, 1) }
