// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"

	"github.com/nervix-go/nervix/host/operator"
)

// Quiesce implements operator.Runtime.
func (e *Engine) Quiesce(ctx context.Context, c operator.Change) (resume func(), err error) {
	return e.Pause(ctx, c.Domain, c.Modules)
}
