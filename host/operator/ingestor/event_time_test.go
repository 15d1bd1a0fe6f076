// SPDX-License-Identifier: Apache-2.0

package ingestor_test

import (
	"context"
	"slices"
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

// timedSource delivers two rows around a malformed one, with Kafka's metadata.
type timedSource struct {
	sdk.Source
	read bool
}

func (*timedSource) Open(context.Context, sdk.SourceRequest) (sdk.SourceOpened, error) {
	return sdk.SourceOpened{StoresPositions: true}, nil
}

func (s *timedSource) Read(ctx context.Context, b *sdk.Batch) error {
	if s.read {
		<-ctx.Done()
		return nil
	}
	s.read = true
	for n, payload := range []string{`{"bed":"a","wet":1}`, "bad", `{"bed":"b","wet":2}`} {
		b.Append([]byte(payload), []byte{byte(n)})
		b.SetInt64(4, int64(100+n))
	}
	return nil
}

func (*timedSource) Close() error { return nil }

func TestEventTimeOfTheSource(t *testing.T) {
	for _, clause := range []string{"", "TIMESTAMP NOW"} {
		synctest.Test(t, func(t *testing.T) {
			w := nodetest.New(t, base+`CREATE CLIENT k TYPE KAFKA CONFIG {'bootstrap.servers' = 'unused'};
				CREATE INGESTOR probes FROM KAFKA k TOPIC 't' OFFSET BY CONSUMER GROUP 'g' DECODE USING reading_codec `+
				clause+toReadings+ignore+general, 1)
			defer w.Close()
			launcher, installed := inproc.New(nil, sdk.Connector{
				Descriptor: bundled.Kafka(), Source: func() sdk.Source { return &timedSource{} },
			})
			host := supervise.New(supervise.Options{Connectors: installed, Launcher: launcher})
			defer host.Close(context.Background())
			plan, r := model.Plans[model.Ingestor](w.Graph)[0], w.Reader("readings")
			in := ingestor.New(ingestor.Config{
				Plan: plan, Targets: []ingestor.Target{{Relay: w.Target(plan.Routes[0].Relay)}}, Sources: host,
				Positions: &nodetest.Positions{}, Clock: w.Clock, Lanes: w.Exec, Benches: w.Benches, Alloc: w.Heap, Log: w.Log,
			})
			defer in.Close()
			want := []int64{100, 102}
			if clause != "" {
				want = slices.Repeat([]int64{time.Now().UnixNano()}, 2)
			}
			require.NoError(t, in.Start(t.Context()))
			time.Sleep(time.Second)
			if seen := r.Seen(); len(seen) != 1 || !slices.Equal(seen[0].Low, want) {
				t.Errorf("%q: got %+v, want times %v", clause, seen, want)
			}
		})
	}
}
