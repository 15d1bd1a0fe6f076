// SPDX-License-Identifier: Apache-2.0

// Package tallyguest runs the guest wasm/guest/c/tests/tally.c in the process of a test.
package tallyguest

import (
	"context"
	"log/slog"
	"os"
	"testing"

	"github.com/nervix-go/nervix/host/operator/invoker"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/wasm/engine"
	"github.com/nervix-go/nervix/wasm/engine/shim"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Config returns the configuration of an invoker whose modules are all the guest, on an engine with room
// for maxGuests instances. The caller sets Plan. It must be three directories below the repository's root.
func Config(t testing.TB, maxGuests int) invoker.Config { return ConfigOf(t, "tally", maxGuests) }

// ConfigOf is Config for any guest in wasm/guest/c/tests.
func ConfigOf(t testing.TB, guest string, maxGuests int) invoker.Config {
	code, err := os.ReadFile("../../../wasm/guest/testdata/tests/c_" + guest + ".wasm")
	require.NoError(t, err)
	pool := new(invoker.Pool)
	e, err := engine.New(engine.Config{Limits: engine.Limits{Stores: maxGuests}, Reclaim: pool.Evict}, shim.Open)
	require.NoError(t, err)
	modules := engine.NewModules(e, func(context.Context, protocol.Pin) ([]byte, error) { return code, nil })

	// This reference keeps the module compiled across restarts of the invoker.
	module, err := modules.Acquire(t.Context(), protocol.Pin{})
	require.NoError(t, err)
	t.Cleanup(func() {
		module.Release()
		require.NoError(t, e.Close(context.Background()))
	})
	return invoker.Config{Context: context.Background(), Modules: modules, Pool: pool, Log: slog.New(slog.DiscardHandler)}
}
