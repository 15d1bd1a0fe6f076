// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/storage/state"
)

func noise(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b)
	return b
}

// saveWhile lets branches save without guests, each waiting for its own write, from their second checkpoint until during has returned.
func saveWhile(s *state.Store, branches, size int, during func()) (saved int, took float64) {
	var count atomic.Int64
	var again atomic.Bool
	var running sync.WaitGroup
	content, saves := noise(size), make([]func(), branches)
	for i := range saves {
		place := operator.StateKey{
			Domain: "bench", Processor: "copying", Branch: fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, i))),
		}
		c := operator.Checkpoint{State: content}
		done := func(err error) {
			check(err)
			if count.Add(1); again.Load() {
				saves[i]()
			} else {
				running.Done()
			}
		}
		saves[i] = func() { c.Revision++; s.PutCheckpoint(place, c, done) }
	}
	run := func(during func()) {
		running.Add(branches)
		for _, save := range saves {
			save()
		}
		during()
		again.Store(false)
		running.Wait()
	}
	run(func() {})
	again.Store(true)
	took = seconds(func() { run(during) })
	return int(count.Load()) - branches, took
}

func pause(d time.Duration) { check(osclock.Wait(context.Background(), d)) }
