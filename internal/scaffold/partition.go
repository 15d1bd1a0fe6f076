// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/codec/hivepath"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
)

// partitionColumns returns a column for each key=value directory in the path of a file, unless the
// file has one of that name. They are optional, because other partitions may be null.
func partitionColumns(path string, own []Column) (columns []Column) {
	for _, d := range hivepath.Parse(path) {
		sameName := func(c Column) bool { return strings.EqualFold(c.Name, d.Key) }
		if slices.ContainsFunc(own, sameName) || slices.ContainsFunc(columns, sameName) {
			continue
		}
		c := Column{Name: d.Key, Type: "STRING", Optional: true, TimeType: timeTypeOf(d.Value)}
		c.nullPartition = d.IsNull(arrow.PrimitiveTypes.Int64)
		n, err := strconv.ParseInt(d.Value, 10, 64)
		if err == nil && strconv.FormatInt(n, 10) == d.Value {
			c.Type = "I64"
		}
		columns = append(columns, c)
	}
	return columns
}

// namesField reports whether the key of a directory can be the name of a field, and notes it if not.
// Only Parquet codecs match other keys.
func (s *sample) namesField(key string) bool {
	if identifier(key, "field") == strings.ToLower(key) {
		return true
	}
	s.note("the directory %s=.. is not copied, because its key is not the name of a field", key)
	return false
}

// addPartitionFields adds the fields that the directories of a JSON or CSV file supply.
func (s *sample) addPartitionFields(p *program) {
	var own []Column
	for _, f := range p.fields {
		own = append(own, Column{Name: f.name})
		if len(f.path.Steps) > 0 {
			own = append(own, Column{Name: f.path.Steps[0].Key})
		}
	}
	unnamed := len(p.fields[0].path.Steps) == 0 || p.csv != nil && p.csv.byPosition
	for _, c := range partitionColumns(p.Input, own) {
		if unnamed {
			s.note("the directory %s=.. is not copied, because the records have no named fields", c.Name)
			continue
		}
		if !s.namesField(c.Name) {
			continue
		}
		values := &shape{strings: 1, notTime: true}
		switch {
		case c.Type == "I64":
			values = &shape{numbers: 1}
		case c.nullPartition && p.forSQL:
			values = &shape{}
		}
		name := strings.ToLower(c.Name)
		p.fields = append(p.fields, field{
			name: name, path: child(jsonpath.Path{}, name), shape: values, optional: true, castTo: c.TimeType,
		})
	}
}
