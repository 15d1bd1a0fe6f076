// SPDX-License-Identifier: Apache-2.0

package emitter_test

import (
	"io"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/rowstream"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/emitter"
	"github.com/nervix-go/nervix/host/wire"
)

const toClient = base + `CREATE EMITTER sink FROM readings TO CLIENT SCHEMA reading MODE ACK SEQUENTIAL ACK TIMEOUT 1h
  RETRY POLICY BACKOFF 10s MAX 15s INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;`

func noSinks(*bench) connector.Sinks { return nil }

// connect adds a consumer whose frames are discarded.
func (b *bench) connect() (c *emitter.Consumer, disconnect func()) {
	out, written := rowstream.NewOutbox(), make(chan error)
	go func() { written <- out.WriteAll(io.Discard) }()
	c = b.e.Connect(out, 1<<20)
	return c, func() {
		c.Close()
		out.Close()
		<-written
	}
}

// inFlightAfter lets time pass and checks the number of deliveries that consumers have.
func (b *bench) inFlightAfter(d time.Duration, want int) {
	b.T.Helper()
	if b.pass(d); b.e.Observe().Clients.InFlight != want {
		b.T.Fatalf("got %+v, want %d in flight", b.e.Observe().Clients, want)
	}
}

func TestDeliveriesWaitForTheLease(t *testing.T) {
	lapsed := func(b *bench) connector.Sinks {
		b.lease = connector.NewLease(osclock.Boot())
		return nil
	}
	runWith(t, toClient, lapsed, func(b *bench) {
		_, disconnect := b.connect()
		defer disconnect()
		b.put(rows("a")...)
		b.inFlightAfter(time.Second, 0)
		b.lease.Extend(osclock.Boot().Add(time.Hour))
		b.inFlightAfter(time.Second, 1)
	})
}

func TestNackBacksOff(t *testing.T) {
	runWith(t, toClient, noSinks, func(b *bench) {
		c, disconnect := b.connect()
		defer disconnect()
		b.put(rows("a")...)
		b.inFlightAfter(time.Second, 1)
		for n, backoff := range []time.Duration{10 * time.Second, 15 * time.Second} {
			c.Answer(b.T.Context(), wire.RowsAnswer{Verb: wire.VerbNack, First: 1, Count: 1, Attempt: uint32(n + 1)})
			b.inFlightAfter(backoff-time.Second, 0)
			b.inFlightAfter(2*time.Second, 1)
		}
	})
}

func TestOnlyTheReceiverAcknowledges(t *testing.T) {
	runWith(t, toClient, noSinks, func(b *bench) {
		receiver, disconnect := b.connect()
		defer disconnect()
		fate := b.put(rows("a")...)
		b.inFlightAfter(time.Second, 1)
		other, disconnect := b.connect()
		defer disconnect()
		ack := wire.RowsAnswer{Verb: wire.VerbAck, First: 1, Count: 1, Attempt: 1}
		other.Answer(b.T.Context(), ack)
		b.inFlightAfter(time.Second, 1)
		receiver.Answer(b.T.Context(), ack)
		b.inFlightAfter(time.Second, 0)
		fate.Want(b.T, true)
	})
}
