// SPDX-License-Identifier: Apache-2.0

package inproc_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
	"github.com/nervix-go/nervix/test/kit/require"
)

// A position of an earlier epoch can name an unprocessed row of the current one, which a source that
// stores its own positions would then commit.
func TestLateAcknowledgementDoesNotReachTheNextEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var acknowledged atomic.Int32
		h := newHost(hooks{call: func(name string) {
			if name == "acknowledge" {
				acknowledged.Add(1)
			}
		}}, false)
		defer h.Close(t.Context())
		s, err := conformance.OpenSource(t, h, connector.SourcePlan{Kind: "k"})
		require.NoError(t, err)
		defer s.Close()
		position := []byte(s.Take(1)[0].Position)
		s.Session.Reject(1, position) // the source cannot redeliver, which ends the epoch
		s.State(connector.Lost)
		current := s.State(connector.Open).Epoch
		for want, epoch := range []uint64{1, current} {
			s.Session.Acknowledge(epoch, position)
			synctest.Wait()
			if got := int(acknowledged.Load()); got != want {
				t.Errorf("after an acknowledgement for epoch %d, the source has had %d, want %d", epoch, got, want)
			}
		}
	})
}
