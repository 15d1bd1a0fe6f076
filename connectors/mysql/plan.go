// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/connectors/database/capture"
)

// tablePlan describes how to read a table as it is currently defined.
type tablePlan struct {
	*catalogTable
	// problem is the reason why the table cannot be read, with the remedy. If it is set, the plan is unusable.
	problem string
	// columns has the declared columns that exist, and sources their definitions. keyColumns indexes both.
	columns    []capture.Column
	sources    []*catalogColumn
	keyColumns []int
	// key makes the declared key unique, and orders the scan.
	key uniqueKey
	// cascades has the foreign keys of the table and of its ancestors.
	cascades []cascade
	use      columnUse
	// signature changes with everything in the catalog that can alter rows. It is stored.
	signature uint64
	// unread has the arguments of sdk.Batch.Unread.
	unread map[string]string
}

// columnUse distinguishes a renamed column from a dropped one: only a rename raises both numbers.
type columnUse struct {
	// Missing counts the declared columns that the source lacks, and Undeclared its other columns.
	Missing    int `json:"missing,omitempty"`
	Undeclared int `json:"undeclared,omitempty"`
}

// planTables reads the catalog, reports its hash, and returns a plan for each table.
func (s *stream) planTables() (plans []*tablePlan, err error) {
	err = s.query(func(side *session) error {
		all := catalog{}
		for _, schema := range s.schemas {
			if err := side.readCatalog(all, tableName{schema: schema}); err != nil {
				return err
			}
		}
		s.queue.SetStatus(-1, fmt.Sprint(xxh3.HashString(fmt.Sprint(all.describe(s.config.schema)))))
		known := make(map[tableName][]cascade)
		for _, t := range s.tables {
			cascades, err := side.inheritedCascades(t.name, known)
			if err != nil {
				return err
			}
			p := &tablePlan{catalogTable: all[t.name], cascades: cascades, unread: map[string]string{}}
			if problem := p.bind(t); problem != "" {
				p.problem = "table " + t.Source + " " + problem
			}
			plans = append(plans, p)
		}
		return nil
	})
	return plans, err
}

// inheritedCascades returns the cascades of a table and of its ancestors. known caches those of each table.
func (s *session) inheritedCascades(name tableName, known map[tableName][]cascade) (all []cascade, err error) {
	for i, tables := 0, []tableName{name}; i < len(tables) && err == nil; i++ {
		own, cached := known[tables[i]]
		if !cached {
			own, err = s.readCascades(tables[i])
			known[tables[i]] = own
		}
		all = append(all, own...)
		for _, c := range own {
			if !slices.Contains(tables, c.parent) {
				tables = append(tables, c.parent)
			}
		}
	}
	return all, err
}

// bind finds the declared columns and key. It returns what is wrong with the table, or "".
func (p *tablePlan) bind(t *table) (problem string) {
	if problem := p.unsupported(); problem != "" {
		return problem
	}
	var keyNames []string
	signature := fmt.Appendln(nil, t.name, t.Snapshot)
	for i := range t.Columns {
		declared := &t.Columns[i]
		c, label := p.column(declared.Name), "column "+declared.Name+" of "+t.Source
		p.unread[label] = ""
		switch {
		case c == nil && declared.Required:
			return "has no column " + quote(declared.Name)
		case c == nil:
			p.use.Missing++
			if !t.Mirrored {
				p.unread[label] = "the source table lacks it, so it is null until it is added there; check its spelling"
			}
			continue
		case t.Snapshot && !c.readable:
			return fmt.Sprintf("needs the SELECT privilege; run GRANT SELECT ON %s TO the user", t.name)
		case c.converter(declared) == nil:
			return fmt.Sprintf("has another type in its column %s; declare %s", quote(c.name), c.sqlType())
		case declared.Scale != nil && c.scale > *declared.Scale:
			return fmt.Sprintf("would have its column %s rounded; declare %s", quote(c.name), c.sqlType())
		case declared.Key && c.nullable:
			return fmt.Sprintf("allows nulls in the column %s of the declared key; make it NOT NULL", quote(c.name))
		case declared.Key:
			keyNames = append(keyNames, c.name)
			p.keyColumns = append(p.keyColumns, len(p.columns))
		}
		p.columns = append(p.columns, capture.NewColumn(declared, len(p.columns), c.converter(declared)))
		p.sources = append(p.sources, c)
		signature = fmt.Appendln(signature, c.name, c.fullType, c.collation)
	}

	// Going on after a rename would replace the column's values with null in every copy.
	p.use.Undeclared = len(p.catalogTable.columns) - len(p.columns)
	if old := t.state.Columns; old != nil && p.use.Missing > old.Missing && p.use.Undeclared > old.Undeclared {
		return "has a column that was renamed or replaced; declare its current columns, or rename it back"
	}
	keys := p.rowKeys()
	found := slices.IndexFunc(keys, func(k uniqueKey) bool { return containsAll(keyNames, k.columns) })
	switch {
	case len(keys) == 0:
		return fmt.Sprintf("has no unique key; run ALTER TABLE %s ADD PRIMARY KEY (%s)", t.name, quoteAll(keyNames))
	case found < 0:
		return fmt.Sprintf("has another key; declare PRIMARY KEY (%s)", strings.Join(keys[0].columns, ", "))
	}
	p.key = keys[found]
	for _, c := range p.cascades {
		signature = fmt.Appendln(signature, c.parent, c.parentColumns, c.onDelete, c.onUpdate)
	}
	p.signature = xxh3.Hash(fmt.Append(signature, p.key.columns, p.key.descending))
	return ""
}

// cascadeWarning returns the arguments of sdk.Batch.UnreadHarmless.
func (p *tablePlan) cascadeWarning(t *table) map[string]string {
	var reason string
	if len(p.cascades) > 0 {
		consequence := "marks the table as incomplete; add SNAPSHOT"
		if t.Snapshot {
			consequence = "repeats the snapshot, at most once a minute"
		}
		reason = fmt.Sprintf("the server does not log what a foreign key cascades, so a delete or key change in %s %s",
			p.cascades[0].parent, consequence)
	}
	return map[string]string{"cascaded changes of " + t.Source: reason}
}
