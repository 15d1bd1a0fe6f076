// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// stopError adapts an engine to control.Config.StopError.
func stopError(e *engine.Engine) func(ident.Domain, ident.Generation) error {
	return func(domain ident.Domain, g ident.Generation) error {
		err := e.StopError(domain, g)
		if warning := e.Unwritten(domain, g); err == nil && warning.Text != "" {
			return warning
		}
		return err
	}
}
