// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// capture is a database whose tables are published. Its slot and publication have the name of its schema.
type capture struct {
	*database
	node    *nodes.Node
	session *nodes.Session
	root    string
	// options are those of the next node, apart from its directories.
	options nodes.Options

	// parsed is the offset in the output that has been read. events counts the lines before it, and seen
	// has their values of the column n.
	parsed, events int
	seen           map[int]bool
}

func newCapture(t testing.TB, setup, tables string) *capture {
	c := &capture{database: newDatabase(t, setup), seen: map[int]bool{}}
	c.query(fmt.Sprintf("CREATE PUBLICATION %s FOR TABLE %s;", c.schema, tables))
	c.allowCapture()
	c.createSlot()
	// The server has room for 32 slots. This runs after the nodes have been killed.
	t.Cleanup(c.dropSlot)
	return c
}

func (c *capture) createSlot() {
	c.query("SELECT FROM pg_create_logical_replication_slot('" + c.schema + "', 'pgoutput')")
}

func (c *capture) dropSlot() {
	c.await(c.slot("count(*) FILTER (WHERE active)"), "0")
	c.query(c.slot("pg_drop_replication_slot(slot_name)"))
}

func (c *capture) slot(columns string) string {
	return "SELECT " + columns + " FROM pg_replication_slots WHERE slot_name = '" + c.schema + "'"
}

// awaitConfirmed waits until the slot has passed everything that has been written so far.
func (c *capture) awaitConfirmed() {
	c.t.Helper()
	c.await(c.slot("confirmed_flush_lsn >= '"+c.query("SELECT pg_current_wal_flush_lsn()")+"'"), "t")
}

// definition returns a pipeline, not started, that writes the text of each event to the file `out`.
func (c *capture) definition(config, mode string) string {
	return fmt.Sprintf(`CREATE DOMAIN d;
USE d;
CREATE SCHEMA event (text STRING);
CREATE CODEC raw FROM TEXT TO SCHEMA event;
CREATE RELAY events SCHEMA event UNBRANCHED;
CREATE CLIENT db TYPE POSTGRES CONFIG {%s};
CREATE INGESTOR feed FROM POSTGRES db SLOT '%s' PUBLICATION '%[2]s' %s DECODE USING raw
  TO events SET text = concat(input.text, coalesce(metadata.unchanged, ''));
CREATE EMITTER save FROM events TO FILE 'out' ENCODE USING raw;
`, config, c.schema, mode)
}

func (c *capture) define(program string, flags ...string) {
	c.root = c.t.TempDir()
	c.node = nodes.Start(c.t, nodes.Options{
		Data: c.t.TempDir(), Root: c.root, Flags: append(flags, c.options.Flags...), Command: c.options.Command,
	})
	c.session = c.node.Dial()
	c.session.Do(program)
}

func (c *capture) output() []string {
	text, _ := os.ReadFile(filepath.Join(c.root, "out"))
	lines := strings.Split(string(text), "\n")
	return lines[:len(lines)-1]
}

func (c *capture) awaitLines(n int) (lines []string) {
	c.t.Helper()
	nodes.Eventually(c.t, fmt.Sprint(n, " events"), func() bool {
		lines = c.output()
		return len(lines) >= n
	})
	return lines
}

// awaitRows waits until the column n has had the values 1 to rows, and returns the number of events.
func (c *capture) awaitRows(rows int) (events int) {
	c.t.Helper()
	next := 1
	nodes.Eventually(c.t, fmt.Sprint("rows 1 to ", rows), func() bool {
		c.parseNewEvents()
		for c.seen[next] {
			next++
		}
		return next > rows
	})
	return c.events
}

// parseNewEvents reads the complete lines that were added to the output since the last call.
func (c *capture) parseNewEvents() {
	f, err := os.Open(filepath.Join(c.root, "out"))
	if err != nil {
		return // nothing has been written yet
	}
	defer f.Close()
	lines := bufio.NewReader(io.NewSectionReader(f, int64(c.parsed), math.MaxInt32))
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		c.parsed, c.events = c.parsed+len(line), c.events+1
		var event struct{ Row struct{ N int } }
		if json.Unmarshal(line, &event) == nil {
			c.seen[event.Row.N] = true
		}
	}
}

func (c *capture) awaitDescription(parts ...string) {
	c.t.Helper()
	nodes.Eventually(c.t, fmt.Sprint("DESCRIBE INGESTOR has ", parts), func() bool {
		text := c.session.Describe("INGESTOR feed", new(any))
		for _, part := range parts {
			if !strings.Contains(text, part) {
				return false
			}
		}
		return true
	})
}

func (c *capture) insert(from, to int) {
	c.query(fmt.Sprintf("INSERT INTO t (n) SELECT generate_series(%d, %d)", from, to))
}

func TestChangeEvents(t *testing.T) {
	t.Parallel()
	c := newCapture(t, `CREATE DOMAIN age AS int; CREATE TYPE mood AS ENUM ('1');
CREATE TABLE "T ""x" (a bool, b bigint, c numeric, d float8, e float4, f json, g bytea, h timestamptz, i timestamp, j date,
  k text, l int[], m text[], n age, o mood, p timestamptz);
CREATE TABLE t (n int PRIMARY KEY, note text, big text);
ALTER TABLE t ALTER big SET STORAGE EXTERNAL;
CREATE TABLE unpublished (n int);`, `t, "T ""x"`)
	// The session's own defaults must not change the events.
	url := strings.Replace(c.url, "&application_name", "%20-cDateStyle%3DGerman%20-cTimeZone%3DAsia/Tokyo&application_name", 1)
	c.define(c.definition(addr(url), "") + "START;")
	c.query(`INSERT INTO "T ""x" VALUES (true, -9223372036854775808, 12345678901234567890.120, 0.1, 'NaN', E'{"a":\n[1]}',
  '\x00ff', '2026-01-02 03:04:05.5+02', '2026-01-02 03:04:05', '2026-01-02', E'ü"\\\n\x01', '[2:3][1:1]={{1},{NULL}}',
  ARRAY['NULL', NULL, 'a,"}\', ''], 7, '1', 'infinity');
BEGIN; INSERT INTO t VALUES (99); ROLLBACK;
INSERT INTO unpublished VALUES (1);
INSERT INTO t VALUES (1, NULL, repeat('x', 9000));
UPDATE t SET note = 'a';
UPDATE t SET n = 2;
ALTER TABLE t REPLICA IDENTITY FULL;
UPDATE t SET note = 'b';
ALTER TABLE t REPLICA IDENTITY DEFAULT, DROP big, ADD added int DEFAULT 5;
UPDATE t SET note = '';
DELETE FROM t;
TRUNCATE t, "T ""x";`)
	want := []string{
		`"insert",$S,"table":"T \"x","row":{"a":true,"b":-9223372036854775808,"c":12345678901234567890.120,"d":0.1,"e":"NaN",` +
			`"f":{"a": [1]},"g":"AP8=","h":"2026-01-02T01:04:05.5Z","i":"2026-01-02T03:04:05","j":"2026-01-02",` +
			`"k":"ü\"\\\n\u0001","l":[[1],[null]],"m":["NULL",null,"a,\"}\\",""],"n":7,"o":"1","p":"infinity"},"old":null}`,
		`"insert",$S,"table":"t","row":{"n":1,"note":null,"big":"BIG"},"old":null}`,
		`"update",$S,"table":"t","row":{"n":1,"note":"a"},"old":null}big`,
		`"update",$S,"table":"t","row":{"n":2,"note":"a"},"old":{"n":1}}big`,
		`"update",$S,"table":"t","row":{"n":2,"note":"b","big":"BIG"},"old":{"n":2,"note":"a","big":"BIG"}}`,
		`"update",$S,"table":"t","row":{"n":2,"note":"","added":5},"old":null}`,
		`"delete",$S,"table":"t","row":null,"old":{"n":2}}`,
		`"truncate",$S,"table":"t","row":null,"old":null}`,
		`"truncate",$S,"table":"T \"x","row":null,"old":null}`,
	}
	shorten := strings.NewReplacer(`{"op":`, "", `"schema":"`+c.schema+`"`, "$S", strings.Repeat("x", 9000), "BIG")
	if got := shorten.Replace(strings.Join(c.awaitLines(len(want)), "\n")); got != strings.Join(want, "\n") {
		t.Errorf("got:\n%s\nwant:\n%s", got, strings.Join(want, "\n"))
	}

	// The slot must advance while only other tables change, or the server would keep its log for ever.
	c.query("INSERT INTO unpublished VALUES (2)")
	c.awaitConfirmed()
	c.session.Do("STOP;")
	c.insert(3, 3)
	c.session.Do("START;")
	if last := c.awaitLines(len(want) + 1)[len(want)]; !strings.Contains(last, `"row":{"n":3,`) {
		t.Errorf("after a restart: %s", last)
	}

	c.session.Do("STOP;")
	c.insert(4, 4)
	c.dropSlot()
	c.createSlot()
	c.session.Do("START;")
	c.awaitDescription("advanced or created again", "were not read")
}

func TestCaptureMisconfiguration(t *testing.T) {
	t.Parallel()
	c, secrets := newCapture(t, plainTable, "t"), t.TempDir()
	url := strings.Replace(c.as("{{ secret.db }}"), "sslmode=disable", "sslmode=verify-full", 1)
	nodes.WriteFile(t, secrets+"/db", []byte("wrong-password\n"))
	c.define(c.definition(addr(url)+", 'tls_ca_file' = '"+c.CA+"'", ""), "--secrets", secrets)
	refused := func(want string) {
		t.Helper()
		if got := c.session.Refused("START"); !strings.Contains(got, want) || strings.Contains(got, "wrong-password") {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	refused("password authentication failed")
	nodes.WriteFile(t, secrets+"/db", []byte("p@ss/w0rd\n"))
	refused("42501")
	c.query(fmt.Sprintf("ALTER ROLE %s REPLICATION; DROP PUBLICATION %[1]s", c.schema))
	refused("has no publication")
	c.query("CREATE PUBLICATION " + c.schema + " FOR TABLE t")
	c.dropSlot()
	refused("pg_create_logical_replication_slot('" + c.schema)
	c.query("SELECT pg_create_physical_replication_slot('" + c.schema + "')")
	refused("not a logical slot")
	c.dropSlot()
	c.query("SELECT pg_create_logical_replication_slot('" + c.schema + "', 'pgoutput', twophase => true)")
	refused("two-phase decoding")
	c.dropSlot()
	c.createSlot()
	c.session.Do("START;")
	c.insert(1, 3000)
	c.awaitRows(3000)
	c.want(c.sessions("backend_type = 'walsender' AND pid IN (SELECT pid FROM pg_stat_ssl WHERE ssl)"), "1")
	c.want(c.sessions("pid IN (SELECT pid FROM pg_stat_ssl WHERE NOT ssl)"), "0")
}

// The sink is blocked inside a transaction of many windows. The slot must keep that transaction, and a
// crash must repeat only what was in flight. The window sum shows that the repeats are recognized.
func TestLargeTransactionIsConfirmedOnlyWhole(t *testing.T) {
	t.Parallel()
	const rows, window = 3000, 100
	c := newCapture(t, plainTable+`CREATE TABLE copied (n int); CREATE TABLE sums (n bigint);
CREATE FUNCTION gate() RETURNS trigger LANGUAGE plpgsql AS
  $$BEGIN IF NEW.n = 1500 THEN LOCK sums; END IF; RETURN NEW; END$$;
CREATE TRIGGER gate BEFORE INSERT ON copied FOR EACH ROW EXECUTE FUNCTION gate();`, "t")
	c.insert(1, rows)
	end := c.query("SELECT pg_current_wal_flush_lsn()")
	commit := c.query(fmt.Sprintf(`SELECT max(lsn) FROM pg_logical_slot_peek_binary_changes('%s', '%s', NULL,
  'proto_version', '1', 'publication_names', '%[1]s')`, c.schema, end))
	release := c.hold("LOCK sums IN ACCESS SHARE MODE;")
	c.define(fmt.Sprintf(`CREATE DOMAIN d;
USE d;
CREATE SCHEMA item (n I64);
CREATE WIRE JSON SCHEMA change MODE LOOSE (n INTEGER PATH 'row.n');
CREATE CODEC changes FROM WIRE JSON SCHEMA change TO SCHEMA item;
CREATE RELAY items SCHEMA item UNBRANCHED;
CREATE RELAY totals SCHEMA item UNBRANCHED;
CREATE CLIENT db TYPE POSTGRES CONFIG {%s};
CREATE INGESTOR feed FROM POSTGRES db SLOT '%s' PUBLICATION '%[2]s' MODE ACK PARALLEL MAX %d DECODE USING changes TO items;
CREATE EMITTER save FROM items TO POSTGRES db INSERT TO TABLE 'copied';
CREATE WINDOW PROCESSOR total FROM items WIDTH %d MESSAGES STEP %[4]d MESSAGES TO totals SET n = SUM(input.n);
CREATE EMITTER report FROM totals TO POSTGRES db INSERT TO TABLE 'sums';
START;`, addr(c.url), c.schema, window, rows))
	c.await("SELECT count(*) FROM pg_locks WHERE relation = 'sums'::regclass AND mode = 'AccessExclusiveLock'", "1")
	c.want(c.slot("confirmed_flush_lsn < '"+commit+"'"), "t")
	c.node.Kill()
	release()
	c.node = nodes.Start(t, c.node.Options)
	c.await("SELECT DISTINCT n FROM sums", fmt.Sprint(rows*(rows+1)/2))
	c.await("SELECT count(DISTINCT n) FROM copied", fmt.Sprint(rows))
	c.want(fmt.Sprint("SELECT count(*) <= ", rows+window, " FROM copied"), "t")
	c.awaitConfirmed()
}

// Each kill happens while changes flow. None may be lost, and at most the window may repeat, although a
// crash of the server moves its slot back.
func TestCaptureKills(t *testing.T) {
	const window = 200
	rounds := soak.Count(1, 50)
	c := newCapture(t, plainTable, "t")
	c.define(c.definition(addr(c.url), fmt.Sprint("MODE ACK PARALLEL MAX ", window)) + "START;")
	rows, kills := 0, 0
	for range rounds {
		for _, victim := range []string{"server", "connector", "node"} {
			c.insert(rows+1, rows+5*window)
			c.awaitRows(rows + 1)
			c.insert(rows+5*window+1, rows+20*window)
			switch rows, kills = rows+20*window, kills+1; victim {
			case "server":
				c.Kill(t)
				c.awaitDescription(c.Addr, "connection refused")
				c.session.Do("STOP;\nSTART;")
				c.Start(t)
			case "connector":
				nodes.Eventually(t, "the connector is killed", func() bool {
					pids := c.node.Drivers()
					return len(pids) == 1 && syscall.Kill(pids[0], syscall.SIGKILL) == nil
				})
			case "node":
				c.node.Kill()
				c.node = nodes.Start(t, c.node.Options)
				c.session = c.node.DialDomain("d")
			}
		}
	}
	if events := c.awaitRows(rows); events > rows+kills*window {
		t.Errorf("%d events for %d rows after %d kills", events, rows, kills)
	}
}

// A fast shutdown must not wait for changes that cannot be acknowledged, and must not lose them. The
// larger number of them fills the window and all buffers, so that the connector stops reading.
func TestCaptureAllowsServerShutdown(t *testing.T) {
	soak.Only(t, "waits for a checkpoint and a restart")
	for _, rows := range []int{1, 100_000} {
		t.Run(fmt.Sprint("rows=", rows), func(t *testing.T) { captureDuringShutdown(t, rows) })
	}
}

func captureDuringShutdown(t *testing.T, rows int) {
	c := newCapture(t, plainTable, "t")
	c.define(c.definition(addr(c.url), "") + `CREATE EMITTER copy FROM events TO POSTGRES db INSERT TO TABLE 'later';
START;`)
	c.insert(1, rows)
	c.awaitRows(1)
	lockFile := filepath.Join(c.query("SHOW data_directory"), "postmaster.pid")
	var pid int
	if _, err := fmt.Sscan(string(nodes.ReadFile(t, lockFile)), &pid); err != nil || syscall.Kill(pid, syscall.SIGINT) != nil {
		t.Fatal("cannot signal the server: ", pid, err)
	}
	func() {
		defer c.Start(t)
		defer c.Kill(t)
		nodes.Eventually(t, "the server has shut down", func() bool {
			_, err := os.Stat(lockFile)
			return err != nil
		})
	}()
	c.query("CREATE TABLE later (text text)")
	c.await("SELECT count(DISTINCT text) FROM later", fmt.Sprint(rows))
}

// The owner freezes, and its connector has to release the slot when the lease ends.
func TestCaptureFailover(t *testing.T) {
	t.Parallel()
	c := newCapture(t, plainTable, "t")
	cluster := nodes.StartCluster(t, 3, nodes.Options{})
	c.root = cluster.Root
	cluster.Leader().Dial().Do(c.definition(addr(c.url), "") + "START;")
	c.insert(1, 100)
	c.awaitRows(100)
	cluster.Leader().AwaitReplicas()
	for _, n := range cluster.Nodes {
		if len(n.Drivers()) > 0 {
			n.Signal(syscall.SIGSTOP)
			defer n.Signal(syscall.SIGCONT)
			break
		}
	}
	c.insert(101, 200)
	c.awaitRows(200)
	c.awaitConfirmed()
}
