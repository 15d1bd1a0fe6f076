// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"github.com/nervix-go/nervix/wasm/engine"
	"github.com/nervix-go/nervix/wasm/engine/shim"
)

// GuestCompiler returns a compiler that runs in a separate process, because a module may take
// minutes to compile and nothing can limit that in this process. profile must be resolved; lim
// holds the limits of the engine that runs the code. The child process runs the executable that
// this one was started from, because a binary that has been replaced since would generate code for
// another version.
func GuestCompiler(profile engine.Profile, lim engine.Limits) engine.Compiler {
	return shim.Options{}.Isolated(profile, lim, "/proc/self/exe", "guest", "compile")
}
