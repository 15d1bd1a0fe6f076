// SPDX-License-Identifier: Apache-2.0

package supervise_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/node/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/inproc"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// unreadable is a source that opens, and then fails its first read.
type unreadable struct{ idleEnd }

func (unreadable) Open(context.Context, sdk.SourceRequest) (sdk.SourceOpened, error) {
	return sdk.SourceOpened{}, nil
}

func (unreadable) Read(context.Context, *sdk.Batch) error { return errors.New("connection refused") }

// backoffs receives the delays between the attempts to open a source.
type backoffs chan time.Duration

func (backoffs) SourceBatch(_ uint64, b arrow.RecordBatch, _ int64) { b.Release() }
func (backoffs) SourceState(connector.SourceStatus)                 {}
func (b backoffs) SourceBackoff(delay time.Duration)                { b <- delay }

func TestBackoffGrowsIfASourceFailsAfterEachOpen(t *testing.T) {
	d := descriptor.Descriptor{Kind: "unreadable", Protocol: descriptor.Range{Min: 1, Max: 1}, Source: &descriptor.Source{}}
	launcher, installed := inproc.New(slog.New(slog.DiscardHandler),
		sdk.Connector{Descriptor: d, Source: func() sdk.Source { return unreadable{} }})
	host := supervise.New(supervise.Options{Connectors: installed, Launcher: launcher})
	defer host.Close(context.Background())
	delays := make(backoffs, 100)
	plan := connector.SourcePlan{Kind: d.Kind, CreditBatches: 1, CreditBytes: 1 << 20, CreditRows: 1}
	session, err := host.OpenSource(t.Context(), plan, delays)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close(context.Background())
	for range 20 { // a stalled machine can make a channel look stable, which resets the delay
		if <-delays >= 400*time.Millisecond {
			return
		}
	}
	t.Error("the delay did not grow in 20 attempts")
}
