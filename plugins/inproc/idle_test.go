// SPDX-License-Identifier: Apache-2.0

package inproc_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/inproc"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/test/kit/require"
)

// emptySource takes a millisecond to find nothing.
type emptySource struct {
	source
	reads *atomic.Int64
	skips bool
}

func (s emptySource) Read(_ context.Context, b *sdk.Batch) error {
	s.reads.Add(1)
	time.Sleep(time.Millisecond)
	if s.skips {
		b.Skip(1)
	}
	return nil
}

func TestOnlyAnIdleSourceIsReadWithBackoff(t *testing.T) {
	for _, c := range []struct{ blocking, skips, backsOff bool }{{backsOff: true}, {blocking: true}, {skips: true}} {
		synctest.Test(t, func(t *testing.T) {
			var reads atomic.Int64
			launcher, installed := inproc.New(nil, sdk.Connector{
				Descriptor: descriptor.Descriptor{
					Kind: "k", Protocol: descriptor.Range{Min: 1, Max: 1}, Source: &descriptor.Source{Blocking: c.blocking},
				},
				Source: func() sdk.Source { return emptySource{source{hooks{call: func(string) {}}}, &reads, c.skips} },
			})
			h := supervise.New(supervise.Options{Connectors: installed, Launcher: launcher})
			defer h.Close(context.Background())
			s, err := conformance.OpenSource(t, h, connector.SourcePlan{Kind: "k"})
			require.NoError(t, err)
			defer s.Close()
			time.Sleep(time.Second)
			if n := reads.Load(); c.backsOff && (n < 30 || n > 50) || !c.backsOff && n < 1000 {
				t.Errorf("%+v: %d reads in a second", c, n)
			}
		})
	}
}
