// SPDX-License-Identifier: Apache-2.0

// Package substrait replaces the module of the Substrait specification with one that defines no
// functions.
//
// iceberg-go parses all definitions when it is initialized, which would be most of the program's
// startup time, also for Parquet. It uses them only to filter the rows of a scan, an overwrite or a
// delete. The Iceberg sink only appends; remove the replacement before it does any of those.
package substrait

import "embed"

//go:embed extensions
var extensions embed.FS

// GetSubstraitExtensionsFS returns the files that substrait-go loads its default functions from.
func GetSubstraitExtensionsFS() embed.FS { return extensions }
