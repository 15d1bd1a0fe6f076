// SPDX-License-Identifier: Apache-2.0

package fileconn_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/connectors/file/fileconn"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
)

// keeper does what an ingestor does with the partitions of a pattern. It stands between the host and the recorder.
type keeper struct {
	world
	connector.SourceEvents
	plan connector.SourcePlan
	src  *conformance.Source

	mu     sync.Mutex
	stored map[uint32]connector.Partition
	unread map[string]string
	gaps   []connector.Gap
}

// eachBound runs a test with files that stay open, and with files that are opened whenever they are read.
func eachBound(t *testing.T, test func(w world)) {
	t.Parallel()
	for _, open := range []int64{100, 0} {
		t.Run(fmt.Sprint(open, " open"), func(t *testing.T) {
			w := newWorld(t)
			w.host = hostOf(t, w.root, fileconn.ConnectorAt(osclock.Mono, open))
			test(w)
		})
	}
}

func (w world) keep(plan connector.SourcePlan) *keeper {
	k := &keeper{world: w, plan: plan}
	k.plan.Partitions = func(context.Context) (all []connector.Partition, _ error) {
		k.mu.Lock()
		defer k.mu.Unlock()
		for _, number := range slices.Sorted(maps.Keys(k.stored)) {
			all = append(all, k.stored[number])
		}
		return all, nil
	}
	k.start()
	w.Cleanup(func() { k.src.Close() })
	return k
}

func (k *keeper) start() {
	var err error
	k.src, err = conformance.OpenSource(k.T, k, k.plan)
	k.must(err)
}

// away does something while the source is closed.
func (k *keeper) away(do func()) {
	k.src.Close()
	do()
	k.start()
}

func (k *keeper) OpenSource(ctx context.Context, plan connector.SourcePlan, events connector.SourceEvents) (connector.SourceSession, error) {
	k.SourceEvents = events
	return k.host.OpenSource(ctx, plan, k)
}

func (k *keeper) SourceState(st connector.SourceStatus) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if st.State == connector.Open {
		k.stored, k.unread = make(map[uint32]connector.Partition), make(map[string]string)
		for _, p := range st.Partitions {
			k.stored[p.Number] = p
		}
	}
	k.SourceEvents.SourceState(st)
}

func (k *keeper) SourceNotice(_ uint64, n connector.Notice) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range n.Partitions {
		p.Position = k.stored[p.Number].Position
		k.stored[p.Number] = p
	}
	for _, number := range n.Retired {
		delete(k.stored, number)
	}
	maps.Copy(k.unread, n.Unread)
	k.gaps = append(k.gaps, n.Gaps...)
}

// took takes these lines; all of them are durable then.
func (k *keeper) took(want ...string) []conformance.Row {
	k.Helper()
	rows := k.world.took(k.src, want...)
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, r := range rows {
		p, ok := k.stored[connector.PartitionOf([]byte(r.Position))]
		if !ok {
			k.Fatalf("%q is of no partition", r.Payload)
		}
		p.Position = []byte(r.Position)
		k.stored[p.Number] = p
		k.src.Session.Acknowledge(r.Epoch, p.Position)
	}
	return rows
}

// lists waits until the partitions have these names; one that is left out has a ! before its name.
func (k *keeper) lists(want string) {
	k.Helper()
	for enough := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		var names []string
		k.mu.Lock()
		for _, p := range k.stored {
			if p.Name != "" {
				names = append(names, p.Name)
			}
		}
		for name, why := range k.unread {
			if why != "" {
				names = append(names, "!"+name)
			}
		}
		k.mu.Unlock()
		if slices.Sort(names); strings.Join(names, " ") == want {
			return
		}
		if time.Now().After(enough) {
			k.Fatalf("partitions %q, want %s", names, want)
		}
	}
}

// grow appends to a file and closes it.
func (w world) grow(name, text string) {
	f := w.log(name)
	w.say(f, text)
	w.must(f.Close())
}
