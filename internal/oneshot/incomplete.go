// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/internal/process"
)

// noteIncomplete prints the marks in the data directory. The summary covers only this run, but results
// also lack what earlier runs have lost. If the run prints a query, only that is reported.
func (r *fileRun) noteIncomplete(temporary bool) {
	state := r.node.Control().State()
	hasQuery := r.sql != nil && r.sql.Plan != nil
	for _, domain := range state.DomainNames() {
		for _, report := range r.node.Incomplete(state.Domains[domain]) {
			subject := report.Object()
			switch {
			case temporary && report.NulledValues == 0: // the summary has all other losses
				continue
			case report.Name == model.QueryView || report.Name == model.SortedView:
				subject = "the result"
			case hasQuery, report.Kind == ident.KindEmitter.String() && report.Origin != subject:
				continue
			}
			fmt.Fprintf(process.Stderr, "note: %s is incomplete: %s\n", subject, plain.Line(report.Text()))
		}
	}
}
