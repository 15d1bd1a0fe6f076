// SPDX-License-Identifier: Apache-2.0

package ingestor_test

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/ingestor"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/inproc"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/test/kit/require"
)

// emptyPoller sends the scheduled instant of each poll to a channel.
type emptyPoller struct {
	timedSource
	polls chan time.Time
}

func (p *emptyPoller) Poll(_ context.Context, due time.Time) error {
	p.polls <- due
	return nil
}

func (*emptyPoller) Read(context.Context, *sdk.Batch) error { return io.EOF }

// req: C-142
func TestPollsFollowDomainTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := nodetest.New(t, base+`CREATE CLIENT h TYPE HTTP CONFIG {'endpoint' = 'http://127.0.0.1/'};
			CREATE INGESTOR probes FROM HTTP h EVERY 1m DECODE USING reading_codec TIMESTAMP NOW`+toReadings+ignore+general, 1)
		defer w.Close()
		source := &emptyPoller{polls: make(chan time.Time, 100)}
		launcher, installed := inproc.New(nil, sdk.Connector{Descriptor: bundled.HTTP(), Source: func() sdk.Source { return source }})
		host := supervise.New(supervise.Options{Connectors: installed, Launcher: launcher})
		defer host.Close(context.Background())
		plan, clock := model.Plans[model.Ingestor](w.Graph)[0], paced(600, time.Second)(w)
		in := ingestor.New(ingestor.Config{
			Plan: plan, Targets: []ingestor.Target{{Relay: w.Target(plan.Routes[0].Relay)}}, Sources: host,
			Positions: &nodetest.Positions{}, Clock: clock, Lanes: w.Exec, Benches: w.Benches, Alloc: w.Heap, Log: w.Log,
		})
		defer in.Close()
		start, _ := clock.Snapshot()
		require.NoError(t, in.Start(t.Context()))
		time.Sleep(1050 * time.Millisecond) // ten and a half minutes of domain time
		if len(source.polls) != 11 {
			t.Fatalf("%d polls", len(source.polls))
		}
		for n := range int64(11) {
			if due := <-source.polls; due.UnixNano() != start.Now.NS()+n*int64(time.Minute) {
				t.Errorf("poll %d is for %v", n, due)
			}
		}
	})
}
