// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/model"
)

// IngestorGrowth estimates the text that the ingestor's expressions make, in the unit of expr.Growth.
func IngestorGrowth(i *model.Ingestor) float64 {
	sum := i.Filter.Growth().Work
	for _, r := range i.Routes {
		sum += routeGrowth(r.Construct, r.Key, r.Policy.Record)
	}
	return sum
}

// JunctionGrowth estimates the text that the junction's expressions make, in the unit of expr.Growth.
func JunctionGrowth(j *model.Node) float64 {
	sum := inputGrowth(j.Inputs) + j.Filter.Growth().Work
	for _, r := range j.Routes {
		sum += routeGrowth(r.Construct, r.Policy.Record)
	}
	return sum
}

// WASMGrowth estimates the text that the processor's expressions make, in the unit of expr.Growth, if its guest emits about what it gets.
func WASMGrowth(p *model.WASM) float64 {
	sum := inputGrowth(p.Inputs) + p.Filter.Growth().Work
	for _, r := range p.Routes {
		sum += routeGrowth(r.Construct, r.Policy.Record)
	}
	return sum
}

// EmitterGrowth estimates the text that the emitter's expressions and its encoder make, in the unit of expr.Growth.
func EmitterGrowth(e *model.Emitter) float64 {
	return inputGrowth(e.Inputs) + routeGrowth(e.Construct, e.Policy.Record) + e.Construct.Growth().Result
}

func inputGrowth(inputs []model.Input) (most float64) {
	for _, in := range inputs {
		most = max(most, in.Where.Growth().Work)
	}
	return most
}

// routeGrowth is the work of a record and of the plans that may read it: its key, its error record.
func routeGrowth(record *construct.Plan, readers ...*construct.Plan) float64 {
	g := record.Growth()
	for _, p := range readers {
		g.Work += g.Result * p.Growth().Work
	}
	return g.Work
}
