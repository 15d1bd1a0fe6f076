// SPDX-License-Identifier: Apache-2.0

package ingestor_test

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/ingestor"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/producers"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestProducerBatchWaitsForNoTimer(t *testing.T) {
	const program = `CREATE SCHEMA s (id I64);
		CREATE RELAY now SCHEMA s UNBRANCHED CAPACITY 4;
		CREATE RELAY later SCHEMA s UNBRANCHED CAPACITY 4;
		CREATE INGESTOR i FROM CLIENT SCHEMA s MODE ` + wide + ` RETRY POLICY BACKOFF 1s MAX 1s ON QUIESCE SUSPEND
		  TO now INHERIT ALL UNBRANCHED FLUSH IMMEDIATE` + log + `
		  TO later INHERIT ALL UNBRANCHED FLUSH EACH 1s MAX BATCH SIZE 1MiB` + log + general
	synctest.Test(t, func(t *testing.T) {
		w := nodetest.New(t, program, 2)
		defer w.Close()
		plan := model.Plans[model.Ingestor](w.Graph)[0]
		source := producers.New(plan)
		in := ingestor.New(ingestor.Config{
			Plan: plan, Sources: source, Positions: &nodetest.Positions{},
			Targets: []ingestor.Target{{Relay: w.Relays["now"]}, {Relay: w.Relays["later"]}},
			Clock:   w.Clock, Lanes: w.Exec, Benches: w.Benches, Alloc: w.Heap, Log: w.Log,
		})
		defer in.Close()
		defer func() { _ = in.StopIntake(context.Background()) }()
		require.NoError(t, in.Start(t.Context()))
		parts, _, err := new(arrowipc.Encoder).EncodeRaw(1, []arrowipc.Node{{Rows: 1}}, [][]byte{nil, make([]byte, 8)})
		require.NoError(t, err)
		source.Submit(memory.NewBufferBytes(bytes.Join(parts, nil)), func(error) {})
		synctest.Wait()
		if now, later := w.Relays["now"].Observe().Rows, w.Relays["later"].Observe().Rows; now != 1 || later != 0 {
			t.Fatalf("the relays have %d and %d rows, want 1 and 0", now, later)
		}
	})
}
