// SPDX-License-Identifier: Apache-2.0

package ast

// NodeVerb is what a statement does to a node of the cluster, as its first word.
type NodeVerb string

// The verbs.
const (
	InviteNode   NodeVerb = "INVITE"
	CordonNode   NodeVerb = "CORDON"
	UncordonNode NodeVerb = "UNCORDON"
	DrainNode    NodeVerb = "DRAIN"
	DropNode     NodeVerb = "DROP"
)

// ChangeNode is `INVITE NODE [VALID duration]` or `(CORDON|UNCORDON|DRAIN|DROP) NODE name`.
type ChangeNode struct {
	Node
	Verb  NodeVerb
	Name  Ident     // not of INVITE
	Valid *Duration // of INVITE
}

func (*ChangeNode) statement() {}
