// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"maps"
	"strings"
)

// Labels is `LABELS ('key' = 'value', ..)` after the name of a table, view or index. It has what
// PostgreSQL's catalog shows beyond the definition, and affects no row. It is never modified in place.
type Labels map[string]string

// The keys of Labels.
const (
	// LabelName has the last part of the name, if that was quoted and has capitals.
	LabelName = "name"
	// LabelComment has the text of COMMENT ON.
	LabelComment = "comment"
	// LabelColumnComment precedes the name of a column.
	LabelColumnComment = "comment on "
	// LabelPartName precedes the ending of a derived name, such as pkey or id_seq. Its value replaces that name.
	LabelPartName = "name of "
	// LabelSequenceOwner has the `table.column` of OWNED BY, on the table of a sequence that no column uses yet.
	LabelSequenceOwner = "owned by"
)

// SetLabels is the operation that applies Labels.With. Its value is Labels.
const SetLabels Verb = "SET LABELS"

// With returns the labels after some changes, in which an empty value removes a key. It returns nil for none.
func (l Labels) With(changes Labels) Labels {
	merged := Labels{}
	maps.Copy(merged, l)
	maps.Copy(merged, changes)
	maps.DeleteFunc(merged, func(_, value string) bool { return value == "" })
	if len(merged) == 0 {
		return nil
	}
	return merged
}

// SpelledName returns the name of the object in the case in which it was quoted.
func (c *Create) SpelledName() string {
	name, spelling := string(c.Name.Name), c.Labels[LabelName]
	if last := LastPart(name); strings.ToLower(spelling) == last {
		return strings.TrimSuffix(name, last) + spelling
	}
	return name
}
