// SPDX-License-Identifier: Apache-2.0

package versioned

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestOnlyAStalledWatcherFallsBehind(t *testing.T) {
	stalled, reading := NewWatcher(), NewWatcher()
	c := changeCapture{changes: make([]Change, 1), bytes: MaxBehindBytes/2 - changeOverhead}
	for c.published = 1; c.published <= 4; c.published++ {
		require.Equal(t, stalled.ended(), false)
		stalled.add(&c)
		reading.add(&c)
		changes, err := reading.Next(t.Context())
		require.NoError(t, err)
		require.Equal(t, changes.Epoch, c.published)
	}
	_, err := stalled.Next(t.Context())
	require.Equal(t, err, ErrBehind)
	require.Equal(t, len(stalled.queue), 0)
}

func TestCaptureBoundsAnEpoch(t *testing.T) {
	const rowBytes = 1 << 10
	w := NewWatcher()
	c := changeCapture{watchers: []*Watcher{w}, partitions: captureFlushBytes / (2 * rowBytes)}
	row := Version{Row: make([]byte, rowBytes-changeOverhead), Copies: 1}
	for key := range 2*maxCaptureBytes/captureFlushBytes + 1 {
		require.Equal(t, c.wantsFlush(), key >= 2)
		require.Equal(t, w.ended(), false)
		c.add(1, []byte{byte(key)}, Version{}, row)
		c.add(1, []byte{byte(key)}, Version{}, row) // a key counts once
	}
	_, err := w.Next(t.Context())
	require.Equal(t, err, ErrLargeEpoch)
	require.Equal(t, len(c.changes), 0)
}
