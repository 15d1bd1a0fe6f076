// SPDX-License-Identifier: Apache-2.0

package guests

import (
	"context"
	"os"
	"path/filepath"

	"github.com/nervix-go/nervix/wasm/engine"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Modules are the built guests of a folder, run by an engine.
func Modules(e *engine.Engine, dir string) protocol.Modules {
	return engine.NewModules(e, func(_ context.Context, pin protocol.Pin) ([]byte, error) {
		return os.ReadFile(filepath.Join(dir, filepath.Base(pin.File)))
	})
}
