// SPDX-License-Identifier: Apache-2.0

package junction_test

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestSkippedRowWaitsForItsMark(t *testing.T) {
	run(t, 2, failing("WARN"), func(b *bench) {
		var losses nodetest.Losses
		b.j.Losses = &losses
		b.Reader("alarms")
		b.Reader("copies")
		f := b.Publish("readings", bedA, nil, "x|1|0", "x|1|1")
		b.pass(time.Second)
		f.Want(b.T, false)
		require.Equal(b.T, losses.Commit(), 1)
		b.pass(time.Millisecond)
		f.Want(b.T, true)
	})
}
