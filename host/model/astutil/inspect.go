// SPDX-License-Identifier: Apache-2.0

package astutil

import (
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// CompiledOf returns what is recorded for a table or view, or the zero value. def may be nil.
func CompiledOf(def ast.Definition) ast.Compiled {
	if def == nil || def.Head().Compiled == nil {
		return ast.Compiled{}
	}
	return *def.Head().Compiled
}

// UsesWatermark reports whether a definition is of an operator that follows the watermark.
func UsesWatermark(def ast.Definition) bool { return LatenessOf(def) != nil }

// LatenessOf returns the ALLOWED LATENESS of an operator that follows the watermark, and otherwise nil.
func LatenessOf(def ast.Definition) *ast.Duration {
	switch def := def.(type) {
	case *ast.CreateWindow:
		if def.Shape.EventTime() {
			return &def.Timing.Lateness
		}
	case *ast.CreateAggregator:
		return def.Lateness
	case *ast.CreateJoiner:
		return def.Lateness
	case *ast.CreateRanker:
		return def.Lateness
	}
	return nil
}

// ConsumerGroup returns the consumer group of an ingestor, or "" if it has none or def is no ingestor.
func ConsumerGroup(def ast.Definition) string {
	if ingestor, ok := def.(*ast.CreateIngestor); ok {
		return ingestor.Source.Options.Texts()[descriptor.Group]
	}
	return ""
}

// Listens reports whether def, which may be nil, is an ingestor that reads an endpoint.
func Listens(def ast.Definition) bool {
	in, ok := def.(*ast.CreateIngestor)
	return ok && in.Source.Form == ast.ClientEndpoint
}

// EmitsOneRow reports whether def is an expander without inputs, other than the write log.
func EmitsOneRow(def ast.Definition) bool {
	expander, ok := def.(*ast.CreateExpander)
	return ok && len(expander.Inputs.From) == 0 && !ast.IsWriteLog(def)
}
