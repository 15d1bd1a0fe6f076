// SPDX-License-Identifier: Apache-2.0

package badinput

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestEveryFloatKeyCanBeNamed(t *testing.T) {
	t.Parallel()
	values := []string{"2.5", "-0.1", "7", "0", "1e+21", "1e-07"}
	w := nodes.NewWorkspace(t)
	for _, v := range values {
		w.Append("in", v)
	}
	s := w.Serve().Dial()
	for _, float := range []string{"F32", "F64"} {
		s.Script(strings.ReplaceAll(`CREATE DOMAIN FLOAT; USE FLOAT;
CREATE SCHEMA text (line STRING); CREATE SCHEMA s (size FLOAT); CREATE BRANCH b SCHEMA s TTL 1h;
CREATE RELAY r SCHEMA s BRANCHED BY b WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE INGESTOR i FROM FILE 'in' DECODE TEXT SCHEMA text TO r SET size = input.line AS FLOAT;
START;`, "FLOAT", float))
		s.Finish("i")
		for _, v := range append(values, "-0.0", "7.0") {
			if text := s.Do("DESCRIBE RELAY r WHERE (size = " + v + ")").Text; !strings.Contains(text, "\nexists\n") {
				t.Errorf("%s %s:\n%s", float, v, text)
			}
		}
		described := make(map[string]bool) // different keys have different fingerprints
		for _, v := range []string{"3.5", "'NaN'", "'Infinity'", "'-Infinity'"} {
			text := s.Do("DESCRIBE RELAY r WHERE (size = " + v + ")").Text
			if !strings.Contains(text, "does not exist") || described[text] {
				t.Errorf("%s %s:\n%s", float, v, text)
			}
			described[text] = true
		}
		s.Refused("DESCRIBE RELAY r WHERE (size = '2.5')")
	}
}

func TestDescribeDomain(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", `{"n":1}`, `{"n":2}`, `{"n":3}`)
	s := w.Serve().Dial()
	s.Script(`CREATE PACED DOMAIN paced WITH PERIOD 1s SKEW 2s; USE paced; START AT '2030-01-01T00:00:00Z' TIME RATE 2;
CREATE DOMAIN d; USE d; CREATE SCHEMA s (n I64);
CREATE RELAY a SCHEMA s UNBRANCHED; CREATE RELAY b SCHEMA s UNBRANCHED;
CREATE INGESTOR i FROM FILE 'in' DECODE JSON TO a;
CREATE JUNCTION j FROM a TO b WHERE input.n > 1;
CREATE EMITTER e FROM b TO FILE 'out' ENCODE JSON;
CREATE PLACEMENT p FROM j TO e REQUIRE COLOCATION;
START;`)
	s.Finish("i")
	for statement, lines := range map[string][]string{
		"DESCRIBE DOMAIN": {"domain: d\n", "status: RUNNING", "owners: n1", "start version: 1", "mapping: -",
			"input_output: input=3 output=2", "processed: 3", "placement: NEUTRAL", "rules: 1", "hosts=n1"},
		"DESCRIBE DOMAIN paced FORMAT JSON": {
			"period: 1s", "skew: 2s", "start point: 2030-01-01T00:00:00Z", `"time_rate":2`,
		},
	} {
		out := s.Do(statement)
		for _, line := range lines {
			if !strings.Contains(out.Text+out.Data, line) {
				t.Errorf("%s lacks %q:\n%s%s", statement, line, out.Text, out.Data)
			}
		}
	}
	s.Refused("DESCRIBE DOMAIN absent")
}

func TestCheckExplainsMissingFeatures(t *testing.T) {
	t.Parallel()
	const base = "CREATE DOMAIN d; USE d; CREATE SCHEMA s (n I64); CREATE RELAY r SCHEMA s UNBRANCHED;\n"
	w := nodes.NewWorkspace(t)
	for statement, want := range map[string]string{
		"CREATE EMITTER e FROM r TO POSTGRES db DELETE FROM TABLE 't'":                   "deleting rows is not supported",
		"CREATE EMITTER e FROM r TO FILE 'out' ENCODE JSON PARTITION BY (n)":             "write PARTITION BY (field, ..) after the path",
		"CREATE EMITTER e FROM r TO S3 s BUCKET 'b' PREFIX concat('n=', n) ENCODE JSON":  "an expression is not supported here",
		"CREATE EMITTER e FROM r TO S3 s BUCKET 'b' PREFIX input.n ENCODE JSON":          "an expression is not supported here",
		"CREATE SCHEMA p (price MONEY)":                                                  "write DECIMAL(12, 2)",
		"CREATE EMITTER e FROM r TO FILE 'day={{ date }}/out' ENCODE JSON":               "unknown placeholder",
		"CREATE EMITTER e FROM r TO FILE 'out-{{ subtask }}' ENCODE JSON":                "without spaces",
		"CREATE INGESTOR i FROM FILE 'in-{{subtask}}' DECODE JSON TO r":                  "unknown placeholder",
		"CREATE CLIENT c TYPE KAFKA CONFIG {'bootstrap.servers' = '{{env KAFKA}}:9092'}": "environment variables",
		"CREATE CLIENT c TYPE FILE CONFIG {'root' = '${HOME}/data'}":                     "environment variables",
		"CREATE EMITTER e FROM r TO FILE 'out-{{subtask}}' ENCODE JSON":                  "",
	} {
		w.Write("p.nspl", base+statement+";")
		done := w.Nervix("check", "p.nspl")
		if said := done.Stdout + done.Stderr; !strings.Contains(said, want) || want == "" && strings.Contains(said, "placeholder") {
			t.Errorf("%s: want %q in\n%s", statement, want, said)
		}
		// An unknown placeholder is only a warning.
		if hasPlaceholder := strings.Contains(statement, "{"); (done.Code == 0) != hasPlaceholder {
			t.Errorf("%s: exit code %d:\n%s", statement, done.Code, done.Stderr)
		}
	}
}

func TestCheckExplainsHabitsFromOtherSystems(t *testing.T) {
	t.Parallel()
	const base = `CREATE DOMAIN d; USE d; CREATE SCHEMA s (n I64); CREATE RELAY r SCHEMA s UNBRANCHED;
		CREATE VHOST h 'localhost'; CREATE CLIENT k TYPE KAFKA CONFIG {'bootstrap.servers' = 'b:9092'};
		CREATE SCHEMA letter (p BYTES); CREATE RELAY letters SCHEMA letter UNBRANCHED;
		CREATE EMITTER a FROM r TO STDOUT ENCODE JSON; CREATE EMITTER b FROM letters TO FILE 'b' ENCODE JSON;
	`
	const noWarning = ""
	w := nodes.NewWorkspace(t)
	for _, c := range []struct{ statement, want string }{
		{"CREATE EMITTER e FROM r TO KAFKA k TOPIC concat('t', n) ENCODE JSON", "an expression is not supported"},
		{"CREATE EMITTER e FROM r TO FILE concat('t', n) ENCODE JSON", "an expression is not supported"},
		{"CREATE EMITTER e FROM r TO KAFKA k TOPIC input.n ENCODE JSON", "a constant name, not a field"},
		{"CREATE EMITTER e FROM r TO KAFKA k TOPIC 'input.n' ENCODE JSON", noWarning},
		{"CREATE EMITTER e FROM r TO FILE '${! meta(1) }' ENCODE JSON", "unknown placeholder"},
		{"CREATE ENDPOINT e ON h PATH '/x' TYPE HTTP WITH TOKEN '${TOKEN}'", "environment variables"},
		{"CREATE ENDPOINT e ON h PATH '/x' TYPE HTTP WITH TOKEN '{{ secret.t }}'", noWarning},
		{"CREATE ENDPOINT e ON h PATH '/x/{{id}}' TYPE HTTP", "unknown placeholder"},
		{"CREATE CLIENT m TYPE MQTT CONFIG {'addr' = 'mqtt://b', 'client_id' = 'a{{instance}}'}", noWarning},
		{"CREATE JUNCTION j FROM r JOIN q ON a = b TO r", "CORRELATOR"},
		{"CREATE JUNCTION j FROM r ORDER BY n TO r", "REORDERER"},
		{"CREATE JUNCTION j FROM r LIMIT 10 TO r", "LIMIT belongs in CREATE VIEW"},
		{"CREATE JUNCTION j FROM r TO r SET n = lag(n) OVER (ORDER BY n)", "OVER belongs in CREATE VIEW"},
		{"CREATE EMITTER e FROM r TO FILE 'e' ENCODE JSON ON MESSAGE ERROR SEND TO letters SET p = error.payload",
			"only an ingestor has error.payload"},
		{"CREATE BRANCH b SCHEMA s", "TTL NONE"},
		{"ALTER DOMAIN d RENAME TO e", "renaming a domain is not supported"},
		{"RENAME RELAY r TO q", "ALTER kind name RENAME TO"},
		{"RESET INGESTOR i TO OFFSET 5", "choosing a position is not supported"},
		{"RESTART", "START KEEP STATE"},
		{"START AT NOW KEEP STATE", "takes no AT"},
	} {
		w.Write("p.nspl", base+c.statement+";")
		done := w.Nervix("check", "p.nspl")
		said := done.Stdout + done.Stderr
		if !strings.Contains(said, c.want) || c.want == noWarning && strings.Contains(said, "[model.option]") {
			t.Errorf("%s: want %q in\n%s", c.statement, c.want, said)
		}
	}
}

func TestMalformedContextNamesTheLine(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Write("context.json", "{\n  \"username\": \"ann\",\n  \"password\": Zebra\"\n}\n")
	if said := w.Nervix("--context", "context.json", "status").Stderr; !strings.Contains(said, "line 3, column 15") || strings.Contains(said, "'Z") {
		t.Error(said)
	}
}
