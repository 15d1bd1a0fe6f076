// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/nervix-go/nervix/plugins/sdk"
)

func TestForgettingAnUnfinishedFileIsAGap(t *testing.T) {
	for name, c := range map[string]struct {
		progress
		renamed, gap bool
	}{
		"read":           {progress: progress{next: ended, done: true}},
		"unreadable":     {progress: progress{done: true}},
		"not begun":      {gap: true},
		"read in part":   {progress: progress{next: 5}, gap: true},
		"renamed midway": {progress: progress{next: 5}, renamed: true},
	} {
		s := &scanner{versions: map[string]bool{"v": c.renamed}}
		c.partition = &partition{object: object{name: "f", version: "v"}}
		s.forget(t.Context(), &c.progress)
		if gap := len(s.unsent) == 2; gap != c.gap { // the other event retires the partition
			t.Fatalf("%s: gap is %t", name, gap)
		}
		if !c.gap {
			continue
		}
		var got, want sdk.Batch
		s.unsent[0].notice(&got)
		want.Gap(fmt.Sprintf("f was removed or replaced before its end; %d of its rows were read", c.next), 0)
		if !reflect.DeepEqual(&got, &want) {
			t.Errorf("%s: the notice is not that gap", name)
		}
	}
}

func TestOnlyANewNameForTheSameRowsIsAGap(t *testing.T) {
	for name, gap := range map[string]bool{
		"day=1/b": true, "old/day=1/a": true, "day=2/a": false, "day=1/known": false, "day=1/returned": false,
	} {
		s := &scanner{
			files:    map[string]*progress{"day=1/known": {partition: &partition{object: object{version: "v"}}}},
			departed: map[fileID]departure{object{name: "day=1/returned", version: "v"}.id(): {}},
		}
		s.reportRenamed(t.Context(), object{name: name, version: "v"}, "day=1/a")
		if got := len(s.unsent) > 0; got != gap {
			t.Errorf("%s: gap is %t", name, got)
		}
	}
}
