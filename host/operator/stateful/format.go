// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"encoding/binary"
	"errors"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// The driver's own tables are in the shared branches of the key groups. Their numbers do not depend
// on the machine's, which come before them.
const (
	// tableMeta has the meta record of unit i in group i, under the empty key, and its
	// inputList under inputsKey.
	tableMeta keyed.Table = 32 + iota
	// tableApplied has the origins that unit i has applied in group i. A key is an input's prefix
	// followed by the key of an origin.Set entry.
	tableApplied
	// tableOutbox has the rows of each parcel that belong to a group, under the parcel's first number.
	tableOutbox
	// tableConversion has a conversionMark in each group that a conversion has begun with, under the empty key.
	tableConversion
	// tableChanged has the keys that a Differ has marked, by domain time and step; see changeQueue.
	tableChanged
	// SharedExtensionTable belongs to the Extension.
	SharedExtensionTable
	// tableTentative has the failed results that the mark of their view lacks; see holdFailures.
	tableTentative
	// BranchExtensionTable belongs to the Extension too, but is in the branches of the machine.
	BranchExtensionTable
	// tableQueued is in those branches too; see inputQueue.
	tableQueued
	// tableLoadQueue is in those branches too; see loadQueue.
	tableLoadQueue

	tableCount
)

// A tag may follow the number in the key of an outbox entry.
const (
	// asideTag marks an entry whose relay no route leads to. Any bytes after it keep the key unique.
	asideTag = 0
	// inheritedTag marks an entry that was stored before a rescale. Its stream follows, big-endian.
	inheritedTag = 1
)

// outboxKey returns the key of a parcel's entries. inherited is 0 for the operator's current stream.
func outboxKey(first uint64, inherited origin.Stream) []byte {
	key := binary.BigEndian.AppendUint64(nil, first)
	if inherited != 0 {
		key = binary.BigEndian.AppendUint64(append(key, inheritedTag), uint64(inherited))
	}
	return key
}

// parseOutboxKey is the inverse of outboxKey. It also accepts the keys of entries that are set aside.
func parseOutboxKey(key []byte) (first uint64, inherited origin.Stream, aside bool, err error) {
	switch {
	case len(key) > 8 && key[8] == asideTag:
		aside = true
	case len(key) == 17 && key[8] == inheritedTag:
		inherited = origin.Stream(binary.BigEndian.Uint64(key[9:]))
	case len(key) != 8:
		return 0, 0, false, ErrMalformed
	}
	return binary.BigEndian.Uint64(key), inherited, aside, nil
}

// formatVersion is the first byte of a meta record. It covers all three tables.
const formatVersion = 1

var (
	// ErrMalformed means that a stored value cannot be decoded.
	ErrMalformed = errors.New("an entry is malformed")
	errNewer     = errors.New("it was written by a newer version of Nervix")
)

// meta is what a unit stores with its commits. A restore merges the records of all units.
type meta struct {
	stream origin.Stream // of the operator's results
	next   uint64        // exceeds the number of every result that the unit has committed
	// watermark is the operator's. latest is the greatest event time that the unit has seen, and resetAt
	// the greatest that the operator had seen at its last reset.
	watermark, latest, resetAt int64
	held                       int64  // the unit's share of the rows that the state stands for
	shape                      uint64 // identifies the definition of the machine's state
}

func (m meta) append(b []byte) []byte {
	b = append(b, formatVersion)
	for _, v := range []uint64{
		uint64(m.stream), m.next, uint64(m.watermark), uint64(m.latest), uint64(m.resetAt), uint64(m.held), m.shape,
	} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return b
}

func decodeMeta(b []byte) (meta, error) {
	if len(b) > 0 && b[0] > formatVersion {
		return meta{}, errNewer
	}
	r := ValueReader{Rest: b}
	version := r.Uvarint()
	m := meta{
		stream: origin.Stream(r.Fixed()), next: r.Fixed(), watermark: int64(r.Fixed()), latest: int64(r.Fixed()),
		resetAt: int64(r.Fixed()), held: int64(r.Fixed()), shape: r.Fixed(),
	}
	if r.Failed || len(r.Rest) > 0 || version != formatVersion || m.stream == 0 {
		return meta{}, ErrMalformed
	}
	return m, nil
}

// relayID changes whenever stored rows can no longer be sent to a relay.
func relayID(r *model.Relay) uint64 {
	schema := r.Schema.StoredFingerprint()
	b := append(append([]byte(r.StorageName()), 0), schema[:]...)
	if r.Branch != nil {
		keys := r.Branch.Schema.StoredFingerprint()
		b = append(append(b, r.Branch.StorageName()...), keys[:]...)
	}
	return xxh3.Hash(b)
}

// parcelEncoder writes outbox entries:
//
//	entry = relayID:u64 relayName:bytes rows:u64 (run | block)+
//	run   = offset:uvarint rows:uvarint keyText:bytes keyFields:bytes (low:u64 high-low:uvarint row)+
//	block = offset:uvarint 0 rows:uvarint keyText:bytes keyFields:bytes lows highs columns
//
// A run is consecutive rows of one branch; offset is the number of its first row, counted from the
// parcel's. bytes is a uvarint length and the data, and row is a row of package rowcodec. A block is
// a run in the form of rowcodec.AppendPacked and Encoder.AppendBlock.
type parcelEncoder struct {
	// blocks allows that form. Only the operators of views use it.
	blocks bool

	rows rowcodec.Encoder
	buf  []byte
	// head has the first run of each key group and next the following one, both plus one.
	head [batch.KeyGroups]int32
	next []int32
}

// encode calls put for each key group of a piece that has all its rows. value is valid during the call.
func (e *parcelEncoder) encode(to *model.Relay, p batch.Piece, put func(group uint8, value []byte)) {
	runs := p.Groups
	if runs == nil {
		runs = []batch.Group{{End: uint32(p.Len())}}
	}
	e.rows.Reset(p.Record.Columns())
	defer e.rows.Reset(nil)
	clear(e.head[:])
	e.next = append(e.next[:0], make([]int32, len(runs))...)
	for i := len(runs) - 1; i >= 0; i-- {
		head := &e.head[runs[i].KeyGroup()]
		e.next[i], *head = *head, int32(i+1)
	}
	b := appendText(binary.LittleEndian.AppendUint64(e.buf[:0], relayID(to)), string(to.Ref.Name))
	b = binary.LittleEndian.AppendUint64(b, 0)
	header := len(b)
	for group, at := range &e.head {
		if at == 0 {
			continue
		}
		rows := uint64(0)
		for b = b[:header]; at != 0; at = e.next[at-1] {
			from, run := uint32(0), runs[at-1]
			if at > 1 {
				from = runs[at-2].End
			}
			b = e.appendRun(b, &p, run.Key, int(from), int(run.End))
			rows += uint64(run.End - from)
		}
		binary.LittleEndian.PutUint64(b[header-8:], rows)
		put(uint8(group), b)
	}
	e.buf = b
	if cap(b) > 1<<20 {
		e.buf = nil
	}
}

func (e *parcelEncoder) appendRun(b []byte, p *batch.Piece, key *batch.Key, from, to int) []byte {
	asBlock := e.blocks && to-from > 1 && to-from <= rowcodec.MaxBlockRows
	b = binary.AppendUvarint(b, uint64(from))
	if asBlock {
		b = append(b, 0)
	}
	b = binary.AppendUvarint(b, uint64(to-from))
	if key == nil {
		b = append(b, 0, 0)
	} else {
		b = appendText(appendText(b, key.Text), key.Packed())
	}
	if asBlock {
		b = rowcodec.AppendPacked(b, p.Low[from:to])
		b = rowcodec.AppendPacked(b, p.High[from:to])
		return e.rows.AppendBlock(b, from, to)
	}
	for row := from; row < to; row++ {
		b = binary.LittleEndian.AppendUint64(b, uint64(p.Low[row]))
		b = binary.AppendUvarint(b, uint64(p.High[row]-p.Low[row]))
		b = e.rows.AppendRow(b, row)
	}
	return b
}

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// parcelDecoder collects the entries of one parcel.
type parcelDecoder struct {
	parcel
	rows   *rowcodec.Decoder
	schema *types.Schema // of the stored rows
	aside  bool          // its entries were set aside
}

// decode appends the runs of an entry whose header has been read. form is nil for unbranched rows.
func (d *parcelDecoder) decode(r *ValueReader, form *batch.KeyForm) error {
	for more := true; more; more = len(r.Rest) > 0 {
		offset, count := r.Uvarint(), r.Uvarint()
		decode := d.decodeRows
		if count == 0 {
			count = r.Uvarint()
			decode = d.decodeBlock
		}
		text, fields := r.Bytes(), r.Bytes()
		if r.Failed || int(count) <= 0 || decode(r, int(count)) != nil {
			return ErrMalformed
		}
		for i := range count {
			d.numbers = append(d.numbers, d.first+offset+i)
		}
		if form != nil {
			key := form.Unpack(string(text), fields)
			if key == nil {
				return ErrMalformed
			}
			d.piece.Groups = append(d.piece.Groups, batch.OneGroup(key, len(d.numbers))...)
		}
	}
	return nil
}

func (d *parcelDecoder) decodeRows(r *ValueReader, count int) (err error) {
	for range count {
		low, span := int64(r.Fixed()), int64(r.Uvarint())
		r.Rest, err = d.rows.Append(r.Rest)
		if r.Failed || err != nil {
			return ErrMalformed
		}
		d.piece.Low = append(d.piece.Low, low)
		d.piece.High = append(d.piece.High, low+span)
	}
	return nil
}

func (d *parcelDecoder) decodeBlock(r *ValueReader, count int) (err error) {
	for _, marks := range []*[]int64{&d.piece.Low, &d.piece.High} {
		*marks, r.Rest, err = rowcodec.Unpack(*marks, r.Rest, count)
		if err != nil {
			return err
		}
	}
	r.Rest, err = d.rows.AppendBlock(r.Rest, count)
	return err
}
