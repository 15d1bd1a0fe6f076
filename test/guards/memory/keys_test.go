// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// TestLongKeysAndRows has an expression make a key or a stored row of 330 KB from each short row. The keys
// differ only at their ends, and each occurs twice.
func TestLongKeysAndRows(t *testing.T) {
	skipWithoutMemoryCap(t)
	if testing.Short() {
		t.Skip("writes hundreds of MB")
	}
	t.Parallel()
	const (
		keys       = 1500
		long       = "concat(repeat(@.t, 3300), @.id AS STRING)"
		unbranched = "CREATE RELAY r SCHEMA s UNBRANCHED; CREATE RELAY o SCHEMA s UNBRANCHED;"
		ingestor   = "CREATE INGESTOR i FROM FILE 'in' FOLLOW DECODE JSON TO r"
	)
	key := func(record string) string { return strings.ReplaceAll(long, "@", record) }
	s := newServer(t)
	lines := numbered(keys, `{"id":#,"t":"`+repeat("a", 100)+`"}`, "\n")
	s.Append("in", lines, lines)
	for _, c := range []struct {
		name, program string
		// rows is the number of results, and want is part of them.
		rows int
		want string
	}{
		{
			name: "deduplicator", rows: keys,
			program: unbranched + ingestor + "; CREATE DEDUPLICATOR x FROM r DEDUPLICATE ON " + key("input") + " MAX TIME 1d TO o",
		},
		{
			name: "correlator", rows: 2 * keys,
			program: unbranched + "CREATE RELAY q SCHEMA s UNBRANCHED;" + ingestor + ` TO q;
				CREATE CORRELATOR x LEFT FROM r RIGHT FROM q CORRELATE WHERE ` + key("left") + " = " + key("right") + `
				MATCH EARLIEST MAX TIME 1d ON CORRELATION TIMEOUT DROP, DROP TO o SET id = left.id, t = '' WHERE left.id = right.id`,
		},
		{
			name: "reorderer", rows: 2 * keys, want: "the values of BY take 33",
			program: unbranched + ingestor + "; CREATE REORDERER x FROM r BY " + key("input") + ` MAX TIME 1d TO o
				ON MESSAGE ERROR SEND TO failures SET id = input.id, t = error.message`,
		},
		{
			name: "branches", rows: keys,
			program: `CREATE SCHEMA k (k STRING); CREATE BRANCH b SCHEMA k TTL 1d;
				CREATE RELAY r SCHEMA s BRANCHED BY b; CREATE RELAY o SCHEMA s BRANCHED BY b;` +
				ingestor + " BRANCHED BY b SET k = " + key("input") + `;
				CREATE DEDUPLICATOR x FROM r DEDUPLICATE ON id MAX TIME 1d TO o`,
		},
		{
			name: "rows",
			program: unbranched + ingestor + " INHERIT ALL SET t = " + key("input") + `;
				CREATE REORDERER x FROM r BY id MAX TIME 1d TO o`,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.name == "branches" || c.name == "correlator" {
				soak.Only(t, "stores each long key several times")
			}
			session := s.domain(t, c.name)
			session.Script("CREATE SCHEMA s (id I64, t STRING); CREATE RELAY failures SCHEMA s UNBRANCHED", c.program,
				fmt.Sprintf("CREATE EMITTER e FROM o TO FILE '%s.out' ENCODE JSON", c.name),
				fmt.Sprintf("CREATE EMITTER f FROM failures TO FILE '%s.errors' ENCODE JSON; START", c.name))
			results := func() string { return s.Read(c.name+".out") + s.Read(c.name+".errors") }
			s.await(t, "all rows are applied", func() bool {
				return session.Ingestor("i").Position.Line == 2*keys && strings.Count(results(), "\n") >= c.rows
			})
			if got := strings.Count(results(), "\n"); got != c.rows {
				t.Errorf("%d results, want %d", got, c.rows)
			}
			nodes.Contains(t, results(), c.want)
			s.requireHealthy(t)
			session.Do("STOP")
		})
	}
}

// TestLargeRowsLeaveInOrder checks that a batch of large rows, which is applied in several steps, loses and
// repeats no row. Its keys are just below the limit, so that a merge writes several tables.
func TestLargeRowsLeaveInOrder(t *testing.T) {
	t.Parallel()
	const rows = 1000
	s := newServer(t)
	var lines, want []string
	for i := range rows {
		lines = append(lines, fmt.Sprintf(`{"t":"%s%04d"}`, repeat("a", 16_000), i*7%rows))
		want = append(want, fmt.Sprintf(`{"t":"%04d"}`+"\n", i))
	}
	s.Append("in", lines...)
	session := s.domain(t, "d")
	session.Script(`CREATE SCHEMA s (t STRING); CREATE RELAY r SCHEMA s UNBRANCHED; CREATE RELAY o SCHEMA s UNBRANCHED;
		CREATE INGESTOR i FROM FILE 'in' FOLLOW DECODE JSON TO r FLUSH EACH 1s MAX BATCH SIZE 16MiB;
		CREATE REORDERER x FROM r BY t MAX TIME 1d TO o SET t = right(input.t, 4);
		CREATE EMITTER e FROM o TO FILE 'out' ENCODE JSON; START`)
	s.await(t, "all rows are applied", func() bool { return session.Ingestor("i").Position.Line == rows })
	s.killAndRestart(t)
	session = s.Node.DialDomain("d")
	session.Do("ALTER REORDERER x SET MAX TIME 1ms")
	s.await(t, "all rows have left", func() bool { return strings.Count(s.Read("out"), "\n") >= rows })
	if got := s.Read("out"); got != strings.Join(want, "") {
		t.Errorf("the rows are not the sorted input:\n%.2000s", got)
	}
}
