// SPDX-License-Identifier: Apache-2.0

package eventtime

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	fromText  = "FROM FILE 'in.ndjson' DECODE TEXT SCHEMA raw "
	fromEpoch = "FROM FILE 'in.ndjson' DECODE JSON SCHEMA epoch "
	// lineTime parses the time of a log line.
	lineTime = `parse_datetime('%d/%b/%Y:%T %z', coalesce(regexp_extract(line, '\[([^\]]+)\]', 1), ''))`
	toEvents = " TO events SET k = 'a', v = 1, at = " + lineTime
)

func TestComputedEventTime(t *testing.T) {
	t.Parallel()
	log := []string{
		"[02/Mar/2020:11:00:00 +0100] GET", "# restarted", "[02/Sep/2020:11:00:00 +0100] POST",
		"[02/Mar/2020:11:30:00 +0100] GET", "[02/Mar/2020:12:30:00 +0100] GET",
	}
	epochs := []string{
		`{"k":"a","at":1583143200,"v":1}`, `{"k":"a","at":1599040800,"v":2}`, `{"k":"a","at":1583143260,"v":3}`,
	}
	for name, c := range map[string]struct {
		ingestor  string
		lines     []string
		want, log string
	}{
		"field of the route": {
			fromText + "TIMESTAMP AT at" + toEvents + " WHERE at < '2020-04-01'", log, "10:00,2 11:00,1", "line 2",
		},
		"field in two steps": {
			fromText + `TIMESTAMP AT at TO events SET k = substr(line, 2, 26), at = parse_datetime('%d/%b/%Y:%T %z', k),
				k = 'a', v = 1 WHERE at < '2020-04-01'`, log, "10:00,2 11:00,1", "read=5 rejected=1",
		},
		"expression": {
			fromText + "TIMESTAMP AT " + lineTime + toEvents + " WHERE at < '2020-04-01'",
			log, "10:00,2 11:00,1", "TIMESTAMP AT: ",
		},
		// The filter spares the comment an error. It does not test the time, so the POST advances the watermark.
		"filter on the line": {
			fromText + "TIMESTAMP AT at FILTER WHERE contains(line, 'GET')" + toEvents,
			log, "10:00,1", "read=5 rejected=0 filtered=2",
		},
		"filter on the parsed time": {
			fromText + "TIMESTAMP AT at FILTER WHERE " + lineTime + " < '2020-04-01'" + toEvents,
			log, "10:00,2 11:00,1", "read=5 rejected=1",
		},
		"converted field": {
			fromEpoch + `TIMESTAMP AT at FILTER WHERE at < 1590000000
				TO events INHERIT k, v SET at = from_unix('second', input.at)`, epochs, "10:00,2", "",
		},
		"corrected": {
			fromFile + "TIMESTAMP AT date_add('hour', 2, at) TO events", events("08:30"), "10:00,1", "",
		},
		"null": {
			fromFile + "TIMESTAMP AT CASE WHEN v = 1 THEN at END TO events",
			events("10:00 10:01"), "10:00,1", "the value of TIMESTAMP AT is null",
		},
		"overwritten": {
			plainTime + " INHERIT ALL SET at = date_add('hour', 2, at)",
			events("08:30"), "08:00,1", "the event time remains the decoded value",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := nodes.NewWorkspace(t)
			w.Append("in.ndjson", c.lines...)
			log := w.Run(program(c.ingestor, hourly)).Must(t)
			if got := results(w, "since", "n"); got != c.want {
				t.Errorf("got %q, want %q\n%s", got, c.want, log)
			}
			nodes.Contains(t, log, c.log)
		})
	}
}

func TestCheckOfTimestamp(t *testing.T) {
	t.Parallel()
	const overwrite = " TO events INHERIT ALL SET at = date_add('hour', 2, at)"
	for ingestor, want := range map[string]string{
		fromFile + "TIMESTAMP AT at" + overwrite:                                 "warning[model.timestamp]",
		fromFile + "TIMESTAMP AT input.at" + overwrite:                           "",
		plainTime + " INHERIT k, v SET at = input.at":                            "",
		fromFile + "TIMESTAMP AT v + 1 TO events":                                "the expression is I64",
		fromFile + "TIMESTAMP AT v TO events":                                    "v is I64",
		fromFile + "TIMESTAMP AT ta TO events":                                   "has no field ta",
		fromFile + "TIMESTAMP AT output.at TO events":                            "`output` is not available",
		fromText + "TIMESTAMP AT at" + toEvents + toEvents:                       "",
		fromText + "TIMESTAMP AT at" + toEvents + toEvents + ", at = now()":      "the routes set `at` differently",
		fromText + "TIMESTAMP AT at TO events SET k = 'a', v = 1, at = nothing":  "has no field `nothing`",
		fromText + "TIMESTAMP AT at TO nowhere SET k = 'a', v = 1, at = nothing": "nowhere",
	} {
		w := nodes.NewWorkspace(t)
		w.Write("p.nspl", program(ingestor, hourly))
		f := w.Nervix("check", "p.nspl")
		got := f.Stdout + f.Stderr
		if !strings.Contains(got, want) || want == "" && (f.Code != 0 || strings.Contains(got, "model.timestamp")) {
			t.Errorf("%s: want %q in:\n%s", ingestor, want, got)
		}
	}
}

func TestAlterTimestampToExpression(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in.ndjson", events("08:00")...)
	s := w.Serve().Dial()
	w.Apply(program("FROM FILE 'in.ndjson' FOLLOW DECODE JSON TIMESTAMP AT at TO events TO others", hourly))
	w.AwaitRows("others.ndjson", 1)
	s.Use("d")
	s.Script("CREATE UDF corrected WITH NSPL_1 ARGS (t DATETIME) RETURNS DATETIME CODE $$ date_add('hour', 2, t) $$",
		"ALTER INGESTOR reader SET TIMESTAMP AT udf::corrected(at)")
	nodes.Contains(t, s.Refused("DROP UDF corrected"), "reader")

	w.Node.Stop()
	w.Serve()
	w.Append("in.ndjson", events("08:30 09:30")...)
	w.AwaitRows("out.ndjson", 2)
	if got, want := results(w, "since", "n"), "08:00,1 10:00,1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	nodes.Contains(t, w.Nervix("-c", "USE d; DESCRIBE INGESTOR reader").Must(t), "AT udf::corrected(at)")
}
