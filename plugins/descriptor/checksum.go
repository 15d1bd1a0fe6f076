// SPDX-License-Identifier: Apache-2.0

package descriptor

// ChecksumScan selects a page of the table that the option "table" names. The pages of a scan need
// not be consistent, but together they must have each row that has not changed exactly once.
type ChecksumScan struct {
	// Target means that the options are those of a sink. A missing table then has no rows.
	Target bool `json:"target,omitempty"`
	// Columns are the columns to read. One that the table lacks is null.
	Columns []SourceColumn `json:"columns"`
	// Key has indexes into Columns, in the order of the key. Without any, the only page has the
	// bucket sums of package rowsum.
	Key []int `json:"key"`
	// NoNullLists makes a null list equal to an empty one.
	NoNullLists bool `json:"no_null_lists,omitempty"`
	// Cursor is ChecksumPage.Cursor of the previous page, or empty for the first.
	Cursor []byte `json:"cursor,omitempty"`
	// Limit is about how many rows to read. With 0, the page only describes the table.
	Limit int `json:"limit"`
}

// KeyNames returns the names of the columns of the key.
func (s ChecksumScan) KeyNames() (names []string) {
	for _, i := range s.Key {
		names = append(names, s.Columns[i].Name)
	}
	return names
}

// ChecksumPage is the result of a ChecksumScan.
type ChecksumPage struct {
	// Entries has the key and the checksum of each row, in the format of package rowsum.
	Entries []byte `json:"entries,omitempty"`
	// Cursor is empty after the last page.
	Cursor []byte `json:"cursor,omitempty"`
	// LogPosition follows all transactions that the scan of a source has seen. It is comparable with
	// CaptureStatus.LogPosition.
	LogPosition uint64 `json:"log_position,omitempty"`
	// Incarnation changes when a target may have lost writes, as when its server restarts or the table
	// is created again. It is empty if the table is missing.
	Incarnation string `json:"incarnation,omitempty"`
	// HidesTruncation means that TRUNCATE may leave Incarnation as it is. The rows must be in key order then.
	HidesTruncation bool `json:"hides_truncation,omitempty"`
	// Columns has those of a target, if ChecksumScan.Limit is 0.
	Columns []ExistingColumn `json:"columns,omitempty"`
	// Unreadable, if not empty, says why the rows cannot be compared and what to do about it.
	Unreadable string `json:"unreadable,omitempty"`
	// NoNullLists means that a target stores a null list as an empty one.
	NoNullLists bool `json:"no_null_lists,omitempty"`
}

// ExistingColumn is a column that a target has.
type ExistingColumn struct {
	Name string `json:"name"`
	// HasDefault means that a row may have a value which nobody has written.
	HasDefault bool `json:"has_default,omitempty"`
}
