// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"os"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/storage/extsort"
	"github.com/nervix-go/nervix/test/kit/require"
)

const (
	spillLimit = 2 << 20
	smallHeap  = 16 << 20
)

// Each query must need the disk under a low limit, and then give the same rows as in memory. So it must on a node
// that has little memory.
func TestSpilledQueriesMatch(t *testing.T) {
	s := newShop(t)
	dir := t.TempDir()
	const fullJoin = "(SELECT nullif(id, 7) AS id, s FROM large) a FULL JOIN large b ON a.id = b.id + 1000"
	for _, text := range []string{
		"SELECT * FROM large ORDER BY k DESC, s",
		"SELECT * FROM large ORDER BY s LIMIT 100 OFFSET 40000",
		"SELECT id % 40000 AS g, count(*), min(s), max(s) FROM large GROUP BY g ORDER BY g",
		"SELECT count(*), min(s) FROM (SELECT DISTINCT s FROM large)",
		"SELECT count(DISTINCT s) FROM large",
		"SELECT count(k), count(DISTINCT k), count(DISTINCT nullif(id // 2, 7)), count(DISTINCT s) + 1, " +
			"count(DISTINCT s) FILTER (id < 0), sum(DISTINCT k) FROM large",
		"SELECT count(*), count(a.s), count(b.s), sum(a.id * b.k) FROM " + fullJoin,
		// In one of these two, the highest hash is on the probed side, beyond the last stored row.
		"SELECT count(*), count(a.s), count(b.s) FROM large a FULL JOIN large b ON a.s || 'y' = b.s || 'x'",
		"SELECT count(*), count(a.s), count(b.s) FROM large a FULL JOIN large b ON a.s || 'x' = b.s || 'y'",
		"SELECT count(*), sum(id) FROM large a WHERE NOT EXISTS (FROM large b WHERE b.s = a.s || '0')",
		"SELECT count(*), sum(a.id * b.k) FROM large a ASOF JOIN large b ON a.k = b.k AND a.id > b.id",
		"SELECT sum(id * n), max(s) FROM (SELECT *, rank() OVER (PARTITION BY k ORDER BY s) AS n FROM large)",
		"SELECT s, sum(b.k) FROM large a JOIN large b USING (s) GROUP BY s ORDER BY 2, 1 LIMIT 600",
		"SELECT count(*), max(a.s), max(b.s) FROM large a FULL JOIN large b " +
			"ON CASE WHEN a.k = 0 THEN a.id END = CASE WHEN b.k = 0 THEN b.id END",
		"WITH c AS (SELECT id, repeat(max(s), 5) AS s FROM large GROUP BY id) " +
			"SELECT count(*), max(s) FROM c WHERE s > (SELECT min(s) FROM c)",
		// These have no key, or one key with most of the rows.
		"SELECT count(*), sum(id), max(s) FROM (FROM large ORDER BY k DESC LIMIT 40100 OFFSET 7)",
		"SELECT sum(id * n), max(s) FROM (SELECT *, rank() OVER (PARTITION BY k = 0 ORDER BY k) n FROM large) WHERE n < 40000",
		"SELECT sum(id * n), max(s) FROM (SELECT *, dense_rank() OVER (ORDER BY k) n FROM large) WHERE n < 90",
		"SELECT sum(DISTINCT id % 40000), avg(DISTINCT id), median(id), quantile_disc(s, 0.9) FROM large",
		"SELECT k = 0 AS g, count(DISTINCT s), md5(string_agg(s ORDER BY id)) FROM large GROUP BY g ORDER BY g",
		"SELECT id, lag(s) OVER (ORDER BY s) FROM large ORDER BY id",
		"SELECT sum(id * n), max(s) FROM (SELECT *, sum(k) OVER (PARTITION BY k = 0 ORDER BY s) n FROM large)",
		"SELECT count(*), count(a.s), count(b.s) FROM large a FULL JOIN large b ON a.id // 49000 = b.id AND a.k > 9",
		// These have many small keys beside a large one.
		"SELECT sum(id * n), max(s) FROM (SELECT *, sum(k) OVER (PARTITION BY least(id, 30000) ORDER BY s) n FROM large)",
		"SELECT count(*), sum(id * n), max(s) FROM " +
			"(SELECT *, row_number() OVER (PARTITION BY least(id // 2, 20000) ORDER BY s) n FROM large) WHERE n < 3",
		"SELECT count(*), sum(g * n), max(m) FROM (SELECT least(id, 40000) g, count(*) n, max(s) m FROM large GROUP BY g)",
		"SELECT count(*), sum(a.id * b.k), max(a.s), max(b.s) FROM large a FULL JOIN large b " +
			"ON least(a.id, 30000) = greatest(b.id, 20000)",
		"SELECT count(*), sum(id * n), max(s) FROM (SELECT *, sum(k) OVER (PARTITION BY id % 3 ORDER BY s) n FROM large)",
		// The restart must not repeat the rows that the client has.
		"SELECT name FROM customers UNION ALL SELECT max(s) FROM (SELECT DISTINCT s FROM large)",
	} {
		t.Setenv("TMPDIR", dir+"/missing")
		s.executor.MemoryLimit = 0
		want, err := s.query(text)
		require.NoError(t, err)

		s.executor.MemoryLimit = spillLimit
		s.expectError(text, fault.QueryMemory)
		t.Setenv("TMPDIR", dir)
		got, err := s.query(text)
		if err != nil || got != want {
			t.Errorf("%s: got %.80s (%v), want %.80s", text, got, err, want)
		}

		s.executor.MemoryLimit = 0
		s.setHeap(smallHeap)
		got, err = s.query(text)
		if err != nil || got != want {
			t.Errorf("%s on a small node: got %.80s (%v), want %.80s", text, got, err, want)
		}
		require.Equal(t, s.session.Held(), 0)
		s.setHeap(1 << 40)
	}
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Equal(t, len(left), 0)
}

func TestReplySpills(t *testing.T) {
	s := newShop(t)
	s.executor.MemoryLimit = spillLimit
	reply, err := s.prepare("SELECT count(*) FROM (SELECT DISTINCT s FROM large)").Reply(t.Context(), s.Snapshot, nil)
	require.NoError(t, err)
	require.Equal(t, string(reply.Listed[0].Payload), `{"count":50000}`)
}

type fullStore struct{}

func (fullStore) CheckHeadroom(int) error { return os.ErrInvalid }
func (fullStore) HasTransactions() bool   { return false }

func TestSpillLeavesRoomForTheStore(t *testing.T) {
	s := newShop(t)
	s.executor.MemoryLimit = spillLimit
	full := fullStore{}
	defer extsort.ProtectStore(os.DevNull, full)() // another file system
	s.expect("SELECT count(DISTINCT s) FROM large", "50000")

	defer extsort.ProtectStore(os.TempDir(), full)()
	s.expectError("SELECT count(DISTINCT s) FROM large", fault.StateDiskFull)
	s.expectError("SELECT median(s) FROM large", fault.StateDiskFull)
}
