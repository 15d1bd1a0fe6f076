// SPDX-License-Identifier: Apache-2.0

package nspltest

import (
	"pgregory.net/rapid"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

// statefulClause draws the clauses that only stateful operators and their readers have.
func statefulClause(t *rapid.T, value any) {
	switch v := value.(type) {
	case **ast.Size:
		*v = new(size(t))
	case *ast.Duration:
		*v = duration(t)
	case *[]ast.Expr:
		*v = keys(t)
	case **ast.Duration:
		*v = new(duration(t))
	case **ast.Uint:
		*v = new(count(t))
	case *bool:
		*v = true
	case *ast.Calls:
		*v = append(keys(t), &ast.Call{Name: ast.Ident{Name: ast.DistinctFunction}, Args: keys(t)[:1]})
	case *[]ast.OrderKey:
		for _, x := range keys(t) {
			*v = append(*v, ast.OrderKey{
				Field: x, Descending: rapid.Bool().Draw(t, "descending"), NullsFirst: rapid.Bool().Draw(t, "nulls"),
			})
		}
	case *ast.JoinType:
		*v = ast.JoinType(rapid.IntRange(0, 3).Draw(t, "type"))
	case **ast.JoinTimes:
		forms := []ast.JoinTimes{{Low: -5, High: 7}, {AsOf: true}, {AsOf: true, Strict: true}}
		times := rapid.SampledFrom(forms).Draw(t, "times")
		times.Left = &ast.Path{Scope: ast.ScopeLeft, Field: name(t)}
		times.Right = &ast.Path{Scope: ast.ScopeRight, Field: name(t)}
		*v = &times
	case *ast.Dependencies:
		*v = rapid.SliceOfN(rapid.Custom(dependency), 0, 2).Draw(t, "dependencies")
	case *ast.WindowShape:
		*v = rapid.SampledFrom([]ast.WindowShape{
			{Gap: new(duration(t))},
			{Width: ast.WindowBound{Duration: duration(t)}, Step: ast.WindowBound{Duration: duration(t)}, Aligned: true},
			{Width: windowBound(t), Step: windowBound(t)},
		}).Draw(t, "shape")
	case *ast.WindowTiming:
		v.Lateness = rapid.SampledFrom([]ast.Duration{{Text: "0s"}, duration(t)}).Draw(t, "lateness")
		v.Idle = rapid.Ptr(rapid.Custom(duration), true).Draw(t, "idle")
	case *ast.Match:
		*v = ast.Match(rapid.IntRange(0, 1).Draw(t, "match"))
	case *ast.Timeouts:
		*v = timeouts(t)
	case *ast.ModelLimits:
		*v = rapid.SampledFrom([]ast.ModelLimits{{}, {MaxMemory: size(t), Timeout: duration(t), Threads: count(t)}}).Draw(t, "limits")
	case *[]ast.TensorInput:
		*v = []ast.TensorInput{{Tensor: tensor(t), Value: expr(t, 1)}, {Tensor: tensor(t), Value: expr(t, 1)}}
	case *[]ast.Tensor:
		*v = rapid.SliceOfN(rapid.Custom(tensor), 1, 3).Draw(t, "outputs")
	default:
		t.Fatalf("no way to draw a %T", v)
	}
}

// statefulValues adds the values of the operations on those clauses.
func statefulValues(t *rapid.T, v map[ast.Verb]any) {
	for _, verb := range []ast.Verb{ast.SetMaxTime, ast.SetLateness, ast.SetIdleTimeout, ast.SetEach} {
		v[verb] = duration(t)
	}
	d, list := dependency(t), keys(t)
	v[ast.AddDependency], v[ast.SetAbsence], v[ast.SetCollect] = d, d.OnAbsent, collect(t)
	v[ast.SetKeys], v[ast.SetOrder], v[ast.SetCorrelate] = list, list, list[0]
	v[ast.SetMaxState], v[ast.SetMatch], v[ast.SetTimeouts], v[ast.SetStateSource] = size(t), ast.MatchLatest, timeouts(t), name(t)
}

func keys(t *rapid.T) (list []ast.Expr) {
	for range rapid.IntRange(1, 3).Draw(t, "expressions") {
		list = append(list, expr(t, 1))
	}
	return list
}

func windowBound(t *rapid.T) ast.WindowBound {
	n, d := count(t), duration(t)
	return rapid.SampledFrom([]ast.WindowBound{{Messages: n}, {Duration: d}, {Messages: n, Duration: d}}).Draw(t, "bound")
}

func timeouts(t *rapid.T) ast.Timeouts {
	relay := rapid.Ptr(names(), true)
	return ast.Timeouts{Left: relay.Draw(t, "left"), Right: relay.Draw(t, "right")}
}

func collect(t *rapid.T) ast.Collect {
	return ast.Collect{For: duration(t), MaxBatch: rapid.Ptr(rapid.Custom(size), true).Draw(t, "size")}
}

func dependency(t *rapid.T) ast.Dependency {
	d := ast.Dependency{Relay: name(t), OnAbsent: ast.AbsencePolicy{Absence: ast.Absence(rapid.IntRange(0, 2).Draw(t, "absence"))}}
	if d.OnAbsent.Absence == ast.AbsentDefault {
		d.OnAbsent.Default = assignments(t, 0)
	}
	return d
}

func createHashMap(t *rapid.T) ast.Statement {
	return &ast.CreateHashMap{
		Create: head(t), Key: name(t), Resource: name(t), Version: ast.Version{Number: count(t).Value},
		Path: ast.Text{Value: strs().Draw(t, "path")}, Codec: name(t),
	}
}
