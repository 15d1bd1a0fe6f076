// SPDX-License-Identifier: Apache-2.0

package mirrors

import (
	"testing"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

func TestTimestampOfAPluginNeedsNoSourceTypeForItsText(t *testing.T) {
	table := descriptor.SourceTable{Key: []string{"id"}, Columns: []descriptor.SourceColumn{
		{Name: "id", Type: "TIMESTAMP"}, {Name: "at", Type: "TIMESTAMP"}, {Name: "day", Type: "DATE"},
	}}
	added := withTexts(table, sides{fromPlugin: true, copiesTypes: true}).Columns[len(table.Columns):]
	if len(added) != 1 || added[0].CopyOf != "at" {
		t.Errorf("a plugin gets %+v", added)
	}
	if got := withTexts(table, sides{}); got.HasTexts() {
		t.Errorf("a short form gets %+v", got.Columns)
	}
}
