// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// tablePlan describes how to read a table as it is currently defined.
type tablePlan struct {
	*catalogTable
	// problem is the reason why the table cannot be read, with the remedy. If it is set, the plan is unusable.
	problem string
	// dropped is set if the table certainly does not exist.
	dropped bool
	// columns has the declared columns that exist, and sources their definitions. keyColumns indexes both.
	columns    []capture.Column
	sources    []*catalogColumn
	keyColumns []int
	// distinct is capture.DistinctColumns. It identifies the rows of a table without a key.
	distinct []capture.Column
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

// planTables reads the catalog, reports its hash, and returns a plan for each table. It also sets
// s.warnings.
func (s *stream) planTables() (plans []*tablePlan, err error) {
	err = s.query(func(side *session) error {
		all, seesAll, err := s.readSchemas(side)
		if err != nil {
			return err
		}
		s.queue.SetStatus(-1, fmt.Sprint(xxh3.HashString(fmt.Sprint(all.describe(s.config.schema)))))
		known := make(map[tableName][]cascade)
		for _, t := range s.tables {
			p := &tablePlan{catalogTable: all[t.name], unread: map[string]string{}}
			p.dropped = p.catalogTable == nil && seesAll[t.name.schema]
			p.problem, err = p.complete(side, t, known, seesAll[t.name.schema])
			if err != nil {
				return err
			}
			s.warnings["cascaded changes of "+t.Source] = p.cascadeWarning(t, s.settings)
			if t.Mirrored {
				s.warnings["hidden tables and columns of "+t.name.schema] = mirrorWarning(t.name.schema, seesAll[t.name.schema])
			}
			plans = append(plans, p)
		}

		if err := s.collectEvidence(side, all); err != nil {
			return err
		}

		// A problem of the whole server suspends each table, so that each takes a new snapshot later.
		// This check comes last, because it reports a moved position only once.
		unlogged, err := s.checkServer(side)
		for i, p := range plans {
			if problem := cmp.Or(unlogged, p.problem); problem != "" {
				p.problem = "table " + s.tables[i].Source + " " + problem
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return plans, nil
}

// readSchemas returns the catalog of s.schemas, and the result of seesAllOf for each.
func (s *stream) readSchemas(side *session) (all catalog, seesAll map[string]bool, err error) {
	all, seesAll = catalog{}, make(map[string]bool)
	for _, schema := range s.schemas {
		if err := side.readCatalog(all, tableName{schema: schema}); err != nil {
			return nil, nil, err
		}
		seesAll[schema], err = side.seesAllOf(schema)
		if err != nil {
			return nil, nil, err
		}
	}
	// MariaDB lists a database by its files, which ALTER TABLE renames. A query by name waits for that.
	for _, t := range s.tables {
		if all[t.name] == nil && side.mariaDB {
			if err := side.readCatalog(all, t.name); err != nil {
				return nil, nil, err
			}
		}
	}
	return all, seesAll, nil
}

// checkServer sets the warnings that concern the whole server. It returns the problem of every table
// if the server has applied changes without logging them, and otherwise "".
func (s *stream) checkServer(side *session) (problem string, err error) {
	s.warnings["older binary log"], err = s.settings.retentionWarning(side.queryRow)
	if err != nil {
		return "", err
	}
	before := s.replication
	s.replication, err = side.readUnloggedReplication(s.settings)
	if err != nil {
		return "", err
	}
	s.warnings["replicated changes"] = ""
	if s.replication.configured {
		s.warnings["replicated changes"] = "the server " + replicaAdvice
	} else if s.replication.hadPrimary {
		s.warnings["replicated changes"] = "if the server is still a replica, it " + replicaAdvice
	}
	if s.replication.running || s.replication.applied != before.applied {
		return "is on a server that " + replicaAdvice, nil
	}
	return "", nil
}

// complete fills in the plan of a table, and returns its problem or "". known is the
// cache of inheritedCascades, and seesAll the result of seesAllOf.
func (p *tablePlan) complete(
	side *session, t *table, known map[tableName][]cascade, seesAll bool,
) (problem string, err error) {
	if problem := p.unsupported(); problem != "" {
		return problem, nil
	}
	// A hidden column would be taken for a dropped one, and become null in every copy.
	if !seesAll {
		hidden, err := side.mayHideColumns(t, p.catalogTable)
		if err != nil {
			return "", err
		}
		if hidden {
			return fmt.Sprintf("lacks a declared column, or hides it from the user; run GRANT SELECT ON %s TO the user, "+
				"or declare only the columns that it may select", t.name), nil
		}
	}
	p.cascades, err = side.inheritedCascades(t.name, known)
	if err != nil {
		return "", err
	}
	return p.bind(t), nil
}

// bind finds the declared columns and key. It returns what is wrong with the table, or "".
func (p *tablePlan) bind(t *table) (problem string) {
	var keyNames []string
	signature := fmt.Appendln(nil, t.name, t.Snapshot)
	for i := range t.Columns {
		declared := &t.Columns[i]
		c, label := p.column(declared.Name), descriptor.MissingColumn(t.Source, declared.Name)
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
		case declared.SourceType != "" && declared.SourceType != c.sourceType():
			return capture.AwaitsRefresh("a new type in its column " + quote(c.name))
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
	p.distinct = capture.DistinctColumns(p.columns)
	p.use.Undeclared = len(p.catalogTable.columns) - len(p.distinct)
	if old := t.state.Columns; old != nil && p.use.Missing > old.Missing && p.use.Undeclared > old.Undeclared {
		if t.Mirrored {
			return capture.AwaitsRefresh("a column that was renamed or replaced")
		}
		return "has a column that was renamed or replaced; declare its current columns, or rename it back"
	}
	keys := p.rowKeys()
	found := slices.IndexFunc(keys, func(k uniqueKey) bool { return containsAll(keyNames, k.columns) })
	switch {
	case t.Keyless:
	case found < 0 && t.Mirrored:
		return capture.AwaitsRefresh("another key")
	case len(keys) == 0:
		return fmt.Sprintf("has no unique key; run ALTER TABLE %s ADD PRIMARY KEY (%s)", t.name, quoteAll(keyNames))
	case found < 0:
		return fmt.Sprintf("has another key; declare PRIMARY KEY (%s)", strings.Join(keys[0].columns, ", "))
	default:
		p.key = keys[found]
	}
	for _, c := range p.cascades {
		if !c.assumed() {
			signature = fmt.Appendln(signature, c.parent, c.parentColumns, c.onDelete, c.onUpdate)
		}
	}
	p.signature = xxh3.Hash(fmt.Append(signature, p.key.columns, p.key.descending))
	return ""
}
