// SPDX-License-Identifier: Apache-2.0

package ast

// NodeVerb is what a statement does to the nodes of a cluster, as its leading keywords.
type NodeVerb string

// The verbs.
const (
	InviteNode   NodeVerb = "INVITE"
	CordonNode   NodeVerb = "CORDON"
	UncordonNode NodeVerb = "UNCORDON"
	DrainNode    NodeVerb = "DRAIN"
	DropNode     NodeVerb = "DROP"

	Rebalance    NodeVerb = "REBALANCE"
	AlterCluster NodeVerb = "ALTER CLUSTER"
)

// ChangeNode is `INVITE NODE [VALID duration]`, `(CORDON|UNCORDON|DRAIN|DROP) NODE name`,
// `REBALANCE` or `ALTER CLUSTER SET REBALANCE (AFTER duration|OFF)`.
type ChangeNode struct {
	Node
	Verb  NodeVerb
	Name  Ident     // of CORDON, UNCORDON, DRAIN and DROP
	Valid *Duration // of INVITE
	After *Duration // of ALTER CLUSTER; nil is OFF
}

func (*ChangeNode) statement() {}
