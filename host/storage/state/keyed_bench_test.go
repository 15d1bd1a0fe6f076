// SPDX-License-Identifier: Apache-2.0

package state

import (
	"encoding/binary"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/test/kit/usage"
)

// dedupLoad adds keys as a deduplicator does, with one commit in flight.
type dedupLoad struct {
	t        testing.TB
	log      keyed.Log
	tables   *keyed.Tables
	branched bool
	inFlight chan error
	peak     int64
}

// insert adds key i unless it exists, and reports whether it was new.
func (l *dedupLoad) insert(i int) bool {
	var key *batch.Key
	if l.branched {
		key = numberedKey(i)
	}
	b := l.tables.Open(key)
	if l.branched {
		l.tables.Touch(b, int64(i))
	}
	var subkey [16]byte
	binary.BigEndian.PutUint64(subkey[:], uint64(i)*0x9e3779b97f4a7c15)
	value, created := l.tables.Insert(b, 1, subkey[:], 24)
	if created {
		binary.LittleEndian.PutUint64(value, uint64(i))
	}
	if i%4096 == 4095 {
		l.commit()
	}
	return created
}

func (l *dedupLoad) commit() {
	if l.inFlight != nil {
		require.NoError(l.t, <-l.inFlight)
	}
	done := make(chan error, 1)
	l.inFlight = done
	if !l.tables.Commit(func(err error) { done <- err }) {
		l.inFlight = nil
	}
	l.peak = max(l.peak, l.tables.Stats().Memory)
}

func newDedupLoad(t testing.TB, s *Store, branched bool) *dedupLoad {
	logs, err := s.OpenKeyed(t.Context(), counter, 1)
	require.NoError(t, err)
	tables, err := keyed.Load(keyed.Config{Layouts: keyedLayouts, Log: logs[0]})
	require.NoError(t, err)
	return &dedupLoad{t: t, log: logs[0], tables: tables, branched: branched}
}

// BenchmarkKeyedInsert reports the CPU time of the whole process per new durable key.
func BenchmarkKeyedInsert(b *testing.B) {
	s, err := Open(b.TempDir(), Options{})
	require.NoError(b, err)
	defer s.Close()
	l, began := newDedupLoad(b, s, false), usage.CPUTime()
	for i := range b.N {
		l.insert(i)
	}
	l.commit()
	l.commit()
	b.ReportMetric(float64(usage.CPUTime()-began)/float64(b.N), "cpu-ns/key")
}

// BenchmarkKeyedTimers holds each row behind two timers in one of 1,000 branches, as a reorderer does.
// It reports the CPU time of the whole process per row.
func BenchmarkKeyedTimers(b *testing.B) {
	const round, heldRounds = 1000, 100
	s, err := Open(b.TempDir(), Options{})
	require.NoError(b, err)
	defer s.Close()
	l, began := newDedupLoad(b, s, true), usage.CPUTime()
	var branches [round]keyed.Branch
	for i := range branches {
		branches[i] = l.tables.Open(numberedKey(i))
	}
	var subkey [16]byte
	for i := range b.N {
		now, branch := int64(i/round), branches[i%round]
		binary.BigEndian.PutUint64(subkey[:], uint64(i))
		l.tables.Put(branch, 0, subkey[:], make([]byte, 64))
		l.tables.SetTimer(keyed.Timer{Clock: keyed.EventTime, At: int64(i), Branch: branch, Subkey: subkey[:8]})
		l.tables.SetTimer(keyed.Timer{Clock: keyed.DomainTime, At: now, Branch: branch, Subkey: subkey[:]})
		if i%round != round-1 {
			continue
		}
		for {
			t, ok := l.tables.PopTimer(keyed.DomainTime, now-heldRounds)
			if !ok {
				break
			}
			l.tables.Scan(t.Branch, 0, nil, nil, false, func(subkey, _ []byte) bool {
				l.tables.Delete(t.Branch, 0, subkey)
				return false
			})
			at := int64(binary.BigEndian.Uint64(t.Subkey))
			l.tables.ClearTimer(keyed.Timer{Clock: keyed.EventTime, At: at, Branch: t.Branch, Subkey: t.Subkey[:8]})
		}
		l.tables.NextTimer(keyed.EventTime)
		if now%8 == 0 {
			l.commit()
		}
	}
	b.ReportMetric(float64(usage.CPUTime()-began)/float64(b.N), "cpu-ns/row")
}

func numberedKey(i int) *batch.Key {
	text := `{"id":` + strconv.Itoa(i) + `}`
	return &batch.Key{Branch: "b", Text: text, Hash: batch.HashKey("b", text)}
}

// TestManyKeysUnderAMemoryLimit has 10 million keys under 256 MiB in the soak, or NERVIX_KEYS of them
// under a proportional limit.
func TestManyKeysUnderAMemoryLimit(t *testing.T) {
	keys, _ := strconv.Atoi(os.Getenv("NERVIX_KEYS"))
	if keys == 0 && !soak.On() {
		t.Skip("set NERVIX_SOAK=1")
	}
	if keys == 0 {
		keys = 10_000_000
	}
	limit := int64(keys) * (256 << 20) / 10_000_000
	for _, shape := range []string{"table", "branches"} {
		t.Run(shape, func(t *testing.T) {
			dir := t.TempDir()
			s, err := Open(dir, Options{KeyedMemory: limit})
			require.NoError(t, err)
			defer mustClose(t, s)
			l, began := newDedupLoad(t, s, shape == "branches"), usage.CPUTime()
			report := func(phase string) (disk int64) {
				l.commit()
				l.commit()
				var m runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&m)
				disk = tableBytesIn(dir)
				t.Logf("%s: %v CPU, heap %d MiB, peak of tables %d MiB, disk %d MiB, %+v",
					phase, usage.CPUTime()-began, m.HeapAlloc>>20, l.peak>>20, disk>>20, l.tables.Stats())
				began = usage.CPUTime()
				return disk
			}
			for i := range keys {
				if !l.insert(i) {
					t.Fatalf("key %d exists", i)
				}
			}
			full := report("insert")
			if l.peak > limit*3/2 {
				t.Errorf("the tables took %d MiB", l.peak>>20)
			}
			l.log.Close()
			l = newDedupLoad(t, s, l.branched)
			report("reopen")
			for i := 0; i < keys; i += 1000 {
				if l.insert(i) {
					t.Fatalf("key %d is lost", i)
				}
			}
			report("look up every 1000th")
			for n := 1; ; n++ {
				b, ok := l.tables.Idle(int64(keys))
				if !ok {
					break
				}
				l.tables.Drop(b)
				if n%4096 == 0 {
					l.commit()
				}
			}
			for l.tables.Expire(1, int64(keys), 4096) {
				l.commit()
			}
			report("expire")
			for deadline := time.Now().Add(10 * time.Minute); tableBytesIn(dir) > full/10 || l.tables.Stats().Memory > 4<<20; l.commit() {
				time.Sleep(time.Second)
				if time.Now().After(deadline) {
					t.Fatalf("%d MiB of disk are left, and %+v", tableBytesIn(dir)>>20, l.tables.Stats())
				}
			}
			report("idle")
			if l.tables.Count(1) != 0 {
				t.Errorf("%d keys are left", l.tables.Count(1))
			}
		})
	}
}

func tableBytesIn(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && (filepath.Ext(path) == ".sst" || strings.HasPrefix(e.Name(), segmentFilePrefix)) {
			if info, err := e.Info(); err == nil {
				size += info.Size()
			}
		}
		return nil
	})
	return size
}
