// SPDX-License-Identifier: Apache-2.0

package ast

// Walk calls visit for x and then, if visit returns true, for its operands in written order. x may
// be nil.
func Walk(x Expr, visit func(Expr) bool) {
	if x == nil || !visit(x) {
		return
	}
	switch x := x.(type) {
	case *Call:
		walkAll(visit, x.Args...)
	case *Unary:
		Walk(x.X, visit)
	case *Binary:
		walkAll(visit, x.X, x.Y)
	case *Cast:
		Walk(x.X, visit)
	case *TryCast:
		Walk(x.X, visit)
	case *If:
		walkAll(visit, x.Cond, x.Then, x.Else)
	case *Case:
		Walk(x.Operand, visit)
		for _, w := range x.Whens {
			walkAll(visit, w.Match, w.Then)
		}
		Walk(x.Else, visit)
	case *In:
		Walk(x.X, visit)
		walkAll(visit, x.List...)
	case *Between:
		walkAll(visit, x.X, x.Low, x.High)
	case *Distinct:
		walkAll(visit, x.X, x.Y)
	case *List:
		walkAll(visit, x.Items...)
	}
}

func walkAll(visit func(Expr) bool, list ...Expr) {
	for _, x := range list {
		Walk(x, visit)
	}
}

func walkAssignments(visit func(Expr) bool, list []Assignment) {
	for _, a := range list {
		Walk(a.Value, visit)
	}
}

// WalkClause calls Walk for each expression of a clause. value is a result of Clause.In.
func WalkClause(value any, visit func(Expr) bool) {
	switch v := value.(type) {
	case *Expr:
		Walk(*v, visit)
	case *[]Expr:
		walkAll(visit, *v...)
	case *Calls:
		walkAll(visit, *v...)
	case *[]OrderKey:
		for _, key := range *v {
			Walk(key.Field, visit)
		}
	case **JoinTimes:
		if *v != nil {
			walkAll(visit, (*v).Left, (*v).Right)
		}
	case **Timestamp:
		if *v != nil {
			Walk((*v).Expr, visit)
		}
	case *Inputs:
		for _, in := range v.From {
			Walk(in.Where, visit)
		}
	case *Dependencies:
		for _, d := range *v {
			walkAssignments(visit, d.OnAbsent.Default)
		}
	case *Construct:
		walkAssignments(visit, v.Set)
		Walk(v.Where, visit)
	case *MessagePolicy:
		walkAssignments(visit, v.Set)
	case *[]Route:
		for i := range *v {
			r := &(*v)[i]
			WalkClause(&r.Construct, visit)
			walkAssignments(visit, r.Branch.Set)
			walkAssignments(visit, r.OnError.Set)
		}
	case *Sink:
		for _, e := range v.Values.Entries {
			Walk(e.Expr, visit)
		}
	case *[]TensorInput:
		for _, in := range *v {
			Walk(in.Value, visit)
		}
	case *Invoke:
		for _, h := range v.Headers {
			walkAll(visit, h.Name, h.Value)
		}
	}
}
