// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"

	"github.com/nervix-go/nervix/connectors/lake/convert"
	"github.com/nervix-go/nervix/host/codec/arrowcodec"
	"github.com/nervix-go/nervix/host/codec/hivepath"
)

// candidate is something that can supply a field: a column, a member of a struct, or a directory.
type candidate struct {
	name      string // the steps to a member are joined by dots
	index     int    // in the fields of the manifest
	member    bool
	directory *hivepath.Directory
}

// hides reports whether c is of a kind that takes precedence over a later candidate.
func (c candidate) hides(later candidate) bool {
	return c.member != later.member || (c.directory == nil) != (later.directory == nil)
}

// matching returns the candidates that pass a test and that no other of them hides.
func matching(all []candidate, test func(candidate) bool) (found []candidate) {
	for _, c := range all {
		if test(c) && (len(found) == 0 || !found[0].hides(c)) {
			found = append(found, c)
		}
	}
	return found
}

// named returns the best candidates for a field by name. given is its entry in PATHS, or empty.
func named(all []candidate, field, given string) []candidate {
	found := matching(all, func(c candidate) bool { return c.name == cmp.Or(given, field) })
	if len(found) == 0 && given == "" {
		found = matching(all, func(c candidate) bool { return strings.EqualFold(c.name, field) })
	}
	if len(found) == 0 { // PARTITION BY names its directories after the fields, whatever PATHS says
		found = matching(all, func(c candidate) bool { return c.directory != nil && c.name == field })
	}
	return found
}

// ambiguous returns the error for a field with two or more equally good candidates.
func ambiguous(field string, found []candidate) error {
	if found[0].name == found[1].name {
		return fmt.Errorf("it has two columns named %q; rename one, or remove the field %s", found[0].name, field)
	}
	return fmt.Errorf("its columns %q and %q both match the field %s; choose one with PATHS in the codec",
		found[0].name, found[1].name, field)
}

// candidates returns the columns, then the members of structs, then the directories of path. It adds
// the members to the manifest as columns of their own, which are null where their struct is.
func (r *fileReader) candidates(path string) (all []candidate) {
	manifest := r.arrow.Manifest
	for i, f := range manifest.Fields {
		all = append(all, candidate{name: f.Field.Name, index: i})
	}
	for i := 0; i < len(all); i++ {
		parent := manifest.Fields[i]
		if parent.Field.Type.ID() != arrow.STRUCT {
			continue
		}
		for _, member := range parent.Children {
			member.Field = new(*member.Field)
			member.Field.Nullable = member.Field.Nullable || parent.Field.Nullable
			all = append(all, candidate{name: all[i].name + "." + member.Field.Name, index: len(all), member: true})
			manifest.Fields = append(manifest.Fields, member)
		}
	}
	for _, d := range hivepath.Parse(path) {
		all = append(all, candidate{name: d.Key, directory: &d})
	}
	return all
}

// bind finds the source of each field. An exact name is best, then one that differs in case, then one
// with the same letters and digits that no other field has taken.
func (r *fileReader) bind(path string, layout arrowcodec.Layout) error {
	all, fields := r.candidates(path), layout.Schema.Fields()
	found, taken := make([][]candidate, len(fields)), map[string]bool{}
	for i, f := range fields {
		found[i] = named(all, f.Name, layout.Columns[f.Name].Name)
		if len(found[i]) > 1 {
			return ambiguous(f.Name, found[i])
		}
		if len(found[i]) == 1 {
			taken[found[i][0].name] = true
		}
	}
	similar := map[string][]candidate{}
	for _, c := range all {
		key := foldName(c.name)
		near := similar[key]
		hidden := len(near) > 0 && near[0].name == c.name && near[0].hides(c)
		if !taken[c.name] && !hidden {
			similar[key] = append(near, c)
		}
	}
	r.columns = make([]column, len(fields))
	for i, f := range fields {
		stored, near := layout.Columns[f.Name], similar[foldName(f.Name)]
		var err error
		switch {
		case found[i] != nil:
			r.columns[i], err = r.bindTo(found[i][0], f, stored)
		case stored.Name != "" || len(near) == 0:
			err = fmt.Errorf("it has no column %q", cmp.Or(stored.Name, f.Name))
			if !f.Nullable {
				err = fmt.Errorf("%w; remove the field from the schema, or make it OPTIONAL", err)
			}
		case len(near) > 1:
			err = ambiguous(f.Name, near)
		default:
			r.columns[i], err = r.bindTo(near[0], f, stored)
		}
		if err != nil && (found[i] != nil || !f.Nullable) {
			return err
		} else if err != nil {
			r.columns[i] = column{absent: err.Error()}
		}
	}
	return nil
}

func (r *fileReader) bindTo(from candidate, want arrow.Field, stored arrowcodec.Column) (column, error) {
	if from.directory != nil {
		values, err := from.directory.Column(memory.DefaultAllocator, want, int(min(r.file.NumRows(), blockRows)))
		if err != nil {
			return column{}, fmt.Errorf("the value of its directory %q %w; change the type of the field %s",
				from.name, err, want.Name)
		}
		return column{constant: values}, nil
	}
	field := &r.arrow.Manifest.Fields[from.index]
	rules := convert.Rules{Epoch: time.Duration(stored.Unit), DropMembers: true, Overwrite: true}
	rules.Int96 = slices.ContainsFunc(leaves(field), func(leaf int) bool { return r.int96[leaf] })
	c := column{field: field, index: from.index, convert: rules.To(field.Field.Type, want)}
	if c.convert == nil {
		advice := "change the type of the field, or remove it"
		if field.Field.Type.ID() == arrow.STRUCT && len(field.Children) > 0 && want.Type.ID() != arrow.STRUCT {
			advice = fmt.Sprintf("declare its members instead, such as %s.%s", want.Name, field.Children[0].Field.Name)
		}
		return c, fmt.Errorf("its column %q is %s, which cannot be read as %s; %s",
			from.name, rules.Name(field.Field.Type), convert.Name(want.Type), advice)
	}
	if !arrow.IsNested(field.Field.Type.ID()) {
		c.scalars = newScalarReader(field.Field.Type, r.file.MetaData().Schema.Column(field.ColIndex))
	}
	return c, nil
}

// firstLeaf returns the column that holds the values of a scalar or of nested lists.
func firstLeaf(f *pqarrow.SchemaField) *pqarrow.SchemaField {
	for len(f.Children) > 0 {
		f = &f.Children[0]
	}
	return f
}

// leaves returns the indexes of the columns that hold the values of a field.
func leaves(f *pqarrow.SchemaField) (columns []int) {
	if len(f.Children) == 0 {
		return []int{f.ColIndex}
	}
	for i := range f.Children {
		columns = append(columns, leaves(&f.Children[i])...)
	}
	return columns
}

// foldName returns the letters and digits of a name in lower case, so that unit_price equals
// "Unit Price" and unitPrice. Numbers stay apart: a_1_2 differs from a_12.
func foldName(name string) string {
	var b strings.Builder
	var last rune
	separated := false
	for _, c := range name {
		if !unicode.IsLetter(c) && !unicode.IsDigit(c) {
			separated = true
			continue
		}
		if separated && unicode.IsDigit(last) && unicode.IsDigit(c) {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(c))
		last, separated = c, false
	}
	return b.String()
}
