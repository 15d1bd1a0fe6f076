// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

// A new result table may send a key to another subtask, whose row an old delete must not remove.
func TestSubtasksDropTheDeletesOfAReplacedTable(t *testing.T) {
	old := changeLayout{Table: "t"}
	require.Equal(t, old.conversionTo(&changeLayout{Table: "t"}, true).keepsDeletes, true)
	require.Equal(t, old.conversionTo(&changeLayout{Table: "u"}, false).keepsDeletes, true)
	require.Equal(t, old.conversionTo(&changeLayout{Table: "u"}, true).keepsDeletes, false)
}
