// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/connectors/mysql/binlog"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/codec/jsontext"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

func TestRemoteServersNeedTLSByDefault(t *testing.T) {
	for address, verifies := range map[string]bool{
		"db/d": true, "db/d?sslmode=disable": false, "[::1]/d": false, "localhost/d?sslmode=verify-full": true,
	} {
		c, err := configure(map[string]string{"addr": "mysql://u@" + address})
		if err != nil || verifies != (c.tls != nil && !c.tls.InsecureSkipVerify) {
			t.Errorf("%s: got %v, %v", address, c.tls, err)
		}
	}
}

func TestOnlyPlainSourceTypesAreCopied(t *testing.T) {
	to := target{wanted: &descriptor.TargetTable{SourceKind: "mysql"}}
	for text, copied := range map[string]bool{
		"int(5) unsigned": true, "enum('a','it''s)')": true, "int, b int": false, "enum('a'), b enum('c')": false,
		`enum('\'), b int -- ')`: false, "uuid": false,
	} {
		got := to.columnType(descriptor.TargetColumn{Type: "VARCHAR", SourceType: text}, nil, false)
		if (got == text) != copied {
			t.Errorf("%s: got %s", text, got)
		}
	}
	to.wanted.SourceKind = "postgres" // whose text is not limited to 64 KiB
	if got := to.columnType(descriptor.TargetColumn{Type: "VARCHAR", SourceType: "text"}, nil, false); got == "text" {
		t.Error("the type of another system is copied")
	}
}

func TestPlaceInAFileBeyond4GiB(t *testing.T) {
	var p logPlace
	for _, end := range []uint32{100, 1<<32 - 5, 0, 20, 10} {
		p.advance(end)
	}
	if p.offset != 1<<32+20 {
		t.Errorf("got %d", p.offset)
	}
}

func TestPageLosesTheRowsThatChange(t *testing.T) {
	key := capture.NewColumn(&descriptor.CapturedColumn{Member: "k", Key: true}, 0, jsontext.AppendString[[]byte])
	followed := &table{plan: &tablePlan{catalogTable: new(catalogTable), columns: []capture.Column{key}, keyColumns: []int{0}}}
	s := &stream{maxPayload: 100, waiting: &page{Page: new(capture.Page), table: followed, horizon: logPlace{1, 9}}}
	s.nextStep = osclock.After(time.Hour)
	for _, text := range []string{"a", "b", "c"} {
		s.waiting.Add([][]byte{[]byte(text)})
	}
	s.change = binlog.Change{Before: s.waiting.Rows[0], After: s.waiting.Rows[2]}
	s.applyChange(rowReader{table: followed, indexes: []int{0}}, true)
	for i, want := range []string{"", `{"_table":1,"_change":3,"k":"b"}`} {
		s.chunk, s.place = capture.Chunk{}, logPlace{1, uint64(8 + i)}
		if err := s.advanceSnapshots(); err != nil || string(s.chunk.Text) != want {
			t.Errorf("at %v: got %s, %v", s.place, s.chunk.Text, err)
		}
	}
}
