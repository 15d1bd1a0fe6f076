// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import "github.com/nervix-go/nervix/host/kernel/ident"

func databaseRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[databaseObject] {
		emit(columns{"oid": o.oid, "datname": o.name, "datconnlimit": connectionLimit(c.DatabaseRules[o.name])})
	}
}

func roleSettingRows(c *catalog, emit func(columns)) {
	emitAny := func(database, role int64, defaults value) {
		if defaults != nil {
			emit(columns{"setdatabase": database, "setrole": role, "setconfig": defaults})
		}
	}
	for _, role := range c.byKind[roleObject] {
		emitAny(0, role.oid, defaultsOf(role.role.LoginRules, ""))
	}
	for _, database := range c.byKind[databaseObject] {
		rules := c.DatabaseRules[database.name]
		if len(rules.Defaults) == 0 {
			continue
		}
		emitAny(database.oid, 0, defaultsOf(rules, ""))
		for _, role := range c.byKind[roleObject] {
			emitAny(database.oid, role.oid, defaultsOf(rules, ident.Name(role.name)))
		}
	}
}

func connectionLimit(rules ident.LoginRules) int64 {
	if rules.ConnectionLimit == nil {
		return -1
	}
	return int64(*rules.ConnectionLimit)
}

// defaultsOf returns an array of name=value, or NULL instead of an empty one. role is as in ident.Default.
func defaultsOf(rules ident.LoginRules, role ident.Name) value {
	var items []value
	for _, d := range rules.Defaults {
		if d.Role == role {
			items = append(items, d.Name+"="+d.Value)
		}
	}
	if items == nil {
		return nil
	}
	return list(items)
}
