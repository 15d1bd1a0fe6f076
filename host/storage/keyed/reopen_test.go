// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"math"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

// nextLog succeeds any other.
type nextLog struct{ *filteredLog }

func (nextLog) Succeeds(Log) bool { return true }

// reopen makes all changes durable, and moves the memory of each lane to a new log.
func (x *trial) reopen() {
	for lane, s := range x.lanes {
		commit(x.t, s)
		x.store.Sync(math.MaxInt)
		x.durable[lane] = x.current[lane].clone()
	}
	for lane, log := range x.store.Open(len(x.lanes)) {
		c := x.lanes[lane].config
		c.Log = nextLog{&filteredLog{Log: log, store: x.store}}
		next, err := Reopen(c, x.lanes[lane])
		require.NoError(x.t, err)
		x.lanes[lane] = next
	}
}

func TestReopenLoadsUnlessMemoryEqualsTheLog(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Tables, *Config)
		loads  bool
	}{
		"unchanged":     {func(*Tables, *Config) {}, false},
		"uncommitted":   {func(s *Tables, _ *Config) { s.Put(Shared(0), 0, nil, []byte("lost")) }, true},
		"unrelated log": {func(_ *Tables, c *Config) { c.Log = c.Log.(nextLog).Log }, true},
		"other lanes":   {func(_ *Tables, c *Config) { c.Lanes = 2 }, true},
		"other tables":  {func(_ *Tables, c *Config) { c.Layouts = c.Layouts[:1] }, true},
	} {
		t.Run(name, func(t *testing.T) {
			store := NewMemory()
			previous := load(t, store.Open(1)[0])
			previous.Put(Shared(0), 0, nil, []byte("stored"))
			commit(t, previous)
			walk := previous.StartWalk(0, func() bool { return false })

			log := &countingLog{Log: store.Open(1)[0]}
			config := Config{Layouts: layouts, Form: form, Log: nextLog{&filteredLog{Log: log, store: store}}}
			c.change(previous, &config)
			next, err := Reopen(config, previous)
			require.NoError(t, err)
			require.Equal(t, log.reads > 0, c.loads)
			require.Equal(t, walk.Reads(next), false)
			value, _ := next.Get(Shared(0), 0, nil)
			require.Equal(t, string(value), "stored")
		})
	}
}
