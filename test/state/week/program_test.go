// SPDX-License-Identifier: Apache-2.0

package week

import (
	"strings"
	"text/template"
)

// program holds the parts of the pipeline that actions edit. The pipeline prices events from a lookup table,
// deduplicates them, pairs them, and sums them by minute.
type program struct {
	// Broker and Topic are empty if the events are in a file. Group is empty for OFFSET BY DOMAIN.
	Broker, Topic, Group string
	// Follow keeps the files open at their end.
	Follow bool
	// Names of definitions, and of the field that is summed.
	Ingestor, Relay, Window, Branch, Table, Amount string

	TTL         string
	Parallelism int
	// Optional lists fields that were added to the schemas of events and prices.
	Optional []string
	// Low and Top select two aggregates of the window.
	Low, Top bool
	// Copy adds a junction and its emitter.
	Copy bool
	// BrokenSink sends the bills to this address, at which nothing listens.
	BrokenSink string
}

func newProgram() program {
	return program{
		Ingestor: "reader", Relay: "events", Window: "totals", Branch: "by_key", Table: "prices", Amount: "v",
		TTL: "365d", Parallelism: 1, Low: true,
	}
}

func (p program) String() string {
	var text strings.Builder
	if err := programText.Execute(&text, p); err != nil {
		panic(err)
	}
	return text.String()
}

var programText = template.Must(template.New("").Parse(`CREATE DOMAIN shop;
USE shop;
CREATE SCHEMA event_key (k STRING);
CREATE BRANCH {{.Branch}} PARALLELISM {{.Parallelism}} SCHEMA event_key TTL 365d;
CREATE BRANCH by_recent_key SCHEMA event_key TTL {{.TTL}};

CREATE SCHEMA price (k STRING, cents I64{{range .Optional}}, {{.}} STRING OPTIONAL{{end}});
CREATE RELAY {{.Table}} SCHEMA price BRANCHED BY {{.Branch}} WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE INGESTOR price_reader FROM FILE 'prices.ndjson' {{if .Follow}}FOLLOW{{end}} DECODE JSON TO {{.Table}};

CREATE SCHEMA event (id I64, k STRING, at DATETIME, v I64, buyer I64, pair I64, side I64, note STRING
  {{- range .Optional}}, {{.}} STRING OPTIONAL{{end}});
CREATE SCHEMA amount (k STRING, {{.Amount}} I64);
CREATE RELAY {{.Relay}} SCHEMA event BRANCHED BY {{.Branch}};
CREATE RELAY orders SCHEMA event BRANCHED BY {{.Branch}};
CREATE RELAY payments SCHEMA event BRANCHED BY {{.Branch}};
CREATE RELAY amounts SCHEMA amount BRANCHED BY {{.Branch}};
CREATE RELAY recent SCHEMA event BRANCHED BY by_recent_key;
{{if .Topic}}CREATE CLIENT broker TYPE KAFKA CONFIG {'bootstrap.servers' = '{{.Broker}}', 'session.timeout.ms' = 15000};{{end}}
CREATE INGESTOR {{.Ingestor}}
  {{if not .Topic}}FROM FILE 'events.ndjson' {{if .Follow}}FOLLOW{{end}}
  {{- else}}FROM KAFKA broker TOPIC '{{.Topic}}'
    OFFSET BY {{if .Group}}CONSUMER GROUP '{{.Group}}'{{else}}DOMAIN{{end}}{{end}}
  DECODE JSON SCHEMA event TIMESTAMP AT at
  TO {{.Relay}}
  TO recent
  TO orders WHERE input.side = 1
  TO payments WHERE input.side = 2
  TO amounts INHERIT k SET {{.Amount}} = input.v;

CREATE SCHEMA value (id I64, v I64);
CREATE RELAY bills SCHEMA value BRANCHED BY {{.Branch}};
CREATE JUNCTION pricing FROM {{.Relay}} USING MATERIALIZED STATE {{.Table}} REQUIRED WAIT
  TO bills INHERIT id SET v = input.v * relay_state.{{.Table}}.cents;
{{if .BrokenSink -}}
CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = 'http://{{.BrokenSink}}'};
CREATE EMITTER bill_writer FROM bills TO HTTP api ENCODE JSON;
{{- else -}}
CREATE EMITTER bill_writer FROM bills TO FILE 'bills.ndjson' ENCODE JSON;
{{- end}}

CREATE RELAY firsts SCHEMA value BRANCHED BY {{.Branch}};
CREATE DEDUPLICATOR once FROM {{.Relay}} DEDUPLICATE ON buyer MAX TIME 365d TO firsts INHERIT id, v;
CREATE EMITTER first_writer FROM firsts TO FILE 'firsts.ndjson' ENCODE JSON;

CREATE RELAY pairs SCHEMA value BRANCHED BY {{.Branch}};
CREATE CORRELATOR pairing LEFT FROM orders RIGHT FROM payments CORRELATE WHERE left.pair = right.pair
  MATCH EARLIEST MAX TIME 365d ON CORRELATION TIMEOUT DROP, DROP TO pairs SET id = left.id, v = right.id;
CREATE EMITTER pair_writer FROM pairs TO FILE 'pairs.ndjson' ENCODE JSON;

CREATE SCHEMA total (k STRING, since DATETIME, n I64, total I64, partial BOOL
  {{- if .Low}}, low I64 OPTIONAL{{end}}{{if .Top}}, top I64 OPTIONAL{{end}});
CREATE RELAY results SCHEMA total BRANCHED BY {{.Branch}};
CREATE WINDOW PROCESSOR {{.Window}} FROM amounts WIDTH 1m DURATION STEP 1m DURATION ALIGNED ALLOWED LATENESS 1s
  TO results SET k = branch.k, since = window_start(), n = COUNT(*), {{if .Low}}low = MIN(input.{{.Amount}}),{{end}}
    total = SUM(input.{{.Amount}}), {{if .Top}}top = MAX(input.{{.Amount}}),{{end}} partial = window_partial();
CREATE EMITTER total_writer FROM results TO FILE 'totals.ndjson' ENCODE JSON;

CREATE SCHEMA count (k STRING, since DATETIME, n I64, total I64, partial BOOL);
CREATE RELAY counts SCHEMA count BRANCHED BY by_recent_key;
CREATE WINDOW PROCESSOR counting FROM recent WIDTH 1m DURATION STEP 1m DURATION ALIGNED ALLOWED LATENESS 1s
  TO counts SET k = branch.k, since = window_start(), n = COUNT(*), total = SUM(input.v), partial = window_partial();
CREATE EMITTER count_writer FROM counts TO FILE 'counts.ndjson' ENCODE JSON;
{{if .Copy}}
CREATE RELAY copies SCHEMA value BRANCHED BY {{.Branch}};
CREATE JUNCTION copying FROM {{.Relay}} TO copies INHERIT id, v;
CREATE EMITTER copy_writer FROM copies TO FILE 'copies.ndjson' ENCODE JSON;
{{end}}
START;
`))
