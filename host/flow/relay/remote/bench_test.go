// SPDX-License-Identifier: Apache-2.0

//go:build unix

package remote

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/host/cluster/link"
	"github.com/nervix-go/nervix/host/cluster/link/linktest"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/test/kit/usage"
)

// rowBytes is the size of a row of formats in Arrow.
const rowBytes = 64

// loopback returns two nodes that are linked over QUIC.
func loopback(b *testing.B) (near, far *link.Endpoint) {
	authority, book := linktest.NewAuthority(b), map[ident.Node]string{}
	var ends [2]*link.Endpoint
	for i := range ends {
		socket, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err == nil {
			book[ident.Node(i+1)] = socket.LocalAddr().String()
			ends[i], err = link.Start(link.Config{
				Socket: socket, Cluster: ident.NewReference(1, [10]byte{}), Self: peer.Caller{Node: ident.Node(i + 1)}, Authority: authority,
			})
		}
		require.NoError(b, err)
		b.Cleanup(ends[i].Close)
	}
	ends[0].SetPeers(book)
	return ends[0], ends[1]
}

// measure reports the CPU time of both ends for each row.
func measure(b *testing.B, rows int, run func()) {
	b.ResetTimer()
	before := usage.CPUTime()
	run()
	b.ReportMetric(float64(usage.CPUTime()-before)/float64(b.N*rows), "cpu-ns/row")
}

// BenchmarkHop sends acknowledged batches over loopback, beside the same bytes on a plain stream.
func BenchmarkHop(b *testing.B) {
	b.Run("stream", func(b *testing.B) {
		near, far := loopback(b)
		far.Handle(testOperation, func(_ context.Context, _ peer.Caller, s peer.Stream) {
			for buf := make([]byte, 128<<10); ; {
				if _, err := io.ReadFull(s, buf); err != nil {
					return
				}
			}
		})
		s, err := near.Open(b.Context(), 2, testOperation)
		require.NoError(b, err)
		block := make([]byte, 2048*rowBytes)
		measure(b, 2048, func() {
			for range b.N {
				_, _ = s.Write(block)
			}
			_ = s.CloseWrite()
			if _, err := io.ReadAll(s); err != nil {
				b.Fatal(err)
			}
		})
	})
	plain, branched := formats(b)
	for _, c := range []struct {
		name       string
		rows, keys int
		origins    bool
	}{
		{"rows=2048", 2048, 0, false}, {"rows=2048,keys=100000", 2048, 100_000, false}, {"rows=2048,origins", 2048, 0, true},
		{"rows=256", 256, 0, false}, {"rows=16", 16, 0, false},
	} {
		b.Run(c.name, func(b *testing.B) {
			f, batches := plain, []*batch.Batch{newBatch(plain, count(c.rows)...)}
			if c.keys > 0 {
				f, batches = branched, bundles(branched, c.keys, c.rows)
			}
			var origins *origin.Table
			if c.origins {
				origins = origin.Consecutive(&origin.Writer{Stream: 1}, 0, c.rows)
			}
			near, far := loopback(b)
			h, deliveries := newHop(b, near, far, f, f, (*batch.Batch).Settle), make([]uint64, c.rows)
			send := func(n int) {
				var acknowledged sync.WaitGroup
				acknowledged.Go(func() {
					for range n {
						<-h.settled
					}
				})
				for i := range n {
					h.publish(batches[i%len(batches)], deliveries, origins)
				}
				acknowledged.Wait()
			}
			send(len(batches))
			measure(b, c.rows, func() { send(b.N) })
		})
	}
}

// bundles returns full bundles that cover about the given number of keys in random order. Each belongs to
// one of the two partitions of a hop.
func bundles(f Format, keys, rows int) (all []*batch.Batch) {
	var ids [2][]int64
	groups := newBatch(f, count(keys)...).Groups
	for _, id := range rand.Perm(keys) {
		list := &ids[groups[id].KeyGroup()%2]
		if *list = append(*list, int64(id)); len(*list) == rows {
			all, *list = append(all, newBatch(f, *list...)), nil
		}
	}
	return all
}
