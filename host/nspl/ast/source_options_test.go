// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"slices"
	"testing"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// These options change how the host treats a source, so no connector may declare one by accident.
func TestHasSourceOption(t *testing.T) {
	for option, owners := range map[string][]ClientType{
		descriptor.SlotOption: {ClientPostgres}, descriptor.SnapshotOption: {ClientPostgres, ClientMySQL},
		descriptor.UpsertsOption: {ClientKafka},
	} {
		for _, form := range append([]ShortForm{PluginForm, clientRowsForm}, ShortForms...) {
			if got := form.Type.HasSourceOption(option); got != slices.Contains(owners, form.Type) {
				t.Errorf("%q.HasSourceOption(%q) = %v", form.Type, option, got)
			}
		}
	}
}

func TestStoresByKeyAgreesWithTheTraits(t *testing.T) {
	for _, form := range ShortForms {
		changes := form.Type.Traits().Changes
		if got := StoresByKey(form.Type.Kind()); got != (changes != "") {
			t.Errorf("StoresByKey(%q) = %v, but its trait changes is %q", form.Type.Kind(), got, changes)
		}
	}
}
