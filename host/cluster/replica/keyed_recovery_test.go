// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"maps"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/state"
)

func TestNewestCommit(t *testing.T) {
	const layout = 10
	commits := state.CommitID(ident.ShardID{Domain: "shop", Shard: 1})
	a, b := keyed.ID{Generation: "a"}, keyed.ID{Generation: "b"}
	at := func(epoch, n uint64) state.Stamp { return state.Stamp{OwnerEpoch: epoch, Revision: n} }
	for name, c := range map[string]struct{ one, other, want heads }{
		"a later epoch wins against more commits": {
			one:   heads{commits: at(10, 9), a: at(10, 9), b: at(10, 1)},
			other: heads{commits: at(12, 5), a: at(12, 5)},
			want:  heads{commits: at(12, 5), a: at(12, 5)},
		},
		"a commit in the first epoch of the layout": {
			one:   heads{commits: at(layout, 1), a: at(layout, 1), b: at(layout, 1)},
			other: heads{commits: at(layout, 2), a: at(layout, 2)},
			want:  heads{commits: at(layout, 2), a: at(layout, 2)},
		},
		"a stamp of a former shard with this number": {
			one:   heads{commits: at(8, 100), a: at(3, 1)},
			other: heads{a: at(3, 7), b: at(4, 2)},
			want:  heads{commits: at(8, 100), a: at(3, 7), b: at(4, 2)},
		},
		"a copy of one source of a merged shard": {
			one:   heads{commits: at(8, 5), a: at(8, 5)},
			other: heads{commits: at(8, 5), a: at(8, 5), b: at(4, 2)},
			want:  heads{commits: at(8, 5), a: at(8, 5), b: at(4, 2)},
		},
		"partial copies of the previous release": {
			one:   heads{a: at(12, 2), b: at(11, 1)},
			other: heads{a: at(11, 9), b: at(11, 4)},
			want:  heads{a: at(12, 2), b: at(11, 4)},
		},
	} {
		for _, got := range []heads{newestCommit(c.one, c.other, commits, layout), newestCommit(c.other, c.one, commits, layout)} {
			if !maps.Equal(got, c.want) {
				t.Errorf("%s: got %v, want %v", name, got, c.want)
			}
		}
	}
}
