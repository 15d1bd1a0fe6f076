// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// A stepFunc writes the changes of a step, which is numbered from 1. It is called again after an error.
type stepFunc func(step int) error

// A writer applies each step to an input of the cluster, and then to the reference.
type writer struct {
	name                 string
	toInput, toReference stepFunc
	// completed counts the steps that both have, and failures the attempts that failed.
	completed, failures atomic.Int64
	// latency is the duration of the last write to the input, with its retries, in nanoseconds.
	latency atomic.Int64
}

// load runs the writers until the test ends.
type load struct {
	t *testing.T
	// paused keeps the writers from beginning a step, and stepping is read-locked during one.
	paused                     atomic.Bool
	stepping                   sync.RWMutex
	orders, products, readings *writer
}

func (l *load) writers() []*writer { return []*writer{l.orders, l.products, l.readings} }

func (tr *trial) startLoad(producer *kgo.Client, referenceURL string) {
	t := tr.t
	var urls []string
	for _, n := range tr.Nodes {
		urls = append(urls, pgclient.URL(n, "shop"))
	}
	l := &load{
		t: t,
		orders: &writer{
			name:        "the application",
			toInput:     startApplication(t, urls...),
			toReference: startApplication(t, referenceURL),
		},
		products: &writer{
			name:        "the source's writer",
			toInput:     sqlSteps(t, tr.source.URL, changeProducts("products")),
			toReference: sqlSteps(t, referenceURL, changeProducts("erp_products")),
		},
		readings: &writer{
			name:        "the producer",
			toInput:     produceReadings(t.Context(), producer),
			toReference: sqlSteps(t, referenceURL, insertReadings),
		},
	}
	var running sync.WaitGroup
	t.Cleanup(func() {
		producer.Close() // a record in flight ignores its context
		running.Wait()
	})
	for _, w := range l.writers() {
		running.Go(func() { l.run(w) })
	}
	tr.load = l
}

func (l *load) run(w *writer) {
	for step := 1; l.t.Context().Err() == nil; step++ {
		for l.paused.Load() && l.t.Context().Err() == nil {
			time.Sleep(time.Second)
		}
		l.stepping.RLock()
		began := time.Now()
		l.retry(w, w.toInput, step)
		w.latency.Store(int64(time.Since(began)))
		l.retry(w, w.toReference, step)
		w.completed.Add(1)
		l.stepping.RUnlock()
		time.Sleep(*stepInterval)
	}
}

// pause waits until all writers are between two steps. The inputs then equal the reference until resume.
func (l *load) pause() {
	l.paused.Store(true)
	nodes.Eventually(l.t, "the writers complete their steps", l.stepping.TryLock)
}

func (l *load) resume() {
	l.stepping.Unlock()
	l.paused.Store(false)
}

// retry repeats a step until it succeeds or the test fails or ends. It logs each distinct error.
func (l *load) retry(w *writer, write stepFunc, step int) {
	logged := map[string]bool{}
	for !l.t.Failed() {
		err := write(step)
		if err == nil || l.t.Context().Err() != nil {
			return
		}
		w.failures.Add(1)
		if !logged[err.Error()] {
			logged[err.Error()] = true
			l.t.Logf("%s repeats step %d: %.300v", w.name, step, err)
		}
		time.Sleep(time.Second)
	}
}

// awaitProgress waits until every writer but the blocked one has completed three more steps.
func (l *load) awaitProgress(blocked ...*writer) {
	l.t.Helper()
	goals := map[*writer]int64{}
	for _, w := range l.writers() {
		goals[w] = w.completed.Load() + 3
	}
	for _, w := range blocked {
		delete(goals, w)
	}
	for w, goal := range goals {
		nodes.Eventually(l.t, w.name+" makes progress", func() bool { return w.completed.Load() >= goal })
	}
}

// startApplication starts testdata/application.py. Its attempts go to each URL in turn.
func startApplication(t *testing.T, urls ...string) stepFunc {
	python := filepath.Join(servers.PostgresClients(t), "bin", "python")
	c := exec.CommandContext(t.Context(), python, "testdata/application.py")
	c.Stderr = t.Output()
	requests, responses := nodes.Must(c.StdinPipe()), bufio.NewScanner(nodes.Must(c.StdoutPipe()))
	nodes.NoError(t, c.Start())
	t.Cleanup(func() { _ = c.Wait() })
	attempts := 0
	return func(step int) error {
		attempts++
		fmt.Fprintln(requests, step, urls[attempts%len(urls)])
		if !responses.Scan() && t.Context().Err() == nil {
			t.Error("the application has ended")
		}
		if responses.Text() != "ok" {
			return errors.New(responses.Text())
		}
		return nil
	}
}

// sqlSteps runs the script of each step as one transaction in PostgreSQL, and reconnects if necessary.
func sqlSteps(t *testing.T, url string, script func(step int) string) stepFunc {
	conn := nodes.Must(pgx.Connect(t.Context(), url))
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return func(step int) error {
		if conn.IsClosed() {
			next, err := pgx.Connect(t.Context(), url)
			if err != nil {
				return err
			}
			conn = next
		}
		_, err := conn.Exec(t.Context(), script(step))
		return err
	}
}

// changeProducts returns idempotent scripts that delete one product and upsert another.
func changeProducts(table string) func(step int) string {
	return func(step int) string {
		return fmt.Sprintf(`DELETE FROM %[1]s WHERE id = %[2]d;
			INSERT INTO %[1]s (id, category, price) VALUES (%[3]d, 'c%[4]d', %[5]d.25)
			ON CONFLICT (id) DO UPDATE SET category = excluded.category, price = excluded.price`,
			table, step*3%50, step*7%200, step%12, step%89)
	}
}

// readingsOf returns the records of a step as JSON.
func readingsOf(step int) (records []string) {
	const perStep, shops = 20, 8
	for id := step * perStep; id < (step+1)*perStep; id++ {
		date := time.Date(2026, 1, 1, 0, 0, id, 0, time.UTC).Format(time.RFC3339)
		records = append(records, fmt.Sprintf(`{"id":%d,"shop":%d,"location":"shop %[2]d","date":%q,"temp_max":%d}`,
			id, id%shops, date, id%41))
	}
	return records
}

// produceReadings relies on the client, which retries without limit and without duplicates.
func produceReadings(ctx context.Context, producer *kgo.Client) stepFunc {
	return func(step int) error {
		var records []*kgo.Record
		for i, value := range readingsOf(step) {
			records = append(records, &kgo.Record{Topic: "readings", Key: fmt.Append(nil, i), Value: []byte(value)})
		}
		return producer.ProduceSync(ctx, records...).FirstErr()
	}
}

func insertReadings(step int) string {
	records := strings.Join(readingsOf(step), ",")
	return "INSERT INTO readings SELECT * FROM json_populate_recordset(NULL::readings, '[" + records + "]')"
}
