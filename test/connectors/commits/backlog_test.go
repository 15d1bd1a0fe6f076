// SPDX-License-Identifier: Apache-2.0

package commits

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// Only with a backlog does a commit span several attempts, and take in rows while others are staged.
func TestKillsDuringABacklog(t *testing.T) {
	soak.Only(t, "writes a million rows to three sinks")
	const rows, kills = 1_000_000, 6
	f := newNamespace(t)
	f.psql("CREATE TABLE orders (n bigint, customer bigint, amount float8, note text)")
	w := f.startJob(`CREATE EMITTER a FROM orders TO KAFKA broker TOPIC '$NAME' MODE EXACTLY ONCE ENCODE JSON;
CREATE EMITTER b FROM orders TO POSTGRES db INSERT TO TABLE '$NAME.orders' MODE EXACTLY ONCE;
CREATE EMITTER c FROM orders TO FILE 'out' MODE EXACTLY ONCE ENCODE JSON;`)
	w.Exec("d", "STOP")
	for n := 1; n < rows; n++ {
		f.produce(n)
	}
	nodes.NoError(t, f.producer.Flush(t.Context()))
	w.Exec("d", "START")
	for kill := range int64(kills) {
		f.awaitConsumed((kill + 1) * rows / (kills + 1))
		if kill%2 == 0 {
			w.Node.Kill()
			w.Serve()
			continue
		}
		nodes.SignalAll(w.Node.Drivers(), syscall.SIGKILL)
	}
	f.awaitConsumed(rows)

	nodes.Equal(t, f.psql("SELECT count(*), count(DISTINCT n) FROM orders"), fmt.Sprintf("%d|%[1]d", rows))
	for _, text := range []string{f.consume(), w.Read("out")} {
		lines := slices.Sorted(strings.Lines(text))
		nodes.Equal(t, len(lines), rows)
		nodes.Equal(t, len(slices.Compact(lines)), rows)
	}
}
