// SPDX-License-Identifier: Apache-2.0

package lifecycle

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// runUntil starts `nervixd run`, calls act, and stops the run with SIGTERM. It returns standard error.
func (p *eventDomain) runUntil(program string, flags []string, act func()) string {
	p.t.Helper()
	p.Write("program.nspl", p.expand(program))
	var stderr nodes.Output
	c := exec.Command(nodes.Built().Daemon, append([]string{"run", "program.nspl"}, flags...)...)
	c.Dir, c.Stderr = p.Dir, &stderr
	nodes.NoError(p.t, c.Start())
	p.t.Cleanup(func() { _ = c.Process.Kill() })
	act()
	_ = c.Process.Signal(syscall.SIGTERM)
	if err := c.Wait(); err != nil {
		p.t.Fatalf("%v:\n%s", err, &stderr)
	}
	return stderr.String()
}

// threeEvents closes one hour, and leaves two events in the next.
var threeEvents = []string{event("a", "09:00", 1), event("a", "10:00", 2), event("a", "10:05", 3)}

// Open windows are emitted at the stop only if no later run can complete them.
func TestStopOfRun(t *testing.T) {
	t.Parallel()
	const warning = "warning: the state of WINDOW PROCESSOR holder"
	cases := []struct {
		name, offsets string
		flags         []string
		emits         bool
	}{
		{"a file", "", nil, false},
		{"a consumer group", "CONSUMER GROUP '$name'", nil, true},
		{"a consumer group with --data", "CONSUMER GROUP '$name'", []string{"--data", "data"}, false},
		{"offsets of the domain", "DOMAIN", nil, false},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := newEventDomain(t, nil)
			p.Append(p.file("in.ndjson"), threeEvents...)
			program := hourly
			if c.offsets != "" {
				program = p.fromKafka(program, c.offsets)
			}
			stderr := p.runUntil(program, append(c.flags, "--log-format", "json"), func() {
				p.expectOutput("1,false", "n", "partial")
			})
			if c.emits {
				nodes.Contains(t, stderr, warning, "--data")
				p.expectOutput("1,false 2,true", "n", "partial")
			} else {
				rejectText(t, stderr, warning)
				p.expectOutput("1,false", "n", "partial")
			}
			expectJSONLines(t, stderr)
		})
	}
}

// Each operator of a chain emits only when it has the results of those before it.
func TestStopOfRunEmitsChain(t *testing.T) {
	t.Parallel()
	p := newEventDomain(t, nil)
	program := edit(hourly, "BRANCH by_key", "BRANCH by_key PARALLELISM 3")
	program = edit(program, "CREATE WINDOW PROCESSOR holder FROM events", `
		CREATE RELAY sorted SCHEMA event BRANCHED BY by_key;
		CREATE REORDERER sorter FROM events BY at MAX TIME 1h TO sorted;
		CREATE EMITTER copier FROM events TO FILE '$name/copy.ndjson' ENCODE JSON;
		CREATE WINDOW PROCESSOR holder FROM sorted`)
	p.runUntil(p.fromKafka(program, "CONSUMER GROUP '$name'"), nil, func() { p.AwaitRows(p.file("copy.ndjson"), 3) })
	p.expectOutput("1 2", "n")
}

// fromKafka writes threeEvents to a new topic, and returns a program that reads it in place of in.ndjson.
func (p *eventDomain) fromKafka(program, offsets string) string {
	broker := servers.Kafka(p.t)
	kafka, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr), kgo.DefaultProduceTopic(p.name),
		kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF(), kgo.RequestRetries(600))
	nodes.NoError(p.t, err)
	defer kafka.Close()
	if _, err := kadm.NewClient(kafka).CreateTopic(p.t.Context(), 1, 1, nil, p.name); err != nil {
		p.t.Fatal(err)
	}
	for _, line := range threeEvents {
		nodes.NoError(p.t, kafka.ProduceSync(p.t.Context(), kgo.StringRecord(line)).FirstErr())
	}
	client := fmt.Sprintf("CREATE CLIENT broker TYPE KAFKA CONFIG {'bootstrap.servers' = '%s'};\n", broker.Addr)
	program = edit(program, "CREATE INGESTOR", client+"CREATE INGESTOR")
	return edit(program, "FILE '$name/in.ndjson' FOLLOW", "KAFKA broker TOPIC '$name' OFFSET BY "+offsets)
}

func expectJSONLines(t *testing.T, stderr string) {
	t.Helper()
	for line := range strings.Lines(stderr) {
		if err := json.Unmarshal([]byte(line), new(map[string]any)); err != nil {
			t.Errorf("a line on standard error is not a JSON object: %s", line)
		}
	}
}

func TestJSONLogHasNoPlainLines(t *testing.T) {
	t.Parallel()
	program := finite(hourly)
	steps := []struct{ program, want string }{
		{edit(program, "TO FILE '$name/out.ndjson'", "TO STDOUT"), ""},
		{finite(daily), "reset WINDOW PROCESSOR holder"},
		{edit(program, "COUNT(*)", "COUNT(missing)"), "missing"},
		{"CREATE NONSENSE;", "NONSENSE"},
	}
	p := newEventDomain(t, nil)
	p.Append(p.file("in.ndjson"), threeEvents...)
	for _, s := range steps {
		run := p.Run(p.expand(s.program), "--data", "data", "--log-format", "json")
		nodes.Contains(t, run.Stderr, s.want)
		expectJSONLines(t, run.Stderr)
	}
}

func testExportPassesCheck(t *testing.T, n *nodes.Node) {
	p := startPricing(t, n, pricing)
	for _, before := range []string{"LIST DOMAINS", "STOP"} {
		p.do(before)
		p.Write("export.nspl", p.Nervix("export").Must(t))
		p.Nervix("check", "export.nspl").Must(t)
		nodes.Contains(t, p.Nervix("apply", "export.nspl").Must(t), "nothing to do")
	}
}
