// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"context"
	"net/url"
	"regexp"
	"strings"
)

// tableName identifies a table or view.
type tableName struct{ database, name string }

// storageInfo is a row of system.tables. Dependents has the database and name of each view that reads it.
type storageInfo struct {
	Kind, Engine, Definition, SortingKey string
	Dependents                           [][2]string
}

var (
	// viewTarget and viewEngine match a materialized view that writes to another table, or to its own.
	viewTarget = regexp.MustCompile(`^CREATE MATERIALIZED VIEW ` + qualifiedName +
		` TO (` + plainName + `)\.(` + plainName + `)`)
	viewEngine = regexp.MustCompile(`(?s)\) ENGINE = (.*?) AS `)

	localWindow        = regexp.MustCompile(`\bnon_replicated_deduplication_window = '?[1-9]`)
	noReplicatedWindow = regexp.MustCompile(`\breplicated_deduplication_window = '?0`)
)

// viewGraph describes the table, its materialized views, and everything that those write. The catalog
// hides the objects on which the user has no grant. If there may be one, deduplicates and
// singleTarget are false.
type viewGraph struct {
	// deduplicates means that a repeated insert is harmless to all of them.
	deduplicates bool
	// singleTarget means that only one table stores the rows. failsBetweenPartitions is then the result of
	// mayFailBetweenPartitions for it.
	singleTarget, failsBetweenPartitions bool
	// definitions has their CREATE statements.
	definitions string
}

// readViewGraph follows the table's materialized views through the catalog. settings are those of the
// inserts, and affect only deduplicates.
func (s *sink) readViewGraph(ctx context.Context, settings url.Values) (viewGraph, error) {
	listsAll, err := s.listsAllViews(ctx)
	if err != nil {
		return viewGraph{}, err
	}
	graph := viewGraph{deduplicates: listsAll, singleTarget: listsAll}
	root := tableName{s.database, s.table}
	seen := map[tableName]bool{}
	for queue := []tableName{root}; len(queue) > 0; queue = queue[1:] {
		table := queue[0]
		if seen[table] {
			continue
		}
		seen[table] = true
		rows, err := query[storageInfo](ctx, s.client, "SELECT engine AS Kind, engine_full AS Engine, "+
			"create_table_query AS Definition, sorting_key AS SortingKey, "+
			"arrayMap((d, t) -> [d, t], dependencies_database, dependencies_table) AS Dependents "+
			"FROM system.tables WHERE database = "+quoteText(table.database)+" AND name = "+quoteText(table.name))
		if err != nil {
			return viewGraph{}, err
		}
		if len(rows) == 0 {
			graph.deduplicates, graph.singleTarget = false, false
			continue
		}
		info := rows[0]
		graph.definitions += info.Definition + "\n"
		if len(info.Dependents) > 0 && !settings.Has(deduplicateViewsSetting) {
			graph.deduplicates = false
		}
		for _, view := range info.Dependents {
			queue = append(queue, tableName{view[0], view[1]})
		}

		// A view is as safe as the table that it writes.
		if target := viewTarget.FindStringSubmatch(info.Definition); target != nil {
			database, _ := cutName(target[1])
			name, _ := cutName(target[2])
			queue = append(queue, tableName{database, name})
			graph.singleTarget = graph.singleTarget && len(info.Dependents) == 0
			continue
		}
		engine := info.Engine
		if inner := viewEngine.FindStringSubmatch(info.Definition); inner != nil && info.Kind == "MaterializedView" {
			engine = inner[1]
		}
		replacesRows := table == root && s.schema.Keyed()
		if !replacesRows && !engineDeduplicates(engine) {
			graph.deduplicates = false
		}

		// A single target is a MergeTree at the end of a chain of Null tables.
		family, _ := cutName(engine)
		forwards := family == "Null" && len(info.Dependents) <= 1
		ends := strings.HasSuffix(family, "MergeTree") && len(info.Dependents) == 0
		if ends {
			graph.failsBetweenPartitions = mayFailBetweenPartitions(engine, info.Definition, info.SortingKey)
		}
		graph.singleTarget = graph.singleTarget && (forwards || ends)
	}
	return graph, nil
}

// listsAllViews reports whether the catalog names every materialized view of a table to the user.
func (s *sink) listsAllViews(ctx context.Context) (bool, error) {
	version, err := s.readServerVersion(ctx)
	if err != nil {
		return false, err
	}
	if version <= allViewsVersion {
		return true, nil
	}
	result, err := s.client.post(ctx, []byte("CHECK GRANT SHOW TABLES ON *.*"), nil) // it takes no FORMAT
	return strings.TrimSpace(string(result)) == "1", err
}

// engineDeduplicates reports whether a table with an engine clause ignores an insert with a known token.
func engineDeduplicates(engine string) bool {
	family, _ := cutName(engine)
	if strings.HasPrefix(family, "Replicated") || strings.HasPrefix(family, "Shared") {
		return strings.HasSuffix(family, "MergeTree") && !noReplicatedWindow.MatchString(engine)
	}
	return family == "Null" || localWindow.MatchString(engine)
}
