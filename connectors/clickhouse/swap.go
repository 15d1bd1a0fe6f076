// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"context"
	"fmt"
	"regexp"

	"github.com/nervix-go/nervix/connectors/database"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// swapper implements database.Swapper.
type swapper struct{ *sink }

func (s swapper) qualified(table string) string {
	return quoteName(s.database) + "." + quoteName(table)
}

// Inspect counts materialized views as dependents, because they have not seen the rows of the new copy.
func (s swapper) Inspect(ctx context.Context, table string) (database.TableFacts, error) {
	found, err := query[database.TableFacts](ctx, s.client, fmt.Sprintf(`SELECT
  (SELECT groupArray(name) FROM system.columns
    WHERE database = %[1]s AND table = %[2]s AND name NOT IN ('_version', '_deleted')) AS Columns,
  dependencies_table AS Dependents
FROM system.tables WHERE database = %[1]s AND name = %[2]s`, quoteText(s.database), quoteText(table)))
	if len(found) == 0 {
		return database.TableFacts{}, err
	}
	return found[0], err
}

// indexClause matches only the first line of a projection. The server refuses that, as it would by
// default for a ReplacingMergeTree, so the old copy is kept.
var indexClause = regexp.MustCompile(`(?m)^    ((?:INDEX|CONSTRAINT|PROJECTION) .*?),?$`)

func (s swapper) MissingIndexes(ctx context.Context, table, newName string) ([]string, error) {
	var definitions []string
	for _, name := range []string{newName, table} {
		text, err := s.client.post(ctx, []byte("SHOW CREATE TABLE "+s.qualified(name)+" FORMAT TSVRaw"), nil)
		if err != nil {
			return nil, err
		}
		definitions = append(definitions, string(text))
	}
	return database.MissingClauses(s.qualified(newName), definitions[0], definitions[1], indexClause), nil
}

func (s swapper) Define(ctx context.Context, statement string) error { return s.define(ctx, statement) }

// Replace takes two statements, between which the table is missing. EXCHANGE TABLES would be atomic, but
// a sink could not tell after a crash whether it has happened.
func (s swapper) Replace(ctx context.Context, table, oldName, newName string) (err error) {
	if oldName != "" {
		err = s.define(ctx, "RENAME TABLE "+s.qualified(table)+" TO "+s.qualified(oldName))
	}
	if err == nil {
		err = s.define(ctx, "RENAME TABLE "+s.qualified(newName)+" TO "+s.qualified(table))
	}
	if isException(err, "ACCESS_DENIED") {
		return sdk.UnusableTarget(s.quotedTable(), "its new copy "+quoteName(newName)+" is ready; "+
			"grant DROP TABLE, or swap the two yourself")
	}
	return err
}

func (s swapper) Drop(ctx context.Context, table string) error {
	return s.define(ctx, "DROP TABLE IF EXISTS "+s.qualified(table))
}
