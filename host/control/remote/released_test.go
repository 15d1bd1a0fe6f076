// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

func TestReleasedUnwritten(t *testing.T) {
	got := releasedUnwritten("emitter a could not write its remaining rows (refused); " +
		"emitter b may repeat rows that it has written; emitter c could not write its remaining rows (full)")
	if want := []ident.Name{"a", "c"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
