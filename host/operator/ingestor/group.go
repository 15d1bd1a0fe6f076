// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"errors"
	"log/slog"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/upstream"
)

// groupRows bounds the messages of one group.
const groupRows = codec.GroupRows

// group is the working memory of the present ingest group.
type group struct {
	i       *instance
	decoder codec.Decoder
	// relaxed has the results of decoderFor.
	relaxed map[string]codec.Decoder
	// reportMissing is set by a Reader; see reportMissingFields.
	reportMissing func(fields []string, reason string)
	// keysCompared is one more than the epoch in which reportSimilarKeys has last run, or 0.
	keysCompared uint64
	// compoundRowBytes is the least memory of a row if a payload can hold several, and otherwise 0.
	compoundRowBytes int
	tables           tableSplit
	// sequences is the sequence column of batch. It may be nil.
	sequences *array.Int64

	batch arrow.RecordBatch
	ahead *decodeJob // of batch, during decode; it may be nil
	now   vtime.Logical
	// arrivals has the last result of arrivalTimes.
	arrivals []int64
	// window admits the rows of a paced domain; paced is false where there is none.
	window   clock.Window
	paced    bool
	admitted []byte // a bit by row of the message
	// clockless says that the clock could not be read for the last group.
	clockless bool
	tokens    []uint64 // by row of batch, from first on
	first     int
	good      []int32  // rows of batch that have a payload
	expected  []uint64 // tokens of the rows of one route

	// layouts is by row of batch. delivered is by arrival in the window, for redeliveries.
	layouts, delivered layoutRuns
	// laterGaps is that of the queued batch.
	laterGaps []int

	locator locator
	timing  timing
	outputs []output // of the current message
	future  futureRows
	letters groupLetters

	decodedRows int
	again       int
	omitted     int // rows that a columnar source has filtered out, beyond one for each empty payload
	surplus     int // rows of columnar payloads, beyond one for each
	rejected    map[string]uint64
}

func (g *group) init(i *instance) {
	g.i = i
	g.newDecoder()
	g.good = []int32{} // to a decoder nil is all rows
	g.rejected = make(map[string]uint64)
}

// newDecoder switches to the codec of the current plan.
func (g *group) newDecoder() {
	g.relaxed = nil
	g.decoder, g.compoundRowBytes = codec.Configure(g.i.plan.Codec.NewDecoder(), g.i.plan.Decoding), 0
	g.i.decoders = g.i.newDecoderPool(g.i.config.Lanes.Len())
	g.tables = tableSplit{shares: make([]tableShare, len(g.i.plan.Tables))}
	if framingOf(g.decoder).IsJSON() && !g.i.sharedByTables() {
		g.compoundRowBytes = g.i.leastRowBytes()
	}
}

// reject counts rows that did not pass, once for each route that reports them.
func (i *instance) reject(class string, rows int) { i.group.rejected[class] += uint64(rows) }

// enter makes rows from..to of a source batch the group, and assigns their places in the window.
func (g *group) enter(in *queued, from, to int) {
	g.batch, g.first = in.batch, from
	g.arrive(from, to)
	if t := &g.i.tracking; t.Reader != nil {
		t.Arrive(in.tracked, from, g.tokens)
	}
	g.findLayouts(in.layouts)
}

// run processes the group, which ends before row to: decode, timestamp, filter, routes.
func (g *group) run(l *lanes.Lane, in *queued, to int) {
	g.laterGaps, g.surplus = in.laterGaps, 0
	g.sequences = nil
	if in.tracked != nil {
		g.sequences = in.tracked.Offsets
	}
	clear(g.i.losses.snapshotBegins)
	clear(g.i.losses.nextIDs)
	if t := &g.i.tracking; t.Reader != nil {
		t.Reading()
	}
	g.findPayloads(g.first, to)
	payloads := to - g.first - g.passProgress(in, to)
	snapshot, window, paced, err := g.i.config.Clock.Window()
	if err != nil {
		why := g.i.clockFailure(err)
		g.failAll(l, why)
		g.unreadable(err, why)
		return
	}
	if g.clockless {
		g.clockless = false
		g.i.stats.setTransient("")
	}
	g.now, g.window, g.paced = snapshot.Now, window, paced
	g.ahead, g.decodedRows, g.omitted = in.ahead, 0, 0
	filtered, err := g.decodeWithLetters(l)
	g.ahead = nil
	if err != nil {
		g.failAll(l, err)
		g.i.stats.setTransient(err.Error())
		return
	}
	g.i.window.Seal(g.tokens...)
	g.i.countSurplus(g)
	g.i.stats.count(payloads+g.surplus+g.omitted, g.again, filtered, g.rejected)
	clear(g.rejected)
	g.batch = nil
}

// inGroups is messages for any number of rows. Those of a long list are copied out, so that no batch keeps the memory of all.
func (g *group) inGroups(l *lanes.Lane, d codec.Decoded) (filtered int) {
	if d.Len() > 0 && d.Len() <= g.messageRows() {
		return g.messages(l, d)
	}
	defer d.Release()
	for from := 0; from < d.Len(); from += groupRows {
		part := codec.Decoded{Rows: d.Rows[from:min(from+groupRows, d.Len())]}
		picks := make([]int32, part.Len())
		for n := range picks {
			picks[n] = int32(from + n)
		}
		part.Indexes = g.indexesOf(d, picks)
		for _, column := range d.Columns {
			part.Columns = append(part.Columns, batch.TakeColumn(column, picks, g.i.config.Alloc))
		}
		filtered += g.messages(l, part)
	}
	return filtered
}

// unreadable tells that the clock cannot be read: DESCRIBE as long as it lasts, the log once. The end of a generation is no failure.
func (g *group) unreadable(err, why error) {
	over := errors.Is(err, clock.ErrStopped) || errors.Is(err, clock.ErrStale) || errors.Is(err, clock.ErrMissing)
	if !over && !g.clockless && g.i.plan.GeneralLog {
		g.i.config.Log.Warn("the domain clock cannot be read; deliveries wait", "ingestor", g.i.plan.Ref.Name, "domain", g.i.plan.Ref.Domain, "error", err)
	}
	g.clockless = true
	g.i.stats.setTransient(why.Error())
}

// arrive gives every row the token of its delivery.
func (g *group) arrive(from, to int) {
	positions := g.batch.Column(connector.SourcePosition).(*array.Binary)
	var values []byte
	if b := positions.Data().Buffers()[2]; b != nil {
		values = b.Bytes()
	}
	g.tokens, g.again = g.i.window.ArriveRun(g.tokens[:0], values, positions.ValueOffsets()[from:to+1])
}

// findPayloads sets g.good to the rows that the source could read.
func (g *group) findPayloads(from, to int) {
	faulty := g.batch.Column(connector.SourceError)
	g.good = g.good[:0]
	sound := faulty.NullN() == faulty.Len()
	for row := from; row < to; row++ {
		if sound || faulty.IsNull(row) {
			g.good = append(g.good, int32(row))
		}
	}
}

// passProgress settles the rows before end that carry only a position, and returns their number.
func (g *group) passProgress(in *queued, end int) int {
	n, _ := slices.BinarySearch(in.progress, uint32(end))
	if n == 0 {
		return 0
	}
	rows := in.progress[:n]
	in.progress = in.progress[n:]
	for _, row := range rows {
		g.i.window.Seal(g.tokens[int(row)-g.first])
	}
	g.good = slices.DeleteFunc(g.good, func(row int32) bool {
		_, found := slices.BinarySearch(rows, uint32(row))
		return found
	})
	return n
}

// locate prefixes the place of a row with its file, if the source has several.
func (g *group) locate(row int, place string) string {
	if name := g.partition(row); name != "" {
		return name + ", " + place
	}
	return place
}

// place names the row by its metadata, for example `line 7, offset 512: `.
func (g *group) place(row int) string {
	schema := g.i.plan.Source.Metadata
	if schema == nil {
		return ""
	}
	var text string
	for _, name := range placeColumns {
		c, ok := schema.Index(identName(name))
		if !ok || g.batch.Column(connector.SourceMetadata+c).IsNull(row) { // null: the connector does not tell it
			continue
		}
		if text != "" {
			text += ", "
		}
		text += name + " " + g.batch.Column(connector.SourceMetadata+c).ValueStr(row)
	}
	if text == "" {
		return ""
	}
	return text + ": "
}

func (g *group) metadata() []arrow.Array {
	schema := g.i.plan.Source.Metadata
	if schema == nil {
		return nil
	}
	out := make([]arrow.Array, schema.Len())
	for c := range out {
		out[c] = g.batch.Column(connector.SourceMetadata + c)
	}
	return out
}

// report hands failures to one route, or to all of them when route is nil. rows maps a failure's row to the row of the source batch; nil: the same.
func (g *group) report(l *lanes.Lane, failures []runtime.Failure, src runtime.Source, only *route, rows []int32) {
	if len(failures) > 0 && hasLetters(g.i.plan) {
		failures = g.attachLetters(failures, rows)
	}
	if len(failures) == 0 {
		return
	}
	tokens := make([]uint64, len(failures))
	for n, f := range failures {
		row := int(f.Row)
		if rows != nil {
			row = int(rows[f.Row])
		}
		tokens[n] = g.tokens[row-g.first]
		if rows != nil && (n == 0 || tokens[n] != tokens[n-1]) {
			failures[n].Payload = g.errorPayload(g.payloads(), row)
		}
	}
	first := g.countFirst(failures, tokens)
	answers := tokenAnswers{i: g.i, tokens: tokens}
	w := g.i.config.Benches.At(l)
	if rows != nil { // the reason of a decode failure has its location already
		src.Locate = func(row uint32) string { return g.locate(int(rows[row]), g.place(int(rows[row]))) }
	}
	g.markSkipped(failures, src, only, rows)
	reporting := runtime.ReportingRoute(g.i.plan.Routes)
	for n, r := range g.i.routes {
		if only != nil && r != only {
			continue
		}
		f := *r.faults
		answers.route = r.errors
		src.Reported = only == nil && n != reporting && f.Policy.Letters == nil
		if !first && f.Policy.Kind != model.PolicyWarn { // WARN must report every row that it skips
			f.Log = quiet
		}
		f.Report(l, w, failures, src, answers)
	}
}

// quiet takes the lines of deliveries that failed before: one line tells a failure, and one more that the source is blocked by it.
var quiet = slog.New(slog.DiscardHandler)

// countFirst counts the failures of first deliveries and says whether there is one.
func (g *group) countFirst(failures []runtime.Failure, tokens []uint64) (any bool) {
	for n, f := range failures {
		if ack.Attempt(tokens[n]) == 0 {
			g.i.reject(f.Class, 1)
			any = true
		}
	}
	return any
}

// messages works the decoded rows and returns how many the filter left out.
func (g *group) messages(l *lanes.Lane, d codec.Decoded) (filtered int) {
	record := array.NewRecordBatch(g.i.plan.Codec.Schema.Arrow(), d.Columns, int64(d.Len()))
	d.Release()
	work := message{record: record, rows: d.Rows, metadata: g.pickMetadata(d.Rows)}
	defer work.release()
	if t := &g.i.tracking; t.Reader != nil {
		// Rows are numbered before admit drops any, because what it drops depends on the clock.
		work.stamps = g.stamp(&work, d.Indexes)
	}
	return g.dispatch(l, &work, g.i.routes)
}

// dispatch admits and filters a numbered message, and sends it along some routes. Its result is that of messages.
func (g *group) dispatch(l *lanes.Lane, work *message, routes []*route) (filtered int) {
	filtered = g.admit(l, work)
	if g.again > 0 {
		g.dropRepeats(work)
	}
	if work.record.NumRows() == 0 {
		return filtered
	}
	g.beginTiming(work)
	filtered += g.filter(l, work)
	if work.record.NumRows() > 0 {
		w := g.i.config.Benches.At(l)
		for _, r := range routes {
			g.route(l, w, r, work)
			w.End()
		}
	}
	g.endTiming()
	g.reportFuture(l)
	g.send(l)
	return filtered
}

// dropRepeats leaves out the good elements of a payload that has failed again. They went out the first time, and will with the attempt that
// succeeds; in between they would fill the sink with copies.
func (g *group) dropRepeats(m *message) {
	rows := make([]uint32, 0, len(m.rows))
	for row, source := range m.rows {
		if !g.i.window.FailedAgain(g.tokens[int(source)-g.first]) {
			rows = append(rows, uint32(row))
		}
	}
	if len(rows) < len(m.rows) {
		m.keep(rows, g)
	}
}

// message is the decoded rows of the group on their way to the routes. It owns its record and metadata.
type message struct {
	record   arrow.RecordBatch
	rows     []int32 // row of the source batch by row of record
	metadata []arrow.Array
	marks    []int64
	stamps   []upstream.Stamp // nil while tracking is off
	passed   []uint32         // the rows that FILTER left, if they were not copied out (runtime.Dense); nil for all
	// admitted maps the rows of record to those that timing has. It is nil while they are the same.
	admitted []uint32
}

func (m *message) release() {
	m.record.Release()
	m.releaseMetadata()
}

func (m *message) releaseMetadata() {
	for _, c := range m.metadata {
		c.Release()
	}
	m.metadata = nil
}

// pickMetadata aligns the metadata columns with decoded rows. It returns nil if nothing reads them, which
// saves copying them here and after each filter.
func (g *group) pickMetadata(rows []int32) []arrow.Array {
	if !readsMetadata(g.i.plan) {
		return nil
	}
	columns := g.metadata()
	out := make([]arrow.Array, len(columns))
	contiguous := len(rows) > 0
	for n := 1; n < len(rows) && contiguous; n++ { // the ends do not tell: a payload may give no row, and the next one two
		contiguous = rows[n] == rows[n-1]+1
	}
	for c, column := range columns {
		if contiguous {
			out[c] = array.NewSlice(column, int64(rows[0]), int64(rows[len(rows)-1])+1)
		} else {
			out[c] = batch.TakeColumn(column, rows, g.i.config.Alloc)
		}
	}
	return out
}
