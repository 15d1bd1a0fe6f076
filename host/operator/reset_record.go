// SPDX-License-Identifier: Apache-2.0

package operator

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/nervix-go/nervix/host/registry"
)

// Record returns the log record for r. Its reference is derived from the state that it
// replaces, so a repeated request is the same reset. The format of the reference is stored and
// shown to users.
func (r ResetRequest) Record() registry.Reset {
	out := registry.Reset{Scope: registry.ScopeBranch, Branch: r.Branch, Generation: r.Generation}
	if r.Branch == "" {
		out.Scope = registry.ScopeUnbranched
	}
	if r.Rejection != 0 {
		out.Reason, out.Reference = registry.ReasonRejectedState, fmt.Sprintf("wasm-recovery.%d.%s", r.Generation,
			cmp.Or(r.Branch, "unbranched"))
		return out
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%s\x00%d", r.Processor.Domain, r.Processor.Name, r.Branch, r.Generation))
	out.Reason, out.Reference = registry.ReasonGuest, "wasm-guest-reset."+hex.EncodeToString(sum[:16])
	return out
}
