// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"os"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestEverySDKAllowsImages(t *testing.T) {
	for _, sdk := range []string{"c", "go", "rust", "assemblyscript"} {
		wasm, err := os.ReadFile("../guest/testdata/" + sdk + "_reference.wasm")
		require.NoError(t, err)
		if _, names, ok := exportGlobals(wasm); !ok || len(names) == 0 {
			t.Errorf("%s: got %v and the globals %q", sdk, ok, names)
		}
	}
}
