// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"maps"
	"slices"
	"strconv"
	"testing"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// A crash can leave both the partition of a file and its departure.
func TestRestoreChoosesOnePartitionOfAFile(t *testing.T) {
	at := position{Rows: 1, Last: true}
	record := departureRecord{File: object{name: "f", version: "v"}.id(), At: at}
	for name, c := range map[string]struct {
		version  string
		position []byte
		want     []uint32
	}{
		"with a position":    {"v", at.encode(), []uint32{2}},
		"without a position": {"v", nil, []uint32{1}},
		"another version":    {"w", at.encode(), []uint32{1, 2}},
	} {
		s := &scanner{departed: map[fileID]departure{}}
		var got []uint32
		for _, p := range s.restoreDepartures([]sdk.Partition{
			{Number: 1, Identity: record.identity()},
			{Number: 2, Name: "f", Identity: []byte(identityPrefix + c.version), Position: c.position},
		}) {
			got = append(got, p.Number)
		}
		if kept := s.departed[record.File].departureRecord == record; !slices.Equal(got, c.want) || kept != (got[0] == 1) {
			t.Errorf("%s: got the partitions %v and the departures %v, want %v", name, got, s.departed, c.want)
		}
	}
}

func TestDeparturesAreBounded(t *testing.T) {
	s := &scanner{files: map[string]*progress{}, departed: map[fileID]departure{}}
	for n := range maxFiles - 1 {
		s.files[strconv.Itoa(n)] = nil
	}
	now := osclock.UTC().NS()
	for n, since := range []int64{now, now, now - 2*int64(keepDeparted)} {
		d := departure{departureRecord: departureRecord{File: fileID{byte(n)}, Since: since}, number: uint32(n + 1)}
		s.departed[d.File] = d
	}
	s.evictDepartures(t.Context())
	if left := slices.Collect(maps.Values(s.departed)); len(left) != 1 || left[0].number != 2 || len(s.unsent) != 2 {
		t.Errorf("got %v and %d notices, want only the newest that has not expired", left, len(s.unsent))
	}
}
