// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestMain(m *testing.M) {
	nodes.InstallFileConnector()
	servers.Main(m)
}

type object = map[string]any

// passes verifies a connector in dir. Every check must hold, except those with a prefix in skipped.
// Those of traits need only not fail, and it returns the ones that hold.
func passes(t *testing.T, dir, program string, config object, skipped ...string) (traits []string) {
	t.Helper()
	text, _ := json.Marshal(config)
	nodes.WriteFile(t, filepath.Join(dir, "verify.json"), text)
	run := nodes.Run(t, dir, "connector", "verify", program, "--config", "verify.json", "--format", "jsonl", "--timeout", "90s")
	lines := strings.Split(strings.TrimSpace(run.Stdout), "\n")
	isTrait := func(line string) bool { return strings.HasPrefix(line, `{"check":"trait.`) }
	for _, line := range lines {
		if isTrait(line) && strings.Contains(line, `"holds"`) {
			traits = append(traits, strings.Split(line, `"`)[3])
		}
	}
	lines = slices.DeleteFunc(lines, isTrait)
	checks := 10
	if config["reject"] != nil {
		checks += 2
	}
	if kind := config["kind"]; kind != "pipe" && kind != "http" {
		checks += 5 // of tokens
	}
	if run.Code != 0 || len(lines) != checks {
		t.Fatalf("%+v", run)
	}
	for _, line := range lines {
		var f struct{ Check, Outcome string }
		skip := func(prefix string) bool { return strings.HasPrefix(f.Check, prefix) }
		if err := json.Unmarshal([]byte(line), &f); err != nil || (f.Outcome == "holds") == slices.ContainsFunc(skipped, skip) {
			t.Errorf("%s: %v", line, err)
		}
	}
	return traits
}

func TestFile(t *testing.T) {
	for _, path := range []string{"in.ndjson", "in*.ndjson"} {
		traits := passes(t, t.TempDir(), nodes.Built().File, object{
			"kind": "file", "client": object{"root": "."},
			"source": object{"path": path, "follow": true}, "feed": "cat >>in.ndjson",
			"sink": object{"path": "out.ndjson"}, "read": "cat out.ndjson",
		})
		if !slices.Equal(traits, []string{"trait.sequence", "trait.replayable"}) {
			t.Errorf("the traits %v hold", traits)
		}
	}
}

// The root is outside the working directory, and the kind is spelled as in a statement.
func TestAbsoluteRoot(t *testing.T) {
	root := t.TempDir()
	passes(t, t.TempDir(), nodes.Built().File, object{
		"kind": "FILE", "client": object{"root": root},
		"sink": object{"path": "out"}, "read": []string{"cat", filepath.Join(root, "out")},
	}, "source.")
}

func TestPipe(t *testing.T) {
	dir := t.TempDir()
	passes(t, dir, nodes.Built().Daemon, object{
		"kind": "pipe", "client": object{"command": "cat in.ndjson"}, "source": object{}, "feed": "cat >in.ndjson",
	}, "sink.")
	passes(t, dir, nodes.Built().Daemon, object{
		"kind": "pipe", "client": object{"command": "cat >>out.ndjson"}, "sink": object{}, "read": "cat out.ndjson",
	}, "source.")
}

func TestHTTP(t *testing.T) {
	dir := t.TempDir()
	out, err := os.Create(filepath.Join(dir, "out"))
	nodes.NoError(t, err)
	defer out.Close()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			w.Header().Set("Content-Type", "application/x-ndjson")
			http.ServeFile(w, r, filepath.Join(dir, "in"))
		} else if body, err := io.ReadAll(r.Body); err == nil {
			_, _ = out.Write(append(body, '\n'))
		}
	}))
	defer server.Close()
	passes(t, dir, nodes.Built().Drivers, object{
		"kind": "http", "client": object{"endpoint": server.URL},
		"source": object{"every": "1s"}, "feed": "cat >in", "sink": object{}, "read": "cat out",
	}, "source.reject", "source.position")
}

func TestKafka(t *testing.T) {
	broker := servers.Kafka(t)
	const create = `
import sys
from confluent_kafka.admin import AdminClient, NewTopic
admin = AdminClient({"bootstrap.servers": sys.argv[1]})
for f in admin.create_topics([NewTopic(name, 3) for name in ("in", "out")], request_timeout=120).values():
    f.result()`
	if out, err := exec.Command(servers.Python(t), "-c", create, broker.Addr).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, source := range []object{{"topic": "in", "group": "g"}, {"topic": "in"}} {
		passes(t, t.TempDir(), nodes.Built().Drivers, object{
			"kind": "kafka", "client": object{"bootstrap.servers": broker.Addr},
			"source": source, "feed": []string{"kcat", "-P", "-m", "60", "-b", broker.Addr, "-t", "in"},
			"sink": object{"topic": "out"}, "read": []string{"kcat", "-C", "-eq", "-b", broker.Addr, "-t", "out"},
		})
	}
}

func TestPostgres(t *testing.T) {
	db := servers.Postgres(t)
	if out, err := exec.Command(db.Psql, db.URL, "-c", "CREATE TABLE t (n serial, id text PRIMARY KEY, payload text CHECK (payload !~ 'bad text')); CREATE TABLE fed (payload json)",
		"-c", "CREATE PUBLICATION fed FOR TABLE fed", "-c", "SELECT pg_create_logical_replication_slot('fed', 'pgoutput')",
	).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	traits := passes(t, t.TempDir(), nodes.Built().Drivers, object{
		"kind": "postgres", "client": object{"addr": db.URL}, "key": "id",
		"sink": object{"table": "t"}, "read": []string{db.Psql, db.URL, "-Atc", "SELECT payload FROM t ORDER BY n"},
		"reject": "bad text",
		"break":  []string{db.Psql, db.URL, "-c", "SELECT setval('t_n_seq', 2147483647)"},
		"repair": []string{db.Psql, db.URL, "-c", "SELECT setval('t_n_seq', 100000)"},
		"source": object{"slot": "fed", "publication": "fed"}, "feed": []string{db.Psql, db.URL, "-c", "COPY fed FROM STDIN"},
	})
	if !slices.Equal(traits, []string{"trait.sequence", "trait.changes"}) {
		t.Errorf("the traits %v hold", traits)
	}
}

func TestExitCodes(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		program, config, want string
		code                  int
	}{
		{nodes.Built().File, `{"kind":"file","client":{"root":"."},"source":{"path":"absent"},"feed":"cat"}`, "FAIL  source.read", 1},
		{nodes.Built().File, `{"kind":"kafka","sink":{},"read":"true"}`, `it is the connector "file"`, 2},
		{nodes.Built().Drivers, `{"kind":"pulsar","sink":{},"read":"true"}`, "Kinds: clickhouse, http, kafka, ", 2},
		{nodes.Built().File, `{"kind":`, "expected a JSON object", 2},
	} {
		nodes.WriteFile(t, filepath.Join(dir, "c.json"), []byte(c.config))
		run := nodes.Run(t, dir, "connector", "verify", c.program, "--config", "c.json")
		if run.Code != c.code || !strings.Contains(run.Stdout+run.Stderr, c.want) {
			t.Errorf("%s: %+v", c.config, run)
		}
	}
}
