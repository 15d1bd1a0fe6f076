// SPDX-License-Identifier: Apache-2.0

package binlog

import (
	"encoding/binary"
	"hash/crc32"
	"testing"
)

// FuzzRows decodes rows under a definition. Real servers check the values, in test/connectors/mysql.
func FuzzRows(f *testing.F) {
	const head = "\x01\x00\x00\x00\x00\x00\x00\x00\x01\x01\x00" // a table id, flags, and one column with a value
	for _, kind := range []byte{typeLong, typeDecimal, typeTime, typeDatetime, typeChar, typeJSON, typeCompressedBlob} {
		f.Add(byte(rowsV1), []byte{1, kind, 2, 1, 1, 0, 4, 2, 1, 'a'}, []byte(head+"\x08\x02\x01\x00\x07\x00\x02\x00\x00"))
	}
	f.Fuzz(func(t *testing.T, kind byte, definition, body []byte) {
		e := Event{Type: kind, Body: body}
		_, _, _ = e.Query()
		_, _ = (&Parser{checksums: true}).Parse(body)
		columns, _ := ParseColumns(definition, true)
		var c Change
		rows, err := e.Rows()
		for err == nil && rows.Len() > 0 {
			err = rows.Next(columns, nil, &c)
			if err == nil && max(len(c.Before), len(c.After)) != len(columns) {
				t.Fatalf("got %v for %d columns", c, len(columns))
			}
		}
	})
}

func TestChecksumIsVerified(t *testing.T) {
	raw := append(make([]byte, headerBytes), "body"...)
	raw = binary.LittleEndian.AppendUint32(raw, crc32.ChecksumIEEE(raw))
	p := Parser{checksums: true}
	if e, err := p.Parse(raw); err != nil || string(e.Body) != "body" {
		t.Errorf("got %q, %v", e.Body, err)
	}
	raw[headerBytes]++
	if _, err := p.Parse(raw); err == nil {
		t.Error("a damaged event is accepted")
	}
}
