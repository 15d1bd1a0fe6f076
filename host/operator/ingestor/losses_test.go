// SPDX-License-Identifier: Apache-2.0

package ingestor_test

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestPositionWaitsForTheMark(t *testing.T) {
	text := source(wide, "") + toReadings + " ON MESSAGE ERROR WARN" + general
	run(t, text, []string{"{}", "{}", `{"bed":"a","wet":1}`}, func(b *bench) {
		var losses nodetest.Losses
		b.in.SetLosses(&losses)
		b.Reader("readings")
		b.start()
		b.pass(time.Second)
		require.Equal(b.T, b.at.Line(), 0)
		require.Equal(b.T, losses.Commit(), 2)
		b.pass(time.Millisecond)
		require.Equal(b.T, b.at.Line(), 3)
	})
}
