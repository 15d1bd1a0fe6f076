// SPDX-License-Identifier: Apache-2.0

package registry_test

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestRecordsLossesFollowsTheDefinitions(t *testing.T) {
	view, table := registry.Key{Kind: ident.KindView, Name: "v"}, registry.Key{Kind: ident.KindTable, Name: "t"}
	d := new(registry.Domain)
	for _, step := range []struct {
		key        registry.Key
		descriptor string
		want       bool
	}{
		{registry.Key{Kind: ident.KindClient, Name: "c"}, `{"lost":1}`, false},
		{view, `{"missed":[]}`, true},
		{table, `{"lost":[]}`, true},
		{view, `{}`, true},
		{table, `{}`, false},
		{table, `{"lost":[]}`, true},
	} {
		d.Define(&registry.Definition{Key: step.key, Descriptor: step.descriptor})
		require.Equal(t, d.RecordsLosses(), step.want)
	}
	require.Equal(t, d.Excerpt(map[registry.Key]bool{view: true}).RecordsLosses(), false)
}
