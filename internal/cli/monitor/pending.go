// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"fmt"
	"io"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/plain"
)

// pendingChanges describes the changes that an emitter could not write, and keeps retrying.
type pendingChanges struct {
	Domain  ident.Domain `json:"domain"`
	Emitter ident.Name   `json:"emitter"`
	Count   uint64       `json:"count"`
	Reason  string       `json:"reason"`
}

func pendingTable(w io.Writer, list []pendingChanges) {
	if len(list) > 0 {
		fmt.Fprint(w, "\nDOMAIN\tEMITTER\tSTATE\n")
	}
	for _, p := range list {
		fmt.Fprintf(w, "%s\t%s\tpending changes: %d (%s)\n", p.Domain, p.Emitter, p.Count, plain.Line(p.Reason))
	}
}
