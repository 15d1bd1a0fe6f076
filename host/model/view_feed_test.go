// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

func TestReaderIsRetiredIfAnyOfItsOperatorsIs(t *testing.T) {
	uses := make(feedUses)
	for _, use := range []feedUse{
		{FeedReader: FeedReader{Serial: 1}, generated: true},
		{FeedReader: FeedReader{Serial: 2}, generated: true},
		{FeedReader: FeedReader{Serial: 2, Retired: true}, generated: true},
		{FeedReader: FeedReader{Serial: 4}},
	} {
		uses[new(ast.CreateExpander)] = use
	}
	got := uses.readers(map[ident.Name]int{"sink": 3})
	if want := []FeedReader{{Serial: 1}, {Serial: 2, Retired: true}, {Serial: 3}}; !slices.Equal(got, want) {
		t.Errorf("the readers are %v, want %v", got, want)
	}
}
