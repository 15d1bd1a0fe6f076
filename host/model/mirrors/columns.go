// SPDX-License-Identifier: Apache-2.0

package mirrors

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// droppedID is the ID of an inferred column that its source no longer has. It is stored.
const droppedID = "dropped"

// roundingType matches the SQL types that silently round a value with too many decimals. Integers and text
// reject a value that is too long, which keeps its change pending until the sink has altered the column.
var roundingType = regexp.MustCompile(`^(time|datetime|interval|numeric|decimal|float|double)`)

// evolve returns what a mirrored table has inferred after its source has changed from old to now. It keeps the
// order of the columns, including the dropped ones, and appends the new ones. If the stored rows cannot follow,
// it returns now and says why. copiesTypes means that the target was created with the source's own types.
func evolve(old, now descriptor.SourceTable, copiesTypes bool) (next descriptor.SourceTable, conflict string) {
	if !slices.Equal(old.Key, now.Key) {
		return now, fmt.Sprintf("its key changes from (%s) to (%s)", strings.Join(old.Key, ", "), strings.Join(now.Key, ", "))
	}
	current := map[string]descriptor.SourceColumn{}
	for _, column := range now.Columns {
		current[column.Name] = column
	}
	known := map[string]bool{}
	for _, column := range old.Columns {
		known[column.Name] = true
	}
	added := slices.DeleteFunc(slices.Clone(now.Columns), func(c descriptor.SourceColumn) bool { return known[c.Name] })

	next = now
	next.Columns = nil
	for _, was := range old.Columns {
		is, exists := current[was.Name]
		wasText := was.Type == "VARCHAR" && is.Type != was.Type
		if exists && wasText && is.SourceType == was.SourceType && slices.Contains(now.Key, is.Name) {
			// The key became text for a value that the source has not found this time.
			is.Type, is.PostgresType, is.HasPostgresType = was.Type, "", false
		}
		if exists && (is.Type != was.Type || !infer.SameBehavior(was, is)) {
			return now, fmt.Sprintf("the type of its column %s changes from %s to %s", was.Name, typeName(was), typeName(is))
		}
		if exists && copiesTypes && is.SourceType != was.SourceType && roundingType.MatchString(was.SourceType) {
			return now, fmt.Sprintf("the type of its column %s changes from %s to %s, so its copy may round values",
				was.Name, was.SourceType, cmp.Or(is.SourceType, is.Type))
		}
		is.FormerNames, is.FormerTypes = was.FormerNames, was.FormerTypes
		if exists && copiesTypes {
			is.FormerTypes = formerTypes(was, is.SourceType)
		}
		if !exists {
			at := slices.IndexFunc(added, func(c descriptor.SourceColumn) bool { return isRenamed(was, c) })
			if at >= 0 {
				return now, fmt.Sprintf("its column %s is renamed to %s", was.Name, added[at].Name)
			}
			is = was
			is.ID = droppedID
		}
		next.Columns = append(next.Columns, is)
	}
	next.Columns = append(next.Columns, added...)
	return next, ""
}

// withKnownTypes returns now with the types of old, unless they have become wider. It leaves exact types
// as they are. A sample may just miss the values that an earlier one has found.
func withKnownTypes(old, now descriptor.SourceTable) descriptor.SourceTable {
	if !now.Sampled {
		return now
	}
	now.Columns = slices.Clone(now.Columns)
	for i, is := range now.Columns {
		at := columnIndex(old, is.Name)
		if at < 0 {
			continue
		}
		was := old.Columns[at]
		widens := was.Type != is.Type && is.Type == "VARCHAR" || was.Type == "BIGINT" && is.Type == "DOUBLE"
		wasGuess, isGuess := was.SourceType == "", is.SourceType == ""
		if wasGuess == isGuess && !widens || isGuess && !wasGuess {
			now.Columns[i].Type, now.Columns[i].SourceType = was.Type, was.SourceType
		}
	}
	return now
}

// maxFormerTypes bounds the history of a column. A copy that is further behind is not altered.
const maxFormerTypes = 8

// formerTypes returns the FormerTypes of a column whose source type is now current, oldest first.
func formerTypes(was descriptor.SourceColumn, current string) []string {
	if was.SourceType == current || was.SourceType == "" {
		return was.FormerTypes
	}
	return appendHistory(was.FormerTypes, was.SourceType)
}

func appendHistory(history []string, latest string) []string {
	all := append(slices.Clone(history), latest)
	return all[max(0, len(all)-maxFormerTypes):]
}

// changedTypes returns sinkid.Target.ChangedTypes, which is empty if there is nothing to change.
func changedTypes(t descriptor.SourceTable) string {
	var text []byte
	for _, c := range t.Columns {
		if len(c.FormerTypes) > 0 {
			text = fmt.Appendf(text, "%q %q", c.Name, c.SourceType)
		}
	}
	if r := t.History.Replacement; r.ID != "" {
		text = fmt.Append(text, r.ID, r.Filled)
	}
	if text == nil {
		return ""
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// ChangesSourceTypes reports whether a mirror expects another source type in a column of its table,
// or another of its columns has taken that name. The source must then read the table again.
// old may be nil.
func ChangesSourceTypes(old, next *ast.CreateTable) bool {
	for i := range next.Columns {
		was, is := old.MirroredColumn(i), next.MirroredColumn(i)
		if was.Name != is.Name {
			continue
		}
		hadID := func(c descriptor.SourceColumn) bool { return c.ID == is.ID }
		replaced := was.ID != is.ID && is.ID != "" && is.ID != droppedID && slices.ContainsFunc(old.Inferred.Columns, hadID)
		if replaced || was.SourceType != is.SourceType {
			return true
		}
	}
	return false
}

// isRenamed reports whether a new column takes the place of one that has disappeared. A source without IDs
// cannot tell, so a column of the same type that appears at the same time counts. Sources and targets may ignore
// case, so such a name is never a further column.
func isRenamed(gone, added descriptor.SourceColumn) bool {
	return gone.ID == added.ID && (gone.ID != "" || gone.SourceType == added.SourceType) ||
		strings.EqualFold(gone.Name, added.Name)
}
