// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// InnoDB spends a value of an AUTO_INCREMENT column on each row of an upsert that omits the column,
// even if the row exists. Updates alone would thus use up the column. So the sink looks up the ids
// of the existing rows, and writes those rows with their ids, which spends none. A user without
// the privileges for that gets an UPDATE for each existing row, which is slower. So does a row
// with a null key, which no upsert would find.

// maxLookupRows bounds the rows of a statement whose ids are looked up. The server compares each
// row that it finds with each key, so the cost per row grows with this number.
const maxLookupRows = 256

// upsert is a row whose id has to be looked up.
type upsert struct {
	// key is a condition that selects the row or, with integerKey, the literal of its only key column.
	key        string
	integerKey bool
	// values has the row's literals, with commas between them.
	values string
	// row is the index of its payload.
	row int
}

func (w *writer) newUpsert(row int) upsert {
	t := &w.target
	u := upsert{row: row, values: string(w.appendValues(nil, row))}
	if len(t.Key) == 1 {
		c, values := t.columns[t.Key[0]], w.payloads.Value(t.Key[0])
		u.integerKey = c.form() == descriptor.FormNumber && strings.HasSuffix(c.dataType, "int") &&
			arrow.IsInteger(values.DataType().ID()) && !values.IsNull(row)
	}
	if u.integerKey {
		u.key, _ = scalarText(w.payloads.Value(t.Key[0]), row)
	} else {
		u.key = string(w.appendKey(nil, row))
	}
	return u
}

// exhaustibleID returns the AUTO_INCREMENT column that upserts would use up, or nil. That excludes
// a BIGINT, which lasts for millennia.
func (t *target) exhaustibleID(found *catalogTable) *catalogColumn {
	i := slices.IndexFunc(found.columns, func(c catalogColumn) bool { return c.autoIncrement })
	if i < 0 || !t.Keyed() || found.columns[i].dataType == "bigint" || slices.Contains(t.columns, &found.columns[i]) {
		return nil
	}
	return &found.columns[i]
}

// mayUseID reports whether the user may read and write t.generatedID.
func (t *target) mayUseID() bool {
	return t.generatedID != nil && t.generatedID.readable && t.generatedID.writable
}

// lookUpIDs moves the rows of w.upserts to w.updates or w.singleUpdates if they exist, and otherwise to
// w.inserts. A key that occurs twice goes to the same list, so its order is kept.
//
// The query takes no locks. If another session inserts or deletes a row meanwhile, the upsert still
// has the right effect.
func (w *writer) lookUpIDs() error {
	if len(w.upserts) == 0 {
		return nil
	}
	sql, labels := w.lookupQuery()
	ids, err := w.conn.queryMap(sql)
	if err != nil {
		return err
	}
	replaced := len(w.target.Key) == 0 // the only row is deleted first, so an UPDATE would find nothing
	for _, u := range w.upserts {
		switch id := ids[labels[u.key]]; {
		case id == "", replaced && !w.target.mayUseID():
			w.inserts = append(w.inserts, ",("+u.values+")"...)
		case replaced, w.target.mayUseID() && !w.lacksUniqueKey(u.row):
			w.updates = append(w.updates, ",("+u.values+","+id+")"...)
		default:
			w.singleUpdates = append(w.singleUpdates, w.updateStatement(u.row))
		}
	}
	return nil
}

// updateStatement returns an UPDATE that writes a payload to the row with its key.
func (w *writer) updateStatement(row int) string {
	sql := []byte("UPDATE " + w.target.name.String() + " SET ")
	for i, c := range w.target.columns {
		if i > 0 {
			sql = append(sql, ", "...)
		}
		sql = c.appendLiteral(append(sql, quote(c.name)+" = "...), w.payloads.Value(i), row)
	}
	return string(w.appendKey(append(sql, " WHERE "...), row))
}

// lookupQuery returns a query for the label and id of each existing row of w.upserts, and the label
// of each key. All those rows have the same kind of key, because one with a null is written alone.
func (w *writer) lookupQuery() (sql string, labels map[string]string) {
	t := &w.target
	labels = make(map[string]string, len(w.upserts))
	var keys []string
	for _, u := range w.upserts {
		if labels[u.key] == "" {
			labels[u.key] = u.key
			keys = append(keys, u.key)
		}
	}
	id := "1" // stands for an id that is not used
	if t.mayUseID() {
		id = quote(t.generatedID.name)
	}
	from := ", " + id + " FROM " + t.name.String() + " WHERE "

	// An integer is its own label, which is several times faster. The addition removes ZEROFILL.
	if w.upserts[0].integerKey {
		column := quote(t.keyNames[0])
		return "SELECT " + column + " + 0" + from + column + " IN (" + strings.Join(keys, ",") + ")", labels
	}

	// The server may spell any other key differently, so it returns the key's place in the list.
	var cases strings.Builder
	for i, key := range keys {
		labels[key] = strconv.Itoa(i)
		cases.WriteString(" WHEN " + key + " THEN " + labels[key])
	}
	return "SELECT CASE" + cases.String() + " END" + from + strings.Join(keys, " OR "), labels
}
