// SPDX-License-Identifier: Apache-2.0

package ast

// Route is one output of a node: `TO relay construct branch flush policy`. What its RouteFamily lacks is zero.
type Route struct {
	Node
	To        Ident
	Construct Construct
	Branch    RouteBranch
	Flush     Flush
	OnError   MessagePolicy
}

func (r Route) references() []Reference {
	return append(append([]Reference{Writes.relay(r.To)}, r.Branch.references()...), r.OnError.references()...)
}
