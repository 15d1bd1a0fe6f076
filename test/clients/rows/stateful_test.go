// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"fmt"
	"testing"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestStatefulOperators(t *testing.T) {
	each(t, map[string]func(*testing.T, *nodes.Node){
		"deduplicator": deduplicatedResends, "window": windowOverProducers, "materialized": materializedRelay,
	})
}

// deduplicatedResends follows the advice for failed and unknown batches: resend, and deduplicate on an id.
func deduplicatedResends(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+fromClient+`CREATE RELAY firsts SCHEMA s UNBRANCHED;
		CREATE DEDUPLICATOR d FROM r DEDUPLICATE ON input.id MAX TIME 1h TO firsts INHERIT ALL;
		CREATE EMITTER e FROM firsts TO CLIENT SCHEMA s ACK TIMEOUT 1h ON MESSAGE ERROR LOG;
		START;`)
	p, c := r.produce(), r.consume()
	id := r.send(p, lines(1, 2, "a"))
	r.check(r.take(c, 1, 1).Reject(r.ctx, "not now"))
	r.fails(r.outcome(p, id, client.BatchFailed), "row.external", "not now")

	id = r.send(p, lines(1, 2, "a")) // no duplicate, since the first attempt failed
	r.check(r.take(c, 1, 1).Ack(r.ctx))
	_ = r.outcome(p, id, client.BatchDone)

	r.Do("STOP;\nSTART")
	p, c = r.produce(), r.consume()
	id = r.send(p, lines(1, 3, "a"))
	r.check(r.take(c, 1, 2).Ack(r.ctx))
	_ = r.outcome(p, id, client.BatchDone)
}

// hourly counts the rows of a producer in windows of one hour.
const hourly = `CREATE SCHEMA event (at DATETIME);
	CREATE SCHEMA total (n I64);
	CREATE RELAY events SCHEMA event UNBRANCHED;
	CREATE RELAY totals SCHEMA total UNBRANCHED;
	CREATE INGESTOR sensor FROM CLIENT SCHEMA event TIMESTAMP AT at TO events;
	CREATE WINDOW PROCESSOR hourly FROM events WIDTH 1h DURATION STEP 1h DURATION ALIGNED ALLOWED LATENESS 0s
	  TO totals SET n = COUNT(input.at);
	CREATE EMITTER report FROM totals TO CLIENT SCHEMA total ACK TIMEOUT 1h;
	`

// putEvents gives hourly one event just before the end of each hour.
func (r *rowSession) putEvents(hours ...int) {
	r.t.Helper()
	p, err := r.Produce(r.ctx, r.domain, "sensor")
	r.check(err)
	defer p.Close()
	var text string
	for _, hour := range hours {
		text += fmt.Sprintf(`{"at":"2020-01-01T%02d:59:59.9Z"}`+"\n", hour)
	}
	r.put(p, text)
}

// takeTotal acknowledges the next result of hourly.
func (r *rowSession) takeTotal(want int) {
	r.t.Helper()
	c, err := r.Consume(r.ctx, r.domain, "report")
	r.check(err)
	defer c.Close()
	r.check(r.take(c, 1, want).Ack(r.ctx))
}

func windowOverProducers(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, hourly+"START;")
	r.putEvents(1, 1) // done once the window has stored it
	r.putEvents(1, 2)
	r.takeTotal(3)

	r.Do("STOP;\nSTART")
	r.putEvents(2, 3)
	r.takeTotal(2)
	r.Do("ALTER WINDOW PROCESSOR hourly SET IDLE TIMEOUT 100ms") // an ingestor without batches is idle
	r.takeTotal(1)
}

func materializedRelay(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, schema+`CREATE RELAY r SCHEMA s UNBRANCHED WITH MATERIALIZED STATE LAST BY TIMESTAMP;
		CREATE RELAY questions SCHEMA s UNBRANCHED;
		CREATE RELAY answers SCHEMA s UNBRANCHED;
		CREATE INGESTOR asker FROM CLIENT SCHEMA s TO questions;
		CREATE JUNCTION j FROM questions USING MATERIALIZED STATE r REQUIRED WAIT
		  TO answers SET id = input.id + relay_state.r.id;
		CREATE EMITTER e FROM answers TO CLIENT SCHEMA s ACK TIMEOUT 1h;
		`+fromClient+"START;")
	asker, err := r.Produce(r.ctx, r.domain, "asker")
	r.check(err)
	s, c := r.subscribe(""), r.consume()
	waiting := r.send(asker, lines(1, 2, "a"))
	r.shows("INGESTOR asker", `"in_flight":1`)
	r.put(r.produce(), lines(40, 41, "a"))
	r.equal("the subscription", ids(r.next(s)), []int{40})
	r.check(r.take(c, 1, 41).Ack(r.ctx))
	_ = r.outcome(asker, waiting, client.BatchDone)
}
