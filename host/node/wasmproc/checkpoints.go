// SPDX-License-Identifier: Apache-2.0

package wasmproc

import "github.com/nervix-go/nervix/host/operator"

// The storage contracts of package operator. A Slot error that is not a *protocol.Failure is
// reported at stage `local state persistence`, or at `state restore` if it comes from Load.
type (
	StateKey    = operator.StateKey
	Saved       = operator.Checkpoint
	Checkpoints = operator.Checkpoints
	Slot        = operator.Slot
)
