// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// TestHowTo saves the page's files, runs its sh blocks, and compares their output with its text block.
func TestHowTo(t *testing.T) {
	t.Parallel()
	for _, name := range []string{
		"reference/postgres-connector.md", "reference/postgres-cdc.md",
		"how-to/copy-a-postgres-table.md", "how-to/enrich-a-stream.md",
	} {
		t.Run(filepath.Base(name), func(t *testing.T) { runPage(t, name) })
	}
}

func runPage(t *testing.T, name string) {
	db := newDatabase(t, "")
	page := strings.ReplaceAll(string(nodes.ReadFile(t, "../../../docs/"+name)), "stock_changes", db.schema)
	page = strings.ReplaceAll(page, "nervix_stock", db.schema)
	t.Cleanup((&capture{database: db}).dropSlot)
	page = strings.ReplaceAll(page, "postgres://app@localhost/shop?sslmode=disable", db.url)
	page = strings.ReplaceAll(page, "postgres://app@localhost/reports?sslmode=disable", newDatabase(t, "").url)
	if got, want := nodes.RunPage(t, page, filepath.Dir(db.Psql)); !strings.HasSuffix(got, want) {
		t.Fatalf("the page prints\n%s\nwant:\n%s", got, want)
	}
}

func TestMirrorHowTo(t *testing.T) {
	t.Parallel()
	shop, reports := ownDatabase(t), ownDatabase(t)
	t.Cleanup((&capture{database: shop}).dropSlot)
	page := strings.NewReplacer(
		"postgres://app@localhost/shop?sslmode=disable", shop.url, "postgres://app@localhost/reports?sslmode=disable", reports.url,
		"nervix_shop", shop.schema,
	).Replace(string(nodes.ReadFile(t, "../../../docs/how-to/mirror-a-database.md")))
	if got, want := nodes.RunPage(t, page, filepath.Dir(shop.Psql)); !strings.HasSuffix(got, want) {
		t.Fatalf("the page prints\n%s\nwant:\n%s", got, want)
	}
}
