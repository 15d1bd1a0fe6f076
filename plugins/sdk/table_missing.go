// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// lookupInterval separates the lookups of a table that is missing, and lookupTimeout bounds one.
	lookupInterval = 5 * time.Second
	lookupTimeout  = 10 * time.Second

	missingTableReason = "the source has no such table; check its spelling and case"
)

// missingTables tells an empty table from one whose name is misspelled. A Reader finds no row in
// either, and the host does not describe a table whose columns are declared.
//
// A table is looked up with Connector.Describe if its snapshot was empty, or if it is new and takes
// none. If Describe omits it, it is reported as unread and looked up again every lookupInterval.
// Once it exists, it gets a snapshot, which clears its mark. The tables of a mirror are left to
// the host.
type missingTables struct {
	// describe is nil if the connector has no Describe.
	describe func(context.Context, DescribeRequest) (descriptor.Catalog, error)
	lookups  []*tableLookup
}

// tableLookup is a table that is not known to exist.
type tableLookup struct {
	table *Table
	due   time.Time
	// reported means that the table was found missing.
	reported bool
}

// add has a table looked up after the current call of Read.
func (m *missingTables) add(t *Table) {
	isListed := slices.ContainsFunc(m.lookups, func(l *tableLookup) bool { return l.table == t })
	if m.describe != nil && !isListed {
		m.lookups = append(m.lookups, &tableLookup{table: t})
	}
}

// lookUp runs the lookups that are due. It is called between two calls of Read, because Describe
// may need a lock that the Reader holds.
func (m *missingTables) lookUp(ctx context.Context, source *SourceRequest) {
	m.lookups = slices.DeleteFunc(m.lookups, func(l *tableLookup) (done bool) {
		if time.Now().Before(l.due) {
			return false
		}
		exists, err := m.exists(ctx, source, l.table.name)
		l.due = time.Now().Add(lookupInterval)
		switch {
		case err != nil:
			return !l.reported
		case !exists && !l.reported:
			l.reported = true
			l.table.ReportUnread(missingTableReason)
		case exists && l.reported:
			l.table.ReportUnread("")
			l.table.RequestSnapshot()
		}
		return exists
	})
}

func (m *missingTables) exists(ctx context.Context, source *SourceRequest, table string) (bool, error) {
	options := maps.Clone(source.Options)
	delete(options, descriptor.TablesOption)
	options[descriptor.TableOption] = table
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	catalog, err := m.describe(ctx, DescribeRequest{Client: source.Client, Options: options, Environment: source.Environment})
	return len(catalog.Tables) > 0, err
}
