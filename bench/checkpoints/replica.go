// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"runtime/pprof"
	"sync"
	"sync/atomic"

	"github.com/quic-go/quic-go"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/replica"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/test/kit/usage"
)

const (
	replicaStateBytes = 128 << 10
	replicaBranches   = 64
)

// traffic is what one way of moving bytes achieved in each round.
type traffic struct{ rate, cpu samples }

// measure runs move, which tells how many states it moved before a deadline.
func (t *traffic) measure(b *bench, move func(osclock.Deadline) int64) {
	var states int64
	before := usage.CPUTime().Seconds()
	took := seconds(func() { states = move(osclock.After(2 * b.span)) })
	bytes := float64(states * replicaStateBytes)
	t.rate, t.cpu = append(t.rate, bytes/1e6/took), append(t.cpu, (usage.CPUTime().Seconds()-before)/bytes*1e9)
}

// forgetful takes every checkpoint as durable at once, which leaves checksums, frames, the link and the confirmations.
type forgetful struct{ *state.Store }

func (forgetful) PutRecord(_ state.Record, done func(error))  { done(nil) }
func (forgetful) CopyRecord(_ state.Record, done func(error)) { done(nil) }

// replica measures checkpoints to another node. Both ends share this process, its cores and its disk.
func (b *bench) replica() {
	var raw, wire, alone, durable traffic
	for range b.rounds {
		b.rawQUIC(&raw)
		b.inStore(func(first *state.Store, _ string) {
			b.inStore(func(second *state.Store, _ string) {
				b.replicate(&wire, forgetful{first}, forgetful{second})
				// Select this part of a profile with pprof -tagfocus durable.
				pprof.Do(context.Background(), pprof.Labels("part", "durable"), func(context.Context) {
					b.replicate(&durable, first, second)
				})
			})
		})
		b.inStore(func(s *state.Store, _ string) { alone.measure(b, checkpointsOf(s.PutCheckpoint)) })
	}
	fmt.Printf("| %d branches of %d KiB | MB/s | CPU-s/GB, both ends |\n| --- | --- | --- |\n", replicaBranches, replicaStateBytes>>10)
	names := []string{"raw QUIC", "to a replica, without stores", "one store alone", "to a replica, fsynced in both stores"}
	for i, t := range []traffic{raw, wire, alone, durable} {
		fmt.Printf("| %s | %v | %s |\n", names[i], t.rate, t.cpu.fine())
	}
	fmt.Printf("\nDurable replication reaches %.2f of raw QUIC's throughput, and %.2f of its bytes per CPU-second.\n",
		durable.rate.quantile(0.5)/raw.rate.quantile(0.5), raw.cpu.quantile(0.5)/durable.cpu.quantile(0.5))
}

func (b *bench) replicate(t *traffic, stores ...replica.Store) {
	p := newPair(stores...)
	defer p.close()
	_, d := p.commit(1, replicated)
	primary := must(p.copies[0].Own(context.Background(), d, 0))
	<-p.complete
	t.measure(b, checkpointsOf(func(at operator.StateKey, c operator.Checkpoint, done func(error)) {
		primary.Put(at, c, 1, done)
	}))
}

// checkpointsOf lets each branch wait for its own checkpoint.
func checkpointsOf(put func(operator.StateKey, operator.Checkpoint, func(error))) func(osclock.Deadline) int64 {
	value := noise(replicaStateBytes)
	return func(end osclock.Deadline) int64 {
		var states atomic.Int64
		var branches sync.WaitGroup
		for i := range replicaBranches {
			branches.Go(func() {
				at, answer := operator.StateKey{Domain: "bench", Processor: "p", Branch: fmt.Sprintf("%064x", i)},
					make(chan error, 1)
				for end.Left() > 0 {
					put(at, operator.Checkpoint{State: value, Revision: uint64(states.Add(1))}, func(err error) { answer <- err })
					check(<-answer)
				}
			})
		}
		branches.Wait()
		return states.Load()
	}
}

// rawQUIC writes to one stream whose reader throws everything away.
func (b *bench) rawQUIC(t *traffic) {
	ctx := context.Background()
	config := &quic.Config{InitialStreamReceiveWindow: 6 << 20, InitialConnectionReceiveWindow: 15 << 20}
	secure := &tls.Config{Certificates: []tls.Certificate{newAuthority()}, NextProtos: []string{"bench"}, InsecureSkipVerify: true}
	listener := must(quic.ListenAddr("127.0.0.1:0", secure, config))
	defer listener.Close()
	near := must(quic.DialAddr(ctx, listener.Addr().String(), secure, config))
	defer near.CloseWithError(0, "")
	far, value := must(listener.Accept(ctx)), noise(replicaStateBytes)
	t.measure(b, func(end osclock.Deadline) (states int64) {
		var reader sync.WaitGroup
		defer reader.Wait()
		reader.Go(func() {
			must(io.CopyBuffer(struct{ io.Writer }{io.Discard}, must(far.AcceptUniStream(ctx)), make([]byte, replicaStateBytes)))
		})
		s := must(near.OpenUniStream())
		for ; end.Left() > 0; states++ {
			must(s.Write(value))
		}
		check(s.Close())
		return states
	})
}
