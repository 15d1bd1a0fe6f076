// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/database"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// keptTypes is what becomes of the column types of an old copy.
type keptTypes struct {
	// byColumn has the types that the new copy gets in place of the sink's choice.
	byColumn map[string]string
	// lost describes the user's types that do not suit the new key.
	lost []string
}

// keptTypes decides the types of the columns that the source has not changed.
func (s swapper) keptTypes(old *catalogTable) (keptTypes, error) {
	kept := keptTypes{byColumn: map[string]string{}}
	collations, err := s.session.readCollations()
	if err != nil {
		return kept, err
	}
	var oldKey []string
	if len(old.keys) > 0 {
		oldKey = old.keys[0].columns
	}
	unchanged := database.UnchangedColumns(s.target.wanted)
	for _, wanted := range s.target.wanted.Columns {
		was := old.column(wanted.Name)
		if was == nil || !slices.Contains(unchanged, wanted.Name) {
			continue
		}
		wasKey := slices.Contains(oldKey, was.name)
		_, collation, _ := strings.Cut(s.target.columnType(wanted, collations, s.session.mariaDB), " COLLATE ")
		switch {
		case (wasKey || wanted.Key) && s.hasSinkType(was, wanted, oldKey, collations):
			// The sink chooses again, because the strings of a key share a limited length.
		case wasKey, !wanted.Key, was.collation == "", was.collation == collation:
			kept.byColumn[was.name] = was.sourceType()
		default: // it joins the key, where its collation could merge two rows
			kept.lost = append(kept.lost, "the type "+was.sourceType()+" of "+quote(was.name))
			if was.dataType == "varchar" && collation != "" {
				kept.byColumn[was.name] = was.fullType + " COLLATE " + collation
			}
		}
	}
	return kept, nil
}

// hasSinkType reports whether a stored column has the type that the sink chooses in a table with this key.
func (s swapper) hasSinkType(
	stored *catalogColumn, wanted descriptor.TargetColumn, key []string, collations map[string]string,
) bool {
	wanted.Key = slices.Contains(key, stored.name)
	chosen := s.target.columnType(wanted, collations, s.session.mariaDB)
	switch {
	case strings.HasPrefix(chosen, "LONGTEXT"), chosen == "JSON" && s.session.mariaDB:
		return stored.dataType == "longtext" && stored.charset == "utf8mb4"
	case strings.HasPrefix(chosen, "VAR"): // the length depended on the number of strings in the key
		for fixed := range key {
			size := (maxKeyBytes - fixed*fixedKeyBytes) / (len(key) - fixed)
			text := fmt.Sprintf("varchar(%d) COLLATE %s", size/4, binaryCollation("utf8mb4", collations))
			if stored.hasType(text) || stored.hasType(fmt.Sprintf("varbinary(%d)", size)) {
				return true
			}
		}
	}
	return strings.EqualFold(stored.sourceType(), chosen)
}
