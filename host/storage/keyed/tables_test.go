// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

const (
	hashed Table = iota
	ordered
	expiring
)

var (
	layouts = []Layout{Hashed, Ordered, Expiring}
	form    = batch.NewKeyForm("by_k", types.NewSchema("k", []types.Field{{Name: "k", Type: types.Type{Scalar: types.String}}}))
)

func keyOf(n int) *batch.Key {
	s := strconv.Itoa(n)
	return form.Unpack(`{"k":"`+s+`"}`, append([]byte{byte(len(s) + 1)}, s...))
}

func load(t testing.TB, log Log) *Tables {
	t.Helper()
	s, err := Load(Config{Layouts: layouts, Form: form, Log: log})
	require.NoError(t, err)
	return s
}

func commit(t testing.TB, s *Tables) {
	t.Helper()
	s.Commit(func(err error) {
		require.NoError(t, err)
	})
}

type modelTimer struct {
	clock  Clock
	at     int64
	subkey string
}

type modelBranch struct {
	handle  Branch
	tables  [3]map[string]string
	timers  map[modelTimer]bool
	touched int64 // 0 if never
}

// model is the state of some branches, by the number of their key.
type model map[int]*modelBranch

func (m model) clone() model {
	c := make(model, len(m))
	for n, b := range m {
		copied := *b
		copied.timers = maps.Clone(b.timers)
		for t := range b.tables {
			copied.tables[t] = maps.Clone(b.tables[t])
		}
		c[n] = &copied
	}
	return c
}

// trial applies random operations to lanes and to a model of each.
type trial struct {
	t        *testing.T
	r        *rand.Rand
	store    *Memory
	lanes    []*Tables
	current  []model
	durable  []model
	branches int
	subkeys  int
	now      int64
	expired  int64 // entries of the expiring table before this time may be gone
	spilled  bool
}

func TestTablesEqualAModel(t *testing.T) {
	ran, spilled := 0, 0
	for seed := range soak.Seeds(8, 400) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			x := &trial{t: t, r: r, store: NewMemory(), now: 1}
			shape := [][2]int{{1, 1500}, {3, 400}, {40, 12}, {600, 3}}[seed%4]
			x.branches, x.subkeys, x.store.Manual = shape[0], shape[1], true
			for range 4 {
				x.restart()
				for i := range 25 {
					x.round()
					if i%10 == 9 {
						x.reopen()
					}
				}
				for lane := range x.lanes {
					x.verify(lane)
				}
			}
			if ran++; x.spilled {
				spilled++
			}
		})
	}
	if ran == soak.Count(8, 400) && spilled < ran/2 {
		t.Errorf("only %d of %d trials spilled", spilled, ran)
	}
}

// restart loses the deltas that are not durable, and loads the rest into a new number of lanes.
func (x *trial) restart() {
	n := 1 + x.r.IntN(3)
	x.store.Limit = []int64{0, 1, 1, 200 << 10}[x.r.IntN(4)]
	all := x.durable
	x.lanes, x.current, x.durable = make([]*Tables, n), make([]model, n), make([]model, n)
	for lane, log := range x.store.Open(n) {
		if n > 1 {
			log = &filteredLog{Log: log, store: x.store}
		}
		var err error
		if x.lanes[lane], err = Load(Config{Layouts: layouts, Form: form, Lane: lane, Lanes: n, Log: log}); err != nil {
			x.t.Fatal(err)
		}
		x.durable[lane] = model{}
		for _, m := range all {
			for k, b := range m {
				if int(b.handle.Group())%n == lane {
					x.durable[lane][k] = b
				}
			}
		}
		x.current[lane] = x.durable[lane].clone()
		if x.r.IntN(2) == 0 {
			x.verify(lane)
		}
	}
}

func (x *trial) round() {
	groups := make([]batch.Group, x.r.IntN(20))
	for i := range groups {
		groups[i].Key = keyOf(x.r.IntN(2 * x.branches))
	}
	x.lanes[x.r.IntN(len(x.lanes))].Prefetch(groups)
	for range x.r.IntN(200) {
		x.operate()
	}
	for lane, s := range x.lanes {
		if x.r.IntN(4) == 0 {
			continue
		}
		committed := x.current[lane].clone()
		s.Commit(func(err error) {
			require.NoError(x.t, err)
			x.durable[lane] = committed
		})
		x.spilled = x.spilled || s.Stats().Spilled > 0
	}
	if x.store.Sync(x.r.IntN(6)); x.r.IntN(3) == 0 {
		x.store.Compact()
	}
}

func (x *trial) subkey() []byte {
	n := x.r.IntN(x.subkeys)
	return []byte(strconv.Itoa(n) + "\x00\xff\xff\xff\xff\xff\xff\xff"[:n%9])[min(n%50, 1)^1:]
}

func (x *trial) value() []byte {
	size := 8 + x.r.IntN(3)*70
	if x.r.IntN(100) == 0 {
		size = largeBytes - 20 + x.r.IntN(40)
	}
	v := make([]byte, size)
	binary.LittleEndian.PutUint64(v, uint64(x.now+x.r.Int64N(50)))
	v[size-1] ^= byte(x.r.IntN(256)) * byte(min(size-8, 1))
	return v
}

func (x *trial) operate() {
	x.now++
	n := x.r.IntN(x.branches)
	key := keyOf(n)
	lane := int(GroupOf(key)) % len(x.lanes)
	s, m := x.lanes[lane], x.current[lane]
	if b, ok := s.Find(key); ok != (m[n] != nil) || ok && b != m[n].handle {
		x.t.Fatalf("Find(%d) = %x, %v", n, b, ok)
	}
	if m[n] == nil {
		m[n] = &modelBranch{handle: s.Open(key), tables: [3]map[string]string{{}, {}, {}}, timers: map[modelTimer]bool{}}
	}
	mb, b, t, subkey := m[n], m[n].handle, Table(x.r.IntN(3)), x.subkey()
	timer := modelTimer{Clock(x.r.IntN(2)), x.r.Int64N(40) - 20, string(subkey)}
	switch op := x.r.IntN(1000); {
	case op < 250:
		v := x.value()
		s.Put(b, t, subkey, v)
		mb.tables[t][string(subkey)] = string(v)
	case op < 400:
		existed := x.get(s, mb, t, subkey)
		v, created := s.Update(b, t, subkey, 9)
		if created == existed || created && !bytes.Equal(v, make([]byte, 9)) || !created && string(v) != mb.tables[t][string(subkey)] {
			x.t.Fatalf("Update(%q) = %.20q, %v", subkey, v, created)
		}
		binary.LittleEndian.PutUint64(v, uint64(x.now))
		mb.tables[t][string(subkey)] = string(v)
	case op < 500:
		s.Delete(b, t, subkey)
		delete(mb.tables[t], string(subkey))
	case op < 600:
		x.get(s, mb, t, subkey)
	case op < 660:
		x.scan(s, mb, t%2, x.r.IntN(20) == 0)
	case op < 780:
		s.SetTimer(Timer{timer.clock, timer.at, b, subkey})
		mb.timers[timer] = true
	case op < 810:
		if all := slices.SortedFunc(maps.Keys(mb.timers), compareTimers); len(all) > 0 {
			timer = all[x.r.IntN(len(all))]
		}
		s.ClearTimer(Timer{timer.clock, timer.at, b, []byte(timer.subkey)})
		delete(mb.timers, timer)
	case op < 860:
		x.pop(lane, timer.clock, timer.at)
	case op < 940:
		s.Touch(b, x.now)
		mb.touched = x.now
	case op < 970:
		x.idlest(lane)
	case op < 980:
		x.expired = max(x.expired, x.now-x.r.Int64N(3000))
		s.Expire(expiring, x.expired, 1+x.r.IntN(100))
	case x.r.IntN(1+x.subkeys/10) == 0:
		s.Drop(b)
		delete(m, n)
	}
}

func compareTimers(a, b modelTimer) int {
	return cmp.Or(cmp.Compare(a.clock, b.clock), cmp.Compare(a.at, b.at), cmp.Compare(a.subkey, b.subkey))
}

func (x *trial) get(s *Tables, mb *modelBranch, t Table, subkey []byte) bool {
	got, ok := s.Get(mb.handle, t, subkey)
	want, exists := mb.tables[t][string(subkey)]
	if !ok && exists && t == expiring && timeOf([]byte(want)) < x.expired {
		return false
	}
	if ok != exists || string(got) != want {
		x.t.Fatalf("Get(%x, %d, %q) = %.20q, %v; want %.20q, %v", mb.handle, t, subkey, got, ok, want, exists)
	}
	return ok
}

// scan compares a random range. If destructive is set, it deletes or updates what it visits.
func (x *trial) scan(s *Tables, mb *modelBranch, t Table, destructive bool) {
	var from, to []byte
	if x.r.IntN(2) == 0 {
		from = x.subkey()
	}
	if x.r.IntN(2) == 0 {
		to = x.subkey()
	}
	want := slices.DeleteFunc(slices.Sorted(maps.Keys(mb.tables[t])), func(k string) bool {
		return k < string(from) || to != nil && k >= string(to)
	})
	descending, limit := x.r.IntN(3) == 0, 1+x.r.IntN(x.subkeys)
	if descending {
		slices.Reverse(want)
	}
	var got []string
	visit := func(subkey, value []byte) bool {
		if got = append(got, string(subkey)); string(value) != mb.tables[t][string(subkey)] {
			x.t.Fatalf("Scan has %q = %.20q", subkey, value)
		}
		if destructive && x.r.IntN(2) == 0 {
			delete(mb.tables[t], string(subkey))
			s.Delete(mb.handle, t, subkey)
		} else if destructive && t == ordered && x.r.IntN(20) == 0 {
			x.scan(s, mb, hashed, false)
		}
		return len(got) < limit
	}
	if !descending && !destructive && len(want)%2 == 0 {
		s.ReadRange(mb.handle, t, from, to, visit)
	} else {
		s.Scan(mb.handle, t, from, to, descending, visit)
	}
	if want = want[:min(limit, len(want))]; !slices.Equal(got, want) {
		x.t.Fatalf("Scan(%q, %q, %v) = %q, want %q", from, to, descending, got, want)
	}
}

func (x *trial) pop(lane int, c Clock, until int64) bool {
	s, earliest := x.lanes[lane], int64(math.MaxInt64)
	for _, mb := range x.current[lane] {
		for timer := range mb.timers {
			if timer.clock == c {
				earliest = min(earliest, timer.at)
			}
		}
	}
	if at, ok := s.NextTimer(c); ok != (earliest != math.MaxInt64) || ok && at != earliest {
		x.t.Fatalf("NextTimer = %d, %v; want %d", at, ok, earliest)
	}
	got, ok := s.PopTimer(c, until)
	if ok != (earliest <= until) || ok && got.At != earliest {
		x.t.Fatalf("PopTimer(%d) = %v, %v; want %d", until, got, ok, earliest)
	}
	if !ok {
		return false
	}
	popped := modelTimer{c, got.At, string(got.Subkey)}
	for _, mb := range x.current[lane] {
		if mb.handle != got.Branch || !mb.timers[popped] {
			continue
		}
		delete(mb.timers, popped)
		for other := range mb.timers {
			if other.clock == c && compareTimers(other, popped) < 0 {
				x.t.Fatalf("%v was popped before %v", popped, other)
			}
		}
		return true
	}
	x.t.Fatalf("PopTimer returned the unknown timer %v", got)
	return false
}

func (x *trial) idlest(lane int) {
	s, want := x.lanes[lane], &modelBranch{}
	for _, mb := range x.current[lane] {
		if mb.touched > 0 && (want.touched == 0 || mb.touched < want.touched) {
			want = mb
		}
	}
	if at, ok := s.NextIdle(); ok != (want.touched > 0) || at > want.touched {
		x.t.Fatalf("NextIdle = %d, %v; want at most %d", at, ok, want.touched)
	}
	if b, ok := s.Idle(want.touched - 1); ok {
		x.t.Fatalf("Idle returned %x too early", b)
	}
	if b, at, _ := s.Idlest(); b != want.handle || at != want.touched {
		x.t.Fatalf("Idlest = %x, %d; want %x, %d", b, at, want.handle, want.touched)
	}
}

// verify compares all of a lane.
func (x *trial) verify(lane int) {
	s, m := x.lanes[lane], x.current[lane]
	listed := map[Branch]string{}
	s.Branches(func(b Branch) bool {
		listed[b] = s.Key(b).Text + s.Key(b).Packed()
		return true
	})
	var counts [2]int64
	for _, n := range slices.Sorted(maps.Keys(m)) {
		mb := m[n]
		if listed[mb.handle] != keyOf(n).Text+keyOf(n).Packed() {
			x.t.Fatalf("branch %d is listed as %q", n, listed[mb.handle])
		}
		for t, want := range mb.tables {
			got := map[string]string{}
			if Table(t) != expiring || n < 5 {
				s.Scan(mb.handle, Table(t), nil, nil, false, func(k, v []byte) bool { got[string(k)] = string(v); return true })
			}
			for _, k := range slices.Sorted(maps.Keys(want)) {
				if x.get(s, mb, Table(t), []byte(k)) && (Table(t) != expiring || n < 5) && got[k] != want[k] {
					x.t.Fatalf("Scan of table %d lacks %q", t, k)
				}
				delete(got, k)
			}
			if len(got) > 0 {
				x.t.Fatalf("Scan of table %d has %d unknown entries", t, len(got))
			}
			if Table(t) != expiring {
				counts[t] += int64(len(want))
			}
		}
	}
	x.verifySizes(s)
	if len(listed) != len(m) || s.Stats().Branches != int64(len(m)) || [2]int64{s.Count(hashed), s.Count(ordered)} != counts {
		x.t.Fatalf("%d branches listed, %+v, want %d branches and %v entries", len(listed), s.Stats(), len(m), counts)
	}
}

// verifySizes recounts the entries. A count of spilled entries that is too low would hide them.
func (x *trial) verifySizes(s *Tables) {
	var want Stats
	var unexpired int64
	for n := range s.arena.chunks {
		s.arena.each(uint32(n), func(_ ref, flags byte, key, value []byte) bool {
			if flags&flagDeleted == 0 {
				want.Bytes += int64(len(key) + len(value))
			}
			return true
		})
	}
	for key, value := range x.store.values {
		var p place
		s.locate(&p, []byte(key))
		if p.ref != 0 || int(key[0])%s.config.Lanes != s.config.Lane {
			continue
		}
		if tableOf(p.key) != expiring {
			want.Spilled++
			want.Bytes += int64(len(key) + len(value))
		} else if !s.hasExpired(p.key, value) {
			unexpired++
		}
	}
	// Only a bucket that has expired entries may count more than the Log has.
	var counted, exact int64
	if h := s.spill.times[expiring]; h != nil {
		for _, b := range h.buckets {
			counted += b.entries
			want.Bytes += b.bytes
			if b.latest>>h.shift<<h.shift >= x.expired {
				exact += b.entries
			}
		}
	}
	want.Spilled += counted
	got := s.Stats()
	if got.Spilled > 0 && (got.Spilled != want.Spilled || got.Bytes != want.Bytes || unexpired < exact || unexpired > counted) {
		x.t.Fatalf("%+v, want %+v; %d unexpired, want %d to %d", got, want, unexpired, exact, counted)
	}
}

func fill(t testing.TB, s *Tables, from, to int, check func()) {
	b := s.Open(nil)
	var key [16]byte
	for i := from; i < to; i++ {
		binary.BigEndian.PutUint64(key[:], uint64(i)*0x9e3779b97f4a7c15)
		value, created := s.Insert(b, expiring, key[:], 24)
		if !created {
			t.Fatalf("key %d exists", i)
		}
		if binary.LittleEndian.PutUint64(value, uint64(i)); i%2048 == 2047 {
			commit(t, s)
			check()
		}
	}
	commit(t, s)
}

// Keys arrive and expire at the same rate, with most of them spilled. The entries must not
// accumulate, and everything is released at the end.
func TestMemoryIsBoundedAndReturnsAfterExpiry(t *testing.T) {
	const live, total = 16_000, 80_000
	m := NewMemory()
	m.Limit = 512 << 10
	s := load(t, m.Open(1)[0])
	for i := 0; i < total; i += 1000 {
		fill(t, s, i, i+1000, func() {})
		for s.Expire(expiring, int64(i-live), 500) {
		}
		if st := s.Stats(); st.Memory > 2*m.Limit || s.Count(expiring) > 2*live {
			t.Fatalf("after %d keys: %+v, %d entries", i, st, s.Count(expiring))
		}
	}
	if s.Stats().Spilled < live/4 {
		t.Fatalf("little has spilled: %+v", s.Stats())
	}
	for s.Expire(expiring, total, 500) {
		commit(t, s)
	}
	for range 2 {
		commit(t, s)
		m.Compact()
	}
	commit(t, s)
	if st := s.Stats(); s.Count(expiring) != 0 || st.Spilled > 3 || st.Memory > 4*chunkBytes || len(m.values) != 3 {
		t.Fatalf("left: %+v, %d entries, %d stored", st, s.Count(expiring), len(m.values))
	}
}

func TestFilterHasItsKeysAndFewOthers(t *testing.T) {
	const keys = 10_001
	f, err := NewFilter(keys, func(add func([]byte)) error {
		for i := range keys {
			add(fmt.Append(nil, i))
		}
		return nil
	})
	require.NoError(t, err)
	wrong := 0
	for i := range keys {
		if !f.MayContain(fmt.Append(nil, i)) {
			t.Fatalf("key %d is missing", i)
		}
		if f.MayContain(fmt.Append(nil, keys+i)) {
			wrong++
		}
	}
	if wrong > keys/100 {
		t.Errorf("%d false positives", wrong)
	}
}

func TestSpilledEntriesExpireByOneRecord(t *testing.T) {
	m := NewMemory()
	fill(t, load(t, m.Open(1)[0]), 0, 4096, func() {})
	m.Limit = 1
	written := &recordingLog{Log: m.Open(1)[0]}
	log := &countingLog{Log: written}
	s := load(t, log)
	log.reads = 0
	s.Expire(expiring, math.MaxInt64, 1)
	commit(t, s)
	const want = "01" + "030c00" + "0000f7" + "02" + "0010000000000000"
	if got := fmt.Sprintf("%x", written.last); got != want || log.reads > 0 || s.Count(expiring) != 0 {
		t.Fatalf("delta %s after %d reads; %d entries are left", got, log.reads, s.Count(expiring))
	}

	// The Log has not applied the cutoff. If time goes back, an entry that returns is counted again.
	s.Expire(expiring, 0, 1)
	if _, ok := s.Get(s.Open(nil), expiring, make([]byte, 16)); !ok || s.Count(expiring) != 1 {
		t.Errorf("found: %v; %d entries", ok, s.Count(expiring))
	}
}

func TestWorkingSetGrowsOnlyIfSpilledEntriesAreRead(t *testing.T) {
	s := load(t, NewMemory().Open(1)[0])
	s.working.base = 256 << 10
	fill(t, s, 0, 20_000, func() {})
	if st := s.Stats(); st.Spilled < 10_000 {
		t.Fatalf("without reads: %+v", st)
	}
	for i := range uint64(20_000) {
		var key [16]byte
		binary.BigEndian.PutUint64(key[:], i*0x9e3779b97f4a7c15)
		s.Get(s.Open(nil), expiring, key[:])
	}
	commit(t, s)
	if st := s.Stats(); st.Spilled > 3 {
		t.Errorf("after reading all entries: %+v", st)
	}
}

func TestADeduplicationKeyTakesAtMost64Bytes(t *testing.T) {
	s := load(t, nil)
	fill(t, s, 0, 100_000, func() {
		if n := s.Count(expiring); n > 50_000 && s.Stats().Memory > 64*n {
			t.Fatalf("%d keys take %d bytes each", n, s.Stats().Memory/n)
		}
	})
}

func TestRewrittenEntriesDoNotAccumulate(t *testing.T) {
	s, r := load(t, NewMemory().Open(1)[0]), rand.New(rand.NewPCG(1, 1))
	b := s.Open(nil)
	for range 200 {
		for range 300 {
			s.Update(b, ordered, []byte(strconv.Itoa(r.IntN(2000))), 200)
		}
		commit(t, s)
	}
	if st := s.Stats(); st.Memory > 3*st.Bytes {
		t.Errorf("%+v", st)
	}
}

// The key is new in the second delta, but not in the merge.
func TestAKeyThatIsDeletedTwiceInOneMergeStaysDeleted(t *testing.T) {
	m := NewMemory()
	s := load(t, m.Open(1)[0])
	for i := range 2 {
		s.Put(Shared(0), hashed, nil, []byte("v"))
		if commit(t, s); i == 0 {
			m.Compact()
		}
		s.Delete(Shared(0), hashed, nil)
		commit(t, s)
	}
	if _, ok := load(t, m.Open(1)[0]).Get(Shared(0), hashed, nil); ok {
		t.Error("the key is back")
	}
}

func TestExpireKeepsAnEntryAtTheCutoff(t *testing.T) {
	for _, limit := range []int64{0, 1} {
		m := NewMemory()
		s := load(t, m.Open(1)[0])
		fill(t, s, 0, 4097, func() {})
		m.Limit = limit
		s = load(t, m.Open(1)[0])
		for s.Expire(expiring, 4096, 500) {
		}
		if n := s.Count(expiring); n != 1 {
			t.Errorf("limit %d: %d entries are left", limit, n)
		}
	}
}

func TestTimersAndScansDoNotAllocate(t *testing.T) {
	s := load(t, nil)
	b := s.Open(keyOf(1))
	s.Put(b, ordered, nil, nil)
	for at := range int64(200) {
		s.SetTimer(Timer{Clock: EventTime, At: at, Branch: b})
	}
	seen := 0
	if n := testing.AllocsPerRun(100, func() {
		s.PopTimer(EventTime, math.MaxInt64)
		s.Scan(b, ordered, nil, nil, false, func(_, _ []byte) bool { seen++; return true })
	}); n != 0 || seen == 0 {
		t.Errorf("%v allocations for a timer and a scan", n)
	}
}

type failingLog struct{ Log }

func (failingLog) Get(_, _ []byte) ([]byte, bool, error) { return nil, false, os.ErrDeadlineExceeded }

func TestAFailedReadPreventsTheCommit(t *testing.T) {
	m := NewMemory()
	m.Limit = 1
	s := load(t, m.Open(1)[0])
	s.Put(Shared(0), hashed, nil, []byte("kept"))
	commit(t, s)
	commit(t, s)
	s.config.Log = failingLog{s.config.Log}
	s.Update(Shared(0), hashed, nil, 4)
	var got error
	if s.Commit(func(err error) { got = err }); !errors.Is(got, os.ErrDeadlineExceeded) || s.Err() == nil {
		t.Fatalf("the commit ended with %v", got)
	}
	if v, _ := load(t, m.Open(1)[0]).Get(Shared(0), hashed, nil); string(v) != "kept" {
		t.Errorf("stored: %q", v)
	}
}

func TestLoadRefusesEntriesThatItDoesNotUnderstand(t *testing.T) {
	for name, key := range map[string][]byte{
		"unknown table":          {0, 1, 7},
		"unknown internal table": {0, 0, 250},
		"short time":             {0, 1, byte(expiring)},
		"short timer":            {0, 0, byte(tableTimers), 1},
	} {
		m := NewMemory()
		m.Open(1)[0].Append(AppendEntry(nil, key, []byte{1}), func(error) {})
		if _, err := Load(Config{Layouts: layouts, Log: m.Open(1)[0]}); !fault.Has(err, fault.StateUnreadable) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// countingLog counts the reads of a Log.
type countingLog struct {
	Log
	reads int
}

func (l *countingLog) Get(dst, key []byte) ([]byte, bool, error) {
	l.reads++
	return l.Log.Get(dst, key)
}

func (l *countingLog) Scan(from, to []byte, descending bool, yield func(key, value []byte) bool) error {
	l.reads++
	return l.Log.Scan(from, to, descending, yield)
}

func (l *countingLog) ScanRanges(ranges []Range, yield func(i int, key, value []byte) bool) error {
	l.reads++
	return ScanRanges(l.Log, ranges, yield)
}

func TestSpilledBranchesAreReadInBatches(t *testing.T) {
	var groups []batch.Group
	for n := 0; len(groups) < 100; n++ { // few key groups, so that their queues are long
		if key := keyOf(n); GroupOf(key) < 2 {
			groups = append(groups, batch.Group{Key: key})
		}
	}
	read := func(s *Tables, b Branch) (entries int) {
		for _, table := range []Table{hashed, ordered} {
			s.Scan(b, table, nil, nil, false, func(_, _ []byte) bool { entries++; return true })
		}
		return entries
	}
	for name, use := range map[string]func(*Tables) (entries int){
		"input": func(s *Tables) (entries int) {
			s.Prefetch(groups)
			for _, g := range groups {
				b := s.Open(g.Key)
				s.Touch(b, 2)
				entries += read(s, b)
			}
			return entries
		},
		"timers": func(s *Tables) (entries int) {
			for timer, ok := s.PopTimer(EventTime, 1); ok && s.Key(timer.Branch) != nil; timer, ok = s.PopTimer(EventTime, 1) {
				entries += read(s, timer.Branch)
			}
			return entries
		},
		"expiry": func(s *Tables) (entries int) {
			for b, ok := s.Idle(1); ok; b, ok = s.Idle(1) {
				entries += read(s, b)
				s.Drop(b)
			}
			return entries
		},
	} {
		m := NewMemory()
		s := load(t, m.Open(1)[0])
		for _, g := range groups {
			b := s.Open(g.Key)
			s.Touch(b, 1)
			s.Put(b, hashed, nil, nil)
			s.Put(b, ordered, nil, nil)
			s.SetTimer(Timer{Clock: EventTime, At: 1, Branch: b})
		}
		commit(t, s)
		m.Limit = 1
		log := &countingLog{Log: m.Open(1)[0]}
		s = load(t, log)
		m.Limit, log.reads = 0, 0
		if spilled, entries := s.Stats().Spilled, use(s); spilled < 600 || entries != 200 || log.reads > 10 {
			t.Errorf("%s: %d spilled; %d entries in %d reads", name, spilled, entries, log.reads)
		}
	}
}

type recordingLog struct {
	Log
	last []byte
}

func (l *recordingLog) Append(delta []byte, _ func(error)) { l.last = delta }

// The bytes are those of docs/internals/formats/state.md, and must never change.
func TestTheFormatOfADelta(t *testing.T) {
	log := &recordingLog{Log: NewMemory().Open(1)[0]}
	s := load(t, log)
	b := s.Open(nil)
	s.Put(b, ordered, []byte("k"), []byte("v"))
	s.SetTimer(Timer{EventTime, 1, b, []byte("t")})
	s.Put(Shared(9)+0x1234, hashed, nil, nil)
	commit(t, s)
	const one = "0000000000000001"
	want := "01" + "0203080000f0" + one + "0203080000f2" + one + "020b040000f1" + one + "00000000" + "0204010001016b76" +
		"0214000000f58000000000000001" + one + "74" + "02050009f2123400"
	if got := fmt.Sprintf("%x", log.last); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	s.Delete(b, ordered, []byte("k"))
	if commit(t, s); fmt.Sprintf("%x", log.last) != "010104000001016b" {
		t.Errorf("deletion: %x", log.last)
	}
}

func FuzzDelta(f *testing.F) {
	f.Add(AppendEntry(AppendEntry(nil, []byte{0, 1, 1, 'k'}, []byte("v")), []byte{0, 0, byte(tableKeys), 1, 2, 3, 4, 5, 6, 7, 8}, make([]byte, 9)))
	f.Add([]byte{deltaVersion + 1})
	f.Fuzz(func(t *testing.T, delta []byte) {
		want := map[string]string{}
		if ReadDelta(delta, func(k, v []byte, deleted bool) {
			if want[string(k)] = string(v); deleted {
				delete(want, string(k))
			}
		}) != nil {
			return
		}
		m := NewMemory()
		m.Open(1)[0].Append(delta, func(error) {})
		log := m.Open(1)[0]
		if !maps.EqualFunc(want, m.values, func(a string, b []byte) bool { return a == string(b) }) {
			t.Fatalf("merged %q, want %q", m.values, want)
		}
		if s, err := Load(Config{Layouts: layouts, Form: form, Log: log}); err == nil {
			s.Branches(func(b Branch) bool { s.Key(b); s.Drop(b); return true })
			s.PopTimer(EventTime, math.MaxInt64)
			s.Idlest()
		}
	})
}

type discardLog struct{ Log }

func (discardLog) Append(_ []byte, done func(error)) { done(nil) }

// BenchmarkInsert adds new keys to one table, as a deduplicator does.
func BenchmarkInsert(b *testing.B) {
	s := load(b, discardLog{NewMemory().Open(1)[0]})
	fill(b, s, 0, b.N, func() {})
	b.ReportMetric(float64(s.Stats().Memory)/float64(b.N), "B/key")
}

// BenchmarkUpdate adds rows to the panes of 1,000 branches, two rows per branch and commit.
func BenchmarkUpdate(b *testing.B) {
	s := load(b, discardLog{NewMemory().Open(1)[0]})
	keys := make([]*batch.Key, 1000)
	for i := range keys {
		keys[i] = keyOf(i)
	}
	var pane [8]byte
	for i := 0; i < b.N; i += 2 {
		branch := s.Open(keys[i/2%len(keys)])
		s.Touch(branch, int64(i))
		binary.BigEndian.PutUint64(pane[:], uint64(i/100_000))
		for range 2 {
			value, created := s.Update(branch, ordered, pane[:], 32)
			if value[0]++; created {
				s.SetTimer(Timer{EventTime, int64(i / 100_000), branch, pane[:]})
			}
		}
		if i%2000 == 0 {
			for t, ok := s.PopTimer(EventTime, int64(i/100_000-1)); ok; t, ok = s.PopTimer(EventTime, int64(i/100_000-1)) {
				s.Delete(t.Branch, ordered, t.Subkey)
			}
			commit(b, s)
		}
	}
}
