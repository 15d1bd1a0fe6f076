// SPDX-License-Identifier: Apache-2.0

package capture

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// However the rows of a scan mix with later changes, no delete precedes its row and the counts are exact.
func TestDeferredDeletesKeepCounts(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		unread := [3]int{random.IntN(5), random.IntN(5), random.IntN(5)}
		source, copied := unread, [3]int{}
		send := func(c KeylessChange) {
			if c.Op == descriptor.OpDelete {
				copied[c.Hash[0]]--
			} else {
				copied[c.Hash[0]]++
			}
			if slices.Min(copied[:]) < 0 {
				t.Fatalf("seed %d: a delete precedes its row", seed)
			}
		}

		deletes := DeferredDeletes{}
		for unread != [3]int{} {
			row := random.IntN(3)
			c := KeylessChange{Op: descriptor.OpUpsert, Hash: RowHash{byte(row)}}
			switch choice := random.IntN(3); {
			case choice == 0 && unread[row] > 0:
				c.Op = descriptor.OpRead
				unread[row]--
			case choice == 1 && source[row] > 0:
				c.Op = descriptor.OpDelete
				source[row]--
			default:
				source[row]++
			}
			if !deletes.Absorb(c) {
				send(c)
			}
		}
		for c := range deletes.Remaining() {
			send(c)
		}
		if copied != source {
			t.Errorf("seed %d: the copy has %v, want %v", seed, copied, source)
		}
	}
}

func TestHashRowSeparatesColumns(t *testing.T) {
	columns := []Column{
		NewColumn(&descriptor.CapturedColumn{Field: "a"}, 0, nil), NewColumn(&descriptor.CapturedColumn{Field: "b"}, 1, nil),
	}
	seen := map[RowHash][][]byte{}
	for _, row := range [][][]byte{
		{nil, nil}, {{}, nil}, {nil, {}}, {{'x'}, nil}, {nil, {'x'}}, {{'x'}, {}}, {{'x', 'b', 0}, nil},
	} {
		hash, _ := HashRow(columns, AppendFields(nil, row))
		if other, taken := seen[hash]; taken {
			t.Errorf("%#v and %#v have the same hash", row, other)
		}
		seen[hash] = row
	}
}
