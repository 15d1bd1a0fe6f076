// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// A stepFunc performs a step, which is numbered from 1. It is called again after an error.
type stepFunc func(step int) error

// A job performs one step after another. A job that writes applies each step to an input of the cluster,
// and then to the reference. Between two steps, both have therefore had the same changes.
type job struct {
	name string
	// interval is the least time between the starts of two steps, on average.
	interval time.Duration
	// toReference is nil for a job that only reads. Such a job is never paused.
	toCluster, toReference stepFunc
	// completed counts the steps that are done, and failures the attempts that failed.
	completed, failures atomic.Int64
	// latency is the duration of the last toCluster, with its retries, in nanoseconds.
	latency atomic.Int64
}

// load runs the jobs until the test ends.
type load struct {
	t *testing.T
	// paused keeps the writing jobs from beginning a step, and stepping is read-locked during one.
	paused   atomic.Bool
	stepping sync.RWMutex
	// loggedErrors has the messages that were logged in the current phase.
	loggedErrors sync.Map

	clerks, analysts                    []*job
	products, reviews, readings, clicks *job
}

func (l *load) jobs() []*job {
	return slices.Concat(l.clerks, l.analysts, []*job{l.products, l.reviews, l.readings, l.clicks})
}

func (tr *trial) startLoad(producer *kgo.Client, referenceURL string) {
	t := tr.t
	referenceURL += "&synchronous_commit=off"
	writeSource := func(name string, toSource stepFunc, script func(step int) string) *job {
		toReference := sqlSteps(t, referenceURL, script)
		return &job{name: name, interval: *stepInterval, toCluster: toSource, toReference: toReference}
	}
	toProducts := sqlSteps(t, tr.source.URL, changeProducts("products"))
	l := &load{
		t:        t,
		clerks:   tr.startApplication(referenceURL),
		analysts: []*job{tr.newAnalyst("shop"), tr.newAnalyst("supply")},
		products: writeSource("the writer of products", toProducts, changeProducts("erp_products")),
		reviews:  writeSource("the writer of reviews", tr.startMongoWriter(), changeReviews),
		readings: writeSource("the producer", produceReadings(t.Context(), producer), insertReadings),
		clicks:   writeSource("the writer of clicks", writeClicks(tr.Root), insertClicks),
	}
	var running sync.WaitGroup
	t.Cleanup(func() {
		producer.Close() // a record in flight ignores its context
		running.Wait()
	})
	for _, j := range l.jobs() {
		running.Go(func() { l.run(j) })
	}
	tr.load = l
}

func (l *load) run(j *job) {
	// A job makes up for a slow step with the following ones, but not for a pause or an outage.
	const maxBacklog = time.Second
	due := time.Now().Add(rand.N(j.interval + 1))
	for step := 1; l.t.Context().Err() == nil; step++ {
		time.Sleep(time.Until(due))
		if time.Since(due) > maxBacklog {
			due = time.Now().Add(-rand.N(maxBacklog))
		}
		due = due.Add(j.interval)
		l.runStep(j, step)
	}
}

func (l *load) runStep(j *job, step int) {
	if j.toReference != nil {
		for l.paused.Load() && l.t.Context().Err() == nil {
			time.Sleep(100 * time.Millisecond)
		}
		l.stepping.RLock()
		defer l.stepping.RUnlock()
	}
	began := time.Now()
	l.retry(j, j.toCluster, step)
	j.latency.Store(int64(time.Since(began)))
	if j.toReference != nil {
		l.retry(j, j.toReference, step)
	}
	j.completed.Add(1)
}

// pause waits until all writing jobs are between two steps, and keeps them there until resume.
func (l *load) pause() {
	l.paused.Store(true)
	nodes.Eventually(l.t, "the jobs complete their steps", l.stepping.TryLock)
}

func (l *load) resume() {
	l.stepping.Unlock()
	l.paused.Store(false)
}

// retry repeats a step until it succeeds or the test fails or ends. It logs each distinct error.
func (l *load) retry(j *job, perform stepFunc, step int) {
	for !l.t.Failed() {
		err := perform(step)
		if err == nil || l.t.Context().Err() != nil {
			return
		}
		j.failures.Add(1)
		message := fmt.Sprintf("%s repeats a step: %.300v", j.name, err)
		if _, logged := l.loggedErrors.LoadOrStore(message, true); !logged {
			l.t.Log(message)
		}
		time.Sleep(time.Second)
	}
}

// awaitProgress waits until every job but the blocked ones has completed three more steps.
func (l *load) awaitProgress(blocked ...*job) {
	l.t.Helper()
	goals := map[*job]int64{}
	for _, j := range l.jobs() {
		goals[j] = j.completed.Load() + 3
	}
	for _, j := range blocked {
		delete(goals, j)
	}
	for j, goal := range goals {
		nodes.Eventually(l.t, j.name+" makes progress", func() bool { return j.completed.Load() >= goal })
	}
}

// userURL returns the connection string of a user. Successive attempts go to each node in turn. Any
// goroutine may call it.
func (tr *trial) userURL(user, database string, attempt int) string {
	addresses := *tr.addresses.Load()
	return fmt.Sprintf("postgresql://%s:%s@%s/%s", user, password, addresses[attempt%len(addresses)], database)
}
