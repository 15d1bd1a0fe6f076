// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"os"
	"path"
	"strings"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// deltaLogName is the directory in which a Delta Lake table records which of its files are current.
const deltaLogName = "_delta_log"

// deltaLog is the path of such a directory that belongs to the listed files, or empty. The source does not read
// the log, so it also delivers the rows that the table has deleted, updated or compacted.
type deltaLog string

// report lists the log as unread, unless it is the one that was last reported, and updates that. It marks
// no table, because the rows are right for as long as the Delta table is only appended to.
func (l deltaLog) report(b *sdk.Batch, reported *deltaLog) {
	if l == *reported {
		return
	}
	if *reported != "" {
		b.Unread(string(*reported), "")
	}
	if l != "" {
		b.UnreadHarmless(string(l), "the files belong to a Delta Lake table, whose log is not supported, so "+
			"deleted rows are read and rewritten ones repeat; read an export of the table instead")
	}
	*reported = l
}

// deltaLogAround returns the log that contains an object.
func deltaLogAround(key string) deltaLog {
	end := strings.Index("/"+key, "/"+deltaLogName+"/")
	if end < 0 {
		return ""
	}
	return deltaLog(key[:end] + deltaLogName)
}

// findDeltaLog returns the first log that lies beside one of the files, or beside its key=value directories.
func (d *directory) findDeltaLog(files []object) deltaLog {
	previous := ""
	for _, file := range files {
		table := path.Dir(file.name)
		for strings.Contains(path.Base(table), "=") {
			table = path.Dir(table)
		}
		if table == previous {
			continue
		}
		previous = table
		log := path.Join(table, deltaLogName)
		if _, err := os.Stat(d.root.Path(log)); err == nil {
			return deltaLog(log)
		}
	}
	return ""
}
