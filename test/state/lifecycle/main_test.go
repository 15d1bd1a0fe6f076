// SPDX-License-Identifier: Apache-2.0

package lifecycle

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestMain(m *testing.M) { servers.Main(m) }

// eventDomain is a domain with a directory of its own. In its programs and statements, $name stands for the
// name of both.
type eventDomain struct {
	*nodes.Workspace
	t    *testing.T
	name string
}

var pipelines atomic.Int32

// newEventDomain returns a domain on a node. If n is nil, it is for `nervixd run`.
func newEventDomain(t *testing.T, n *nodes.Node) *eventDomain {
	p := &eventDomain{Workspace: nodes.NewWorkspace(t), t: t, name: fmt.Sprint("d", pipelines.Add(1))}
	dir := filepath.Join(p.Dir, p.name)
	if n != nil {
		p.Node, p.Dir = n, filepath.Join(n.Root, p.name)
		dir = p.Dir
	}
	nodes.NoError(t, os.Mkdir(dir, 0o755))
	return p
}

func TestOneNode(t *testing.T) {
	t.Parallel()
	n := nodes.NewWorkspace(t).Serve()
	runOn(t, n, anySize)
	runOn(t, n, anySizeInSoak)
	runOn(t, n, map[string]nodeTest{
		"repair of sink keeps entries":   testRepairOfSinkKeepsEntries,
		"deleted keys stay deleted":      testDeletedKeysStayDeleted,
		"reset with repair of sink":      testResetWithRepairOfSink,
		"reset with broken sink":         testResetWithBrokenSink,
		"reset in restored domain warns": testResetInRestoredDomainWarns,
		"export passes check":            testExportPassesCheck,
	})
}

// TestThreeNodes sends its statements to a follower.
func TestThreeNodes(t *testing.T) {
	t.Parallel()
	c := nodes.StartCluster(t, 3, nodes.Options{Flags: []string{"--failure-timeout=1m"}})
	n := c.Others(c.Leader())[0]
	n.Dial().Do("ALTER CLUSTER SET REBALANCE OFF") // a move would reject concurrent changes
	runOn(t, n, anySize)
	if soak.On() {
		runOn(t, n, anySizeInSoak)
	}
	runOn(t, n, map[string]nodeTest{"reset across owners": testResetAcrossOwners})
}

// nodeTest is a test that shares its node with others.
type nodeTest func(t *testing.T, n *nodes.Node)

var anySize = map[string]nodeTest{
	"restarts keep entries":               testRestartsKeepEntries,
	"rescale while stopped keeps entries": testRescaleWhileStoppedKeepsEntries,
	"START reports what it erases":        testStartReportsWhatItErases,
}

// anySizeInSoak run on three nodes only in the long form.
var anySizeInSoak = map[string]nodeTest{
	"deleted entries stay deleted":        testDeletedEntriesStayDeleted,
	"reset in stopped domain emits state": testResetInStoppedDomainEmitsState,
	"every reset emits windows":           testEveryResetEmitsWindows,
}

func runOn(t *testing.T, n *nodes.Node, tests map[string]nodeTest) {
	for name, test := range tests {
		t.Run(name, func(t *testing.T) { test(t, n) })
	}
}

func (p *eventDomain) expand(text string) string { return strings.ReplaceAll(text, "$name", p.name) }

// file returns the workspace's name for a file that programs call '$name/base'.
func (p *eventDomain) file(base string) string {
	if p.Node != nil {
		return base
	}
	return filepath.Join(p.name, base)
}

func (p *eventDomain) apply(program string, flags ...string) string {
	p.t.Helper()
	return p.Apply(p.expand(program), flags...)
}

// rerun runs a program to its end with a data directory, and returns what it printed.
func (p *eventDomain) rerun(program string) string {
	p.t.Helper()
	return p.Run(p.expand(program), "--data", "data").Must(p.t)
}

// do executes a script with the CLI and returns what it printed.
func (p *eventDomain) do(script string) string {
	p.t.Helper()
	return p.Exec(p.name, p.expand(script))
}

// await repeats a statement until its response contains want.
func (p *eventDomain) await(statement, want string) {
	p.t.Helper()
	p.AwaitResponse(p.name, statement, want)
}

// add appends an event to a file. clock is its time of day.
func (p *eventDomain) add(base, key, clock string, v int) {
	p.t.Helper()
	p.Append(p.file(base), event(key, clock, v))
}

func event(key, clock string, v int) string {
	return fmt.Sprintf(`{"k":%q,"at":"2026-03-02T%s:00Z","v":%d}`, key, clock, v)
}

// expectOutput waits for as many rows in out.ndjson as want has, and compares their fields in any order.
func (p *eventDomain) expectOutput(want string, fields ...string) {
	p.t.Helper()
	p.ExpectUnordered(p.file("out.ndjson"), want, fields...)
}

func rejectText(t *testing.T, got string, unwanted ...string) {
	t.Helper()
	for _, u := range unwanted {
		if strings.Contains(got, u) {
			t.Errorf("unexpected %q in:\n%s", u, got)
		}
	}
}

// edit replaces old, which must occur in the program.
func edit(program, old, replacement string) string {
	if !strings.Contains(program, old) {
		panic("the program has no " + old)
	}
	return strings.ReplaceAll(program, old, replacement)
}

// finite returns a program whose sources end, as `nervixd run` needs.
func finite(program string) string { return edit(program, " FOLLOW", "") }

// withBrokenSink returns a program that writes to an HTTP server which closes every connection.
func withBrokenSink(t *testing.T, program string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	nodes.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			c.Close()
		}
	}()
	client := fmt.Sprintf("CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = 'http://%s'};\n", l.Addr())
	program = edit(program, "TO FILE '$name/out.ndjson'", "TO HTTP api")
	return edit(program, "CREATE EMITTER", client+"CREATE EMITTER")
}

// header defines the events and their relay.
const header = `CREATE DOMAIN $name; USE $name;
CREATE SCHEMA event (k STRING, at DATETIME, v I64);
CREATE SCHEMA event_key (k STRING);
CREATE BRANCH by_key SCHEMA event_key TTL 365d;
CREATE RELAY events SCHEMA event BRANCHED BY by_key;
CREATE INGESTOR reader FROM FILE '$name/in.ndjson' FOLLOW DECODE JSON TIMESTAMP AT at TO events;
`

// footer writes the relay results to out.ndjson.
const footer = `
CREATE EMITTER writer FROM results TO FILE '$name/out.ndjson' ENCODE JSON;
START;`
