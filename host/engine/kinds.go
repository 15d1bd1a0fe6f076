// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"context"
	"slices"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/node/emitter"
	"github.com/nervix-go/nervix/host/node/ingestor"
	"github.com/nervix-go/nervix/host/node/junction"
	"github.com/nervix-go/nervix/host/node/reingestor"
	"github.com/nervix-go/nervix/host/node/runtime"
	"github.com/nervix-go/nervix/host/node/wasmproc"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// kinds says how each row of ast.Kinds is built and described.
var kinds = map[ident.Kind]kind{
	ident.KindIngestor: {build: (*execution).newIngestor, describe: inspection.describeIngestor},
	ident.KindJunction: {build: plain(junction.New), describe: inspection.describeProcessor},
	ident.KindWASM:     {build: (*execution).newProcessor, describe: inspection.describeGuest},
	ident.KindEmitter:  {build: (*execution).newEmitter, describe: inspection.describeEmitter},

	ident.KindReingestor: {build: plain(reingestor.New), describe: inspection.describeProcessor},
}

type kind struct {
	build    func(*execution, runtime.Setup) (component, error)
	describe func(inspection, *model.Node, ast.Format) control.Inspection
}

// plain builds a kind that needs no port of its own.
func plain[C component](build func(runtime.Setup) C) func(*execution, runtime.Setup) (component, error) {
	return func(_ *execution, s runtime.Setup) (component, error) { return build(s), nil }
}

// component is a running node of any kind; runtime.Base is one.
type component interface {
	// Start opens what it needs from outside; after an error it may be called again.
	Start(ctx context.Context) error
	// Touch reports the rows that it holds as alive.
	Touch(monoNS int64)
	// Flush passes on what waits for a size or a deadline.
	Flush()
	// Busy says that it has rows. It counts them before the place that they come from lets go.
	Busy() bool
	// End fails what is left and closes what Start opened. A reader has been taken off its relays before.
	End(ctx context.Context, reason error) error
	Counts() runtime.Counts
}

// reader is a component with inputs.
type reader interface{ Node() *runtime.Node }

// placed is a component in its execution.
type placed struct {
	component
	plan *model.Node
}

// role is what a component has outside the graph, in the words of the log.
type role string

const (
	hasSource role = "source"
	hasModule role = "guest module" // if anything
	hasSink   role = "sink"
)

func (m placed) role() role {
	switch {
	case len(m.plan.Inputs) == 0:
		return hasSource
	case len(m.plan.Routes) == 0:
		return hasSink
	}
	return hasModule
}

// running finds a component; it is nil if there is no such node, or no execution.
func running[C component](x *execution, ref ident.Ref) (c C) {
	if x == nil {
		return c
	}
	if i, ok := slices.BinarySearchFunc(x.components, ref, func(m placed, want ident.Ref) int {
		return cmp.Or(cmp.Compare(m.plan.Ref.Kind, want.Kind), cmp.Compare(m.plan.Ref.Name, want.Name))
	}); ok {
		c = x.components[i].component.(C)
	}
	return c
}

// allOf lists the components of one type, in the order of their plans in the graph.
func allOf[C component](x *execution) (all []C) {
	for _, m := range x.components {
		if c, ok := m.component.(C); ok {
			all = append(all, c)
		}
	}
	return all
}

func (x *execution) ingestors() []*ingestor.Ingestor { return allOf[*ingestor.Ingestor](x) }
func (x *execution) guests() []*wasmproc.Processor   { return allOf[*wasmproc.Processor](x) }
func (x *execution) emitters() []*emitter.Emitter    { return allOf[*emitter.Emitter](x) }
