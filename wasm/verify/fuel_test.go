// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"slices"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

// Users have chosen MAX FUEL for their guests, so a new Wasmtime must not charge more. These are the units
// that Wasmtime 44, as in release 0.6, charges the committed modules for each operation of kit.script.
func TestFuelOfReleasedGuests(t *testing.T) {
	for language, want := range map[string][]uint64{
		"assemblyscript": {84329, 25254, 71049, 104451, 6556, 364, 25980, 23970, 1059},
		"c":              {27984, 14167, 23599, 48027, 4809, 95, 10745, 20615, 984},
		"go":             {248105, 89819, 165785, 256595, 31054, 1225, 57533, 60810, 5757},
		"rust":           {71925, 24206, 77096, 101796, 15205, 150, 27613, 36179, 4289},
	} {
		t.Run(language, func(t *testing.T) {
			k, err := newKit(t.Context(), module(t, language+"_reference.wasm"), options())
			require.NoError(t, err)
			defer func() { require.NoError(t, k.close()) }()
			k.accepted = []scenario{{schemas: jobOwn(), domain: testDomain, kind: testKind, key: testKey}}

			_, got, _, err := k.script(true)
			require.NoError(t, err)
			if !slices.Equal(got, want) {
				t.Errorf("got %d, want %d", got, want)
			}
		})
	}
}
