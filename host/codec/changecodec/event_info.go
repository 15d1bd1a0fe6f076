// SPDX-License-Identifier: Apache-2.0

package changecodec

import (
	"bytes"
	"strconv"
	"strings"
)

// The fields of a change are fixed by the stored plans of tables. What orders changes across
// partitions therefore shares two of them.
const (
	// PartitionBits divides the descriptor.ChangeNumber of a Kafka record. These low bits have its
	// partition plus one, and the others its timestamp in milliseconds.
	PartitionBits = 19
	// InfoSeparator ends the names in descriptor.ChangeOmitted if an EventInfo follows. That consists of
	// its Kind, any Decimals, its SourceTime in decimal, another separator, and its Position.
	InfoSeparator = ";"
)

// EventKind describes what an event knows about the earlier key of its row. The values are stored.
type EventKind byte

// The kinds of events.
const (
	// Creation is the first event of a key. If it omits values, the row had another key before.
	Creation EventKind = 'c'
	// OldKeyUnknown is an update or delete whose old row lacks the declared key, or has the value that
	// Debezium puts in the required columns outside the replica identity.
	OldKeyUnknown EventKind = 'k'
	// SnapshotRead is a row of a snapshot that is not incremental.
	SnapshotRead EventKind = 'r'
	OtherEvent   EventKind = '-'
)

// EventInfo is what a Debezium event has beside its row. It is zero for other changes.
type EventInfo struct {
	Kind     EventKind
	Decimals DecimalEvidence
	// SourceTime is when the database made the change, in Unix milliseconds, or 0.
	SourceTime int64
	// Position is the place in the database's log, or empty. Positions with the same first byte sort
	// in the order of the log.
	Position string
}

// CutEventInfo splits a value of descriptor.ChangeOmitted.
func CutEventInfo(value []byte) (omitted []byte, info EventInfo) {
	omitted, rest, _ := bytes.Cut(value, []byte(InfoSeparator))
	if len(rest) == 0 {
		return omitted, info
	}
	info.Kind = EventKind(rest[0])
	rest = rest[1:]
	if len(rest) > 0 && DecimalEvidence(rest[0]) >= AmbiguousDecimals {
		info.Decimals = DecimalEvidence(rest[0])
		rest = rest[1:]
	}
	millis, position, _ := strings.Cut(string(rest), InfoSeparator)
	info.SourceTime, _ = strconv.ParseInt(millis, 10, 64)
	info.Position = position
	return omitted, info
}

// positionMembers has the members of `source` that form a log position, the most significant first.
// The first is required. The indexes are stored.
var positionMembers = [][]string{
	{"lsn"},                // PostgreSQL
	{"file", "pos", "row"}, // MySQL and MariaDB
	{"commit_lsn", "change_lsn", "event_serial_no"}, // SQL Server and Db2
	{"scn", "rs_id", "ssn"},                         // Oracle
}

// maxPositionPart bounds a member of a position. Of a longer one, such as a file name, the end is kept.
const maxPositionPart = 40

// appendSourceInfo appends the SourceTime and Position of an event.
func appendSourceInfo(dst []byte, source *object) []byte {
	var millis int64
	if value := source.get("ts_ms"); !isAbsent(value) {
		millis, _ = strconv.ParseInt(string(value), 10, 64)
	}
	dst = append(strconv.AppendInt(dst, millis, 10), InfoSeparator...)
	for kind, names := range positionMembers {
		if isDefault(source.get(names[0])) { // as in the rows of an incremental snapshot
			continue
		}
		dst = append(dst, 'a'+byte(kind))
		for _, name := range names {
			var part []byte
			if value := source.get(name); !isAbsent(value) {
				part = unquote(value)
			}
			// Numbers sort by their length first. The field is a string, so only ASCII is kept.
			part = part[max(0, len(part)-maxPositionPart):]
			dst = append(dst, '0'+byte(len(part)))
			for _, c := range part {
				dst = append(dst, c&0x7f)
			}
		}
		break
	}
	return dst
}

// isDefault reports whether a value is missing, null, zero or the empty string.
func isDefault(value []byte) bool {
	return isAbsent(value) || string(value) == "0" || string(value) == `""`
}
