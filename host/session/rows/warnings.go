// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"slices"

	"github.com/nervix-go/nervix/host/flow/rowstream"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/wire"
)

// setWarnings records the warnings of a query or subscription, and sends them if the stream is accepted
// and they have changed. Before that, accept sends them.
func (st *stream) setWarnings(warnings []fault.Warning) {
	if !st.open.AcceptsWarnings || fault.SameWarnings(st.warnings, warnings) {
		return
	}
	st.warnings = slices.Clone(warnings)
	for i, w := range warnings {
		st.warnings[i].Message = rowstream.Text(w.Message)
	}
	if st.accepted {
		st.out.Put(rowstream.Control(wire.RowsWarnings{Warnings: st.warnings}))
	}
}

// sendWaiting reports to the client why its stream is not accepted yet. It is a listener of package waits.
func (st *stream) sendWaiting(cause string) {
	if cause != "" && st.open.AcceptsWarnings && !st.accepted {
		st.out.Put(rowstream.Control(wire.Waiting{Cause: rowstream.Text(cause)}))
	}
}
