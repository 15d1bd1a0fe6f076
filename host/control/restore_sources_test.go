// SPDX-License-Identifier: Apache-2.0

package control

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
)

func TestRestoreWarnsOfOffsetsOfTwoGroups(t *testing.T) {
	client := nspltest.Parse[*ast.CreateClient](t, "CREATE CLIENT k TYPE KAFKA CONFIG {'bootstrap.servers' = 'a:1'}")[0]
	ingestor := nspltest.Parse[*ast.CreateIngestor](t,
		"CREATE INGESTOR i FROM KAFKA k TOPIC 't' OFFSET BY CONSUMER GROUP 'new' DECODE JSON TO r")[0]
	ingestor.StorageInfo = `{"original_group":"old"}`
	for _, tags := range [][]string{{model.GroupTag("new")}, {model.GroupTag("new"), ""}} {
		sources := RestoredSources{WithPositions: true, GroupOffsets: true, GroupTags: map[ident.Name][]string{"i": tags}}
		got := Restored{Sources: sources}.resumption(ingestor, client, false, nil)
		if !got.handover || strings.Contains(got.warning, "earlier consumer group") != (len(tags) > 1) {
			t.Errorf("tags %q: %+v", tags, got)
		}
	}
}
