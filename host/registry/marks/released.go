// SPDX-License-Identifier: Apache-2.0

package marks

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// emitterRemedies are the endings of stored causes that tell users to recreate an emitter, longest first.
// All builds must store the same text for a command, so they are replaced only in reports.
var emitterRemedies = []string{
	"delete any such rows and run ACKNOWLEDGE EMITTER, or drop the emitter, empty its target, and create it again",
	"drop the emitter, empty its target, and create it again",
}

// withMirrorRemedy rewrites the cause of a loss in the emitter of a mirror, which cannot be dropped.
func withMirrorRemedy(cause string, mirror ident.Name) string {
	for _, remedy := range emitterRemedies {
		if problem, found := strings.CutSuffix(cause, remedy); found {
			return problem + "run VERIFY MIRROR " + string(mirror) + " REPAIR"
		}
	}
	return cause
}
