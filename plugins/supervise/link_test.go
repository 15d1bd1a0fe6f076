// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"testing"

	"github.com/nervix-go/nervix/plugins/wire"
)

// A session takes no frames while it waits for a call. What a connector sends meanwhile without needing credit must not fill the node's memory.
func TestFramesThatWaitAreBounded(t *testing.T) {
	// req: P-012 half: frames that need no credit
	for _, kind := range []wire.Kind{wire.KindAnswer, wire.KindNotice} {
		var l link
		l.mu.channels = make(map[uint32]*inbound)
		in := &inbound{source: kind == wire.KindNotice}
		h := wire.Header{Kind: kind, Channel: l.open(in), Length: maxAnswer}
		for in.check(h) == nil {
			in.count(h, 1)
		}
		if n := in.queued.Load(); n != maxQueuedBytes/maxAnswer+1 {
			t.Errorf("%d frames of kind %d may wait", n, kind)
		}
		frame{in: in, h: h}.release()
		if err := in.check(h); err != nil {
			t.Errorf("after one was taken: %v", err)
		}
	}
}
