// SPDX-License-Identifier: Apache-2.0

package junction_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/junction"
	"github.com/nervix-go/nervix/host/operator/nodetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const base = `
CREATE SCHEMA reading (bed STRING, wet F64, n I64 OPTIONAL);
CREATE SCHEMA alarm (bed STRING, level I64);
CREATE SCHEMA bed_key (bed STRING);
CREATE SCHEMA flaw (ref STRING, code STRING, op STRING, why STRING, key STRING, bed STRING OPTIONAL, level I64 OPTIONAL, step U32 OPTIONAL, seen DATETIME OPTIONAL);
CREATE BRANCH by_bed SCHEMA bed_key TTL 1m;
CREATE RELAY readings SCHEMA reading BRANCHED BY by_bed CAPACITY 4;
CREATE RELAY more SCHEMA reading BRANCHED BY by_bed CAPACITY 4;
CREATE RELAY copies SCHEMA reading BRANCHED BY by_bed CAPACITY 4;
CREATE RELAY alarms SCHEMA alarm BRANCHED BY by_bed CAPACITY 4;
CREATE RELAY flaws SCHEMA flaw BRANCHED BY by_bed CAPACITY 4;
`

const (
	toCopies = " TO copies INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR IGNORE "
	slow     = " FLUSH EACH 1s MAX BATCH SIZE 1MiB "
)

// bench is one running junction.
type bench struct {
	*nodetest.World
	j *junction.Junction
}

// run builds the junction of a text and calls use in a bubble.
func run(t *testing.T, lanes int, text string, use func(b *bench)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := nodetest.New(t, base+text, lanes)
		plan := w.Graph.OfKind(ident.KindJunction)[0]
		j := junction.New(junction.Config{
			Plan: plan, Targets: w.Targets(plan), Clock: w.Clock, Lanes: w.Exec, Benches: w.Benches, Alloc: w.Heap, Log: w.Log,
		})
		w.Connect(plan, j.Node())
		stop := w.Upkeep(j.Node().Touch, func(int64) { j.Node().Scan() })
		defer func() {
			j.Node().Close(errEnd)
			j.Node().Abandon(errEnd)
			stop()
			w.Close()
		}()
		use(&bench{w, j})
	})
}

var errEnd = errors.New("the test is over")

func (b *bench) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
