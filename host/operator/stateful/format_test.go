// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

func TestMetaFormatIsFrozen(t *testing.T) {
	m := meta{stream: 1, next: 2, watermark: -3, latest: 4, resetAt: 5, held: 6, shape: 7}
	stored, _ := hex.DecodeString("01" + "0100000000000000" + "0200000000000000" + "fdffffffffffffff" +
		"0400000000000000" + "0500000000000000" + "0600000000000000" + "0700000000000000")
	if got, err := decodeMeta(stored); got != m || err != nil || !bytes.Equal(m.append(nil), stored) {
		t.Errorf("decoded %+v, %v; encoded %x", got, err, m.append(nil))
	}
}

func TestFormatOfRuns(t *testing.T) {
	w := nodetest.New(t, `CREATE SCHEMA s (n U8); CREATE RELAY r SCHEMA s UNBRANCHED;`, 1)
	defer w.Close()
	const tooMany = rowcodec.MaxBlockRows + 1
	times := make([]int64, tooMany)
	record := w.Record(w.Graph.Relay("r").Schema.Arrow(), slices.Repeat([]string{"7"}, tooMany))
	defer record.Release()
	const row = "0000000000000000" + "00" + "0007"
	for _, c := range []struct {
		blocks bool
		rows   int
		want   string
	}{
		{false, 2, "00020000" + row + row}, // release 0.3 reads this form
		{true, 2, "0000020000" + "0000" + "0000" + "010707"},
		{true, tooMany, "008180010000" + strings.Repeat(row, tooMany)},
	} {
		e := parcelEncoder{blocks: c.blocks}
		e.rows.Reset(record.Columns())
		run := e.appendRun(nil, &batch.Piece{Low: times, High: times}, nil, 0, c.rows)
		if got := hex.EncodeToString(run); got != c.want {
			t.Errorf("blocks %t, %d rows: got %.60s, want %.60s", c.blocks, c.rows, got, c.want)
		}
	}
}

func FuzzStoredEntries(f *testing.F) {
	w := nodetest.New(f, `
CREATE SCHEMA s (n I64, text STRING OPTIONAL);
CREATE SCHEMA key (k STRING);
CREATE BRANCH b SCHEMA key TTL 1h;
CREATE RELAY r SCHEMA s BRANCHED BY b;`, 1)
	defer w.Close()
	relay := w.Graph.Relay("r")
	form := batch.NewKeyForm("b", relay.Branch.Schema)
	piece := batch.Piece{
		Record: w.Record(relay.Schema.Arrow(), []string{"0|z", "1|a", "2|" + nodetest.Null}),
		Low:    []int64{0, 1, 2}, High: []int64{0, 1, 3},
		Groups: append(batch.OneGroup(w.Key("r", "x"), 1), batch.OneGroup(w.Key("r", "x"), 3)...),
	}
	for _, blocks := range []bool{false, true} {
		(&parcelEncoder{blocks: blocks}).encode(relay, piece, func(_ uint8, value []byte) {
			f.Add(bytes.Clone(value))
			d, err := decodeEntry(relay, form, value)
			got := fmt.Sprint(d.numbers, d.piece.Low, d.piece.High, d.rows.Finish(memory.DefaultAllocator))
			if err != nil || got != `[0 1 2] [0 1 2] [0 1 3] [[0 1 2] ["z" "a" (null)]]` {
				f.Errorf("blocks %t: decoded %s, %v", blocks, got, err)
			}
		})
	}
	piece.Release()
	f.Add(meta{stream: 1}.append(nil))
	f.Fuzz(func(t *testing.T, value []byte) {
		_, _ = decodeMeta(value)
		d, err := decodeEntry(relay, form, value)
		if err != nil {
			return
		}
		if n := d.rows.Len(); n == 0 || n != len(d.numbers) || int(d.piece.Groups[len(d.piece.Groups)-1].End) != n {
			t.Errorf("%d rows have %d numbers and the groups %v", n, len(d.numbers), d.piece.Groups)
		}
	})
}

func decodeEntry(relay *model.Relay, form *batch.KeyForm, value []byte) (*parcelDecoder, error) {
	r, d := &ValueReader{Rest: value}, &parcelDecoder{rows: rowcodec.NewSchemaDecoder(relay.Schema.Arrow())}
	_, _, _ = r.Fixed(), r.Bytes(), r.Fixed()
	return d, d.decode(r, form)
}
