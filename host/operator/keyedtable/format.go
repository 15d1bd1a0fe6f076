// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"cmp"
	"encoding/binary"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// The tables. A stored struct has its fields in order: numbers as uvarints, and bytes after their length.
const (
	// entries has an entry by primary key.
	entries keyed.Table = iota
	// recordKeys maps entry.recordKey to the primary key.
	recordKeys
	// heldChanges has the changes that wait for earlier ones, by originKey.
	heldChanges
	// rekeyedRows has the row that the last change of a stream has taken from its key, by streamKey.
	rekeyedRows
	// streams has a stream by streamKey.
	streams
	// headers has the header, and the turns under turnsKey.
	headers
	// backfills has the next key to send to each new reader. The value is empty once it has all rows.
	backfills
	// history has a memo by memoKey.
	history
	// insertBatches has insertBatch.inserts, and batchChanges has insertBatch.changed, by batchName.
	insertBatches
	batchChanges
)

// recordKeyBytes is the length of the digest that stands for the key of a Kafka record.
const recordKeyBytes = 16

func streamKey(id origin.Stream) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 0, origin.KeyBytes), uint64(id))
}

func originKey(o origin.Origin) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(streamKey(o.Stream), o.Sequence), o.Index)
}

// The bits of an entry's flags that do not belong to its history.
const (
	flagMarked = 1 << 0
	flagResend = 1 << 1
	// flagEmitted means that entry.emitted is stored, after entry.sent. The versions of the history follow.
	flagEmitted = 1 << 5
	// flagBatched means that entry.place is stored, just before the versions.
	flagBatched = 1 << 6
)

// entry is the state of one primary key. Rows are those of rowcodec, and empty if there is none.
type entry struct {
	// marked means that the views have sent instead of row. resend makes emitters get row even if they have it.
	marked, resend bool
	// snapshot is header.snapshot as of the last write.
	snapshot             uint64
	recordKey, row, sent []byte
	// emitted is what the emitters have while the key is queued. Otherwise they have the same as the views.
	emitted []byte
	// place is set if the entry has not changed since it was inserted through a batch.
	place batchPlace
	// flags and versions are as they were read, for loadHistory.
	flags    byte
	versions []byte
	// provenance is empty or an encoded provenance. It takes the rest of the value, without a length.
	provenance []byte
}

func (e *entry) append(dst []byte, h *versioned.History) []byte {
	flags := bit(e.marked)*flagMarked | bit(e.resend)*flagResend | bit(len(e.emitted) > 0)*flagEmitted |
		bit(e.place != 0)*flagBatched
	dst = append(dst, byte(flags)|h.Flags())
	dst = binary.AppendUvarint(dst, e.snapshot)
	dst = appendField(dst, e.recordKey)
	dst = appendField(dst, e.row)
	dst = appendField(dst, e.sent)
	if len(e.emitted) > 0 {
		dst = appendField(dst, e.emitted)
	}
	if e.place != 0 {
		dst = binary.AppendUvarint(dst, uint64(e.place))
	}
	return append(h.Append(dst, e.emitted, e.row), e.provenance...)
}

// decode makes e refer to value.
func (e *entry) decode(value []byte) (err error) {
	r := reader{rest: value}
	flags := byte(r.number())
	*e = entry{
		flags: flags, marked: flags&flagMarked != 0, resend: flags&flagResend != 0,
		snapshot: r.number(), recordKey: r.bytes(), row: r.bytes(), sent: r.bytes(),
	}
	if flags&flagEmitted != 0 {
		e.emitted = r.bytes()
	}
	if flags&flagBatched != 0 {
		e.place = batchPlace(r.number())
	}
	if r.err != nil {
		return r.err
	}
	e.versions, e.provenance, err = versioned.CutVersions(flags, r.rest)
	return err
}

// loadHistory makes h refer to the history of an entry that has not been changed since it was read.
func (e *entry) loadHistory(h *versioned.History) error {
	return h.Decode(e.flags, e.versions, e.emitted, e.row)
}

// viewsRow returns the row that the views have.
func (e *entry) viewsRow() []byte {
	if e.marked {
		return e.sent
	}
	return e.row
}

// emittersRow returns the row that the emitters have. h is the entry's history.
func (e *entry) emittersRow(h *versioned.History) []byte {
	if h.Queued() {
		return e.emitted
	}
	return e.viewsRow()
}

// recordKeyOffset is where the length of the record key stands in a value that cutSettledRow accepts.
const recordKeyOffset = 2

// settledRecordKey returns the record key in such a value.
func settledRecordKey(value []byte) []byte {
	return value[recordKeyOffset+1:][:value[recordKeyOffset]]
}

// cutSettledRow is a faster entry.decode for most entries: those without sent and emitted, whose snapshot
// takes one byte. rest starts with the versions.
func cutSettledRow(value []byte) (row, rest []byte, ok bool) {
	if len(value) <= recordKeyOffset || value[0]&flagEmitted != 0 || value[0]|value[1]|value[2] >= 0x80 {
		return nil, nil, false
	}
	rowOffset := min(recordKeyOffset+1+int(value[recordKeyOffset]), len(value))
	size, n := binary.Uvarint(value[rowOffset:])
	rest = value[rowOffset+max(n, 0):]
	if n <= 0 || size >= uint64(len(rest)) || rest[size] != 0 {
		return nil, nil, false
	}
	row, rest = rest[:size], rest[size+1:]
	if value[0]&flagBatched != 0 {
		_, n = binary.Uvarint(rest)
		rest = rest[max(n, 0):]
	}
	return row, rest, n > 0
}

// change is an input row. number is 0 if it has none.
type change struct {
	op, number                   uint64
	omitted, recordKey, key, row []byte
	// provenance is for the entry that write stores. Input has none.
	provenance []byte
	// foreign counts the rows directly before it in its stream that are known to be for other tables. It is stored
	// last, and only if it is not 0.
	foreign uint64
	// inputRow is one more than its row in the current input, or 0 if it was held. It is not stored.
	inputRow uint32
}

func (c *change) append(dst []byte) []byte {
	dst = appendBytes(appendNumbers(dst, c.op, c.number), c.omitted, c.recordKey, c.key, c.row)
	if c.foreign > 0 {
		dst = appendNumbers(dst, c.foreign)
	}
	return dst
}

// decode makes c refer to value.
func (c *change) decode(value []byte) error {
	r := reader{rest: value}
	*c = change{
		op: r.number(), number: r.number(), omitted: r.bytes(), recordKey: r.bytes(), key: r.bytes(), row: r.bytes(),
	}
	if len(r.rest) > 0 {
		c.foreign = r.number()
	}
	return r.err
}

// header describes the whole table.
type header struct {
	// snapshot counts snapshots and truncations. A row that was written before the last is stale.
	snapshot, rows, staleRows uint64
	// sweepBefore is 0 unless the rows before that snapshot are being deleted. sweepFrom is the next key.
	sweepBefore uint64
	sweepFrom   string
	// resends is set during a snapshot whose rows all go to the emitters.
	resends bool

	// The fields below are stored only if one is set. keyReported means that the table has reported that
	// its key is not that of its events.
	keyReported bool
	// decimalsChecked means that the decimals have proved to be text, or were reported as ambiguous.
	decimalsChecked bool
	truncation      version
	// lastBatch is the number of the latest batch of inserts. It and unsentBatches are stored unless it is 0.
	lastBatch, unsentBatches uint64
}

func (h *header) append(dst []byte) []byte {
	dst = appendBytes(appendNumbers(dst, h.snapshot, h.rows, h.staleRows, h.sweepBefore), []byte(h.sweepFrom))
	dst = appendNumbers(dst, bit(h.resends))
	if h.keyReported || h.decimalsChecked || h.truncation != (version{}) || h.lastBatch > 0 {
		dst = h.truncation.append(appendNumbers(dst, bit(h.keyReported)|bit(h.decimalsChecked)<<1))
	}
	if h.lastBatch > 0 {
		dst = appendNumbers(dst, h.lastBatch, h.unsentBatches)
	}
	return dst
}

func (h *header) decode(value []byte) error {
	r := reader{rest: value}
	*h = header{
		snapshot: r.number(), rows: r.number(), staleRows: r.number(), sweepBefore: r.number(),
		sweepFrom: string(r.bytes()), resends: r.number() != 0,
	}
	if len(r.rest) > 0 {
		flags := r.number()
		h.keyReported = flags&1 != 0
		h.decimalsChecked = flags&2 != 0
		h.truncation = r.version()
	}
	if len(r.rest) > 0 {
		h.lastBatch = r.number()
		h.unsentBatches = r.number()
	}
	return r.err
}

func (st *stream) append(dst []byte) []byte {
	dst = appendNumbers(dst, uint64(st.id), st.nextSequence, st.nextIndex, st.number, bit(st.rekeyed), st.held, st.awaited)
	for _, c := range st.cancelled {
		dst = appendNumbers(dst, c.after, c.before)
	}
	return dst
}

func (st *stream) decode(value []byte) error {
	r := reader{rest: value}
	*st = stream{
		id: origin.Stream(r.number()), nextSequence: r.number(), nextIndex: r.number(), number: r.number(),
		rekeyed: r.number() != 0, held: r.number(), awaited: r.number(),
	}
	for len(r.rest) > 0 {
		st.cancelled = append(st.cancelled, sequenceRange{r.number(), r.number()})
	}
	return r.err
}

// convertValue appends a value of a table with its rows mapped. It returns nil for a table without rows.
func convertValue(dst []byte, mapping *rowcodec.Mapping, t keyed.Table, value []byte) (_ []byte, err error) {
	convertRow := func(row []byte) []byte {
		if len(row) > 0 && err == nil {
			row, err = mapping.Append(nil, row)
		}
		return row
	}
	switch t {
	case entries:
		var e entry
		var h versioned.History
		err = e.decode(value)
		err = cmp.Or(err, e.loadHistory(&h))
		e.row, e.sent, e.emitted = convertRow(e.row), convertRow(e.sent), convertRow(e.emitted)
		h.ConvertRows(convertRow)
		var p provenance
		err = cmp.Or(err, p.decode(e.provenance))
		p.withheld = convertRow(p.withheld)
		e.provenance = p.append(nil)
		dst = e.append(dst, &h)
	case history:
		var o memo
		err = o.decode(value)
		o.values = convertRow(o.values)
		dst = o.append(dst)
	case heldChanges:
		var c change
		err = c.decode(value)
		c.row = convertRow(c.row)
		dst = c.append(dst)
	case insertBatches:
		r := reader{rest: value}
		for len(r.rest) > 0 {
			dst = appendField(dst, r.bytes())
			dst = appendField(dst, convertRow(r.bytes()))
		}
		err = cmp.Or(err, r.err)
	case rekeyedRows:
		dst = append(dst, convertRow(value)...)
	default:
		return nil, nil
	}
	return dst, err
}

func bit(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func appendBytes(dst []byte, fields ...[]byte) []byte {
	for _, b := range fields {
		dst = appendField(dst, b)
	}
	return dst
}

func appendField(dst, field []byte) []byte {
	if len(field) == 0 {
		return append(dst, 0)
	}
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

// reader reads the fields of a stored struct. After an error it returns zero values.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) number() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.rest, r.err = nil, rowcodec.ErrMalformed
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) bytes() (b []byte) {
	size := r.number()
	if size > uint64(len(r.rest)) {
		r.rest, r.err = nil, rowcodec.ErrMalformed
		return nil
	}
	b, r.rest = r.rest[:size], r.rest[size:]
	return b
}
