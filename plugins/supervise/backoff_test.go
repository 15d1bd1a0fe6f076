// SPDX-License-Identifier: Apache-2.0

package supervise_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/inproc"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/test/kit/require"
)

// unreadable is a source that opens, and then fails its first read.
type unreadable struct {
	idleEnd
	after time.Duration // how long that read takes
}

func (unreadable) Open(context.Context, sdk.SourceRequest) (sdk.SourceOpened, error) {
	return sdk.SourceOpened{}, nil
}

func (u unreadable) Read(context.Context, *sdk.Batch) error {
	time.Sleep(u.after)
	return errors.New("connection refused")
}

// backoffs receives the delays between the attempts to open a source.
type backoffs chan time.Duration

func (backoffs) SourceBatch(_ uint64, b arrow.RecordBatch, _ int64) { b.Release() }
func (backoffs) SourceState(connector.SourceStatus)                 {}
func (b backoffs) SourceBackoff(delay time.Duration)                { b <- delay }

func TestBackoffGrowsUntilASourceStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := descriptor.Descriptor{Kind: "unreadable", Protocol: descriptor.Range{Min: 1, Max: 1}, Source: &descriptor.Source{}}
		var opens atomic.Int32
		launcher, installed := inproc.New(slog.New(slog.DiscardHandler), sdk.Connector{Descriptor: d, Source: func() sdk.Source {
			if opens.Add(1) == 4 {
				return unreadable{after: 3 * time.Second}
			}
			return unreadable{}
		}})
		host := supervise.New(supervise.Options{Connectors: installed, Launcher: launcher})
		defer host.Close(context.Background())
		delays := make(backoffs, 100)
		plan := connector.SourcePlan{Kind: d.Kind, CreditBatches: 1, CreditBytes: 1 << 20, CreditRows: 1}
		session, err := host.OpenSource(t.Context(), plan, delays)
		require.NoError(t, err)
		defer session.Close(context.Background())
		for i, want := range []time.Duration{100, 200, 400, 100, 200} {
			if got := <-delays; got != want*time.Millisecond {
				t.Errorf("delay %d is %s, want %d ms", i, got, want)
			}
		}
	})
}
