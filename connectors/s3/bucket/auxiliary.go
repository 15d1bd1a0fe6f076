// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"path"
	"strings"
)

// auxiliaryDirectories hold uncommitted copies of the data, or metadata. A final * matches any suffix.
var auxiliaryDirectories = []string{"_temporary", "_delta_log", "_spark_metadata", ".spark-staging*", ".hive-staging*"}

// IsAuxiliary reports whether a file is one that Spark and Hadoop put beside data: a marker such as
// _SUCCESS, a checksum such as .a.json.crc, or a file in an auxiliary directory. selection is the source's
// prefix or glob. It selects such a directory by naming it, and a marker by being its whole name.
func IsAuxiliary(name, selection string) bool {
	for directory := range strings.SplitSeq(path.Dir(name), "/") {
		for _, auxiliary := range auxiliaryDirectories {
			stem, wildcard := strings.CutSuffix(auxiliary, "*")
			if (directory == stem || wildcard && strings.HasPrefix(directory, stem)) && !strings.Contains(selection, stem) {
				return true
			}
		}
	}
	// Hadoop ignores all names that begin with _ or a dot, but _orders.json is more likely data.
	base := path.Base(name)
	extension := path.Ext(base[1:])
	return (base[0] == '_' || base[0] == '.') && (extension == "" || extension == ".crc") && name != selection
}
