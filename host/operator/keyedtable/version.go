// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"cmp"

	"github.com/nervix-go/nervix/host/codec/changecodec"
)

// version places a change among those of other partitions. Times are in Unix milliseconds.
type version struct {
	// partition is that of the Kafka record plus one, or 0 if there is none or it was not stored.
	partition  uint64
	recordTime int64
	// sourceTime and position are those of changecodec.EventInfo.
	sourceTime int64
	position   string
}

// maxClockSkew is the greatest difference of times, in milliseconds, that log positions can overrule.
// Positions start again when a database is replaced, as by a major upgrade.
const maxClockSkew = 60_000

// versionOf returns the version of a change with the given descriptor.ChangeNumber.
func versionOf(number uint64, info changecodec.EventInfo) version {
	return version{
		partition:  number & (1<<changecodec.PartitionBits - 1),
		recordTime: int64(number) >> changecodec.PartitionBits,
		sourceTime: info.SourceTime,
		position:   info.Position,
	}
}

// compare is positive if v happened after stored, negative if before, and 0 if that cannot be known.
// stored must have been read before v, which decides within one partition.
func (v version) compare(stored version) int {
	if v.partition == stored.partition || v.partition == 0 || stored.partition == 0 {
		return 1
	}
	recordGap := v.recordTime - stored.recordTime
	var sourceGap int64
	if v.sourceTime != 0 && stored.sourceTime != 0 {
		sourceGap = v.sourceTime - stored.sourceTime
	}
	farApart := min(sourceGap, recordGap) > maxClockSkew || max(sourceGap, recordGap) < -maxClockSkew
	sameLog := v.position != "" && stored.position != "" && v.position[0] == stored.position[0]
	if sameLog && !farApart && v.position != stored.position {
		return cmp.Compare(v.position, stored.position)
	}
	return cmp.Compare(cmp.Or(sourceGap, recordGap), 0)
}

// loggedBefore reports whether both the log position and the database's clock put v before other. That
// overrules the order within a partition, where Debezium repeats its latest events after a crash.
func (v version) loggedBefore(other version) bool {
	return v.position != "" && v.position < other.position && v.position[0] == other.position[0] &&
		v.sourceTime != 0 && v.sourceTime <= other.sourceTime
}

func (v version) append(dst []byte) []byte {
	dst = appendNumbers(dst, v.partition, uint64(v.recordTime), uint64(v.sourceTime), uint64(len(v.position)))
	return append(dst, v.position...)
}

func (r *reader) version() version {
	return version{r.number(), int64(r.number()), int64(r.number()), string(r.bytes())}
}

// provenance records which changes have written a row. It is stored as entry.provenance.
type provenance struct {
	// version is that of the latest change, and inherited has the columns that it omitted.
	version   version
	inherited []inheritedValue
	// withheld is the row while it lacks a value for a NOT NULL column. The entry has none meanwhile.
	withheld []byte
}

// inheritedValue describes a column whose value comes from an earlier change than its row.
type inheritedValue struct {
	column string
	// from is the version of that change. If unknown is set, the value is null for now.
	from    version
	unknown bool
	// keyChange, if not empty, is the position of a delete whose row would have the unknown value.
	keyChange string
}

func (p *provenance) append(dst []byte) []byte {
	if len(p.inherited) == 0 && p.version.partition == 0 {
		return dst
	}
	dst = p.version.append(dst)
	if len(p.inherited) > 0 {
		dst = appendBytes(dst, p.withheld)
	}
	for _, v := range p.inherited {
		dst = v.from.append(appendBytes(dst, []byte(v.column)))
		dst = appendBytes(appendNumbers(dst, bit(v.unknown)), []byte(v.keyChange))
	}
	return dst
}

// decode makes p, which must be zero, refer to value.
func (p *provenance) decode(value []byte) error {
	r := reader{rest: value}
	if len(r.rest) > 0 {
		p.version = r.version()
	}
	if len(r.rest) > 0 {
		p.withheld = r.bytes()
	}
	for len(r.rest) > 0 {
		p.inherited = append(p.inherited, inheritedValue{string(r.bytes()), r.version(), r.number() != 0, string(r.bytes())})
	}
	return r.err
}

// sourceOf describes the value of a column for a change that inherits it.
func (p *provenance) sourceOf(column string) inheritedValue {
	for _, v := range p.inherited {
		if v.column == column {
			return v
		}
	}
	return inheritedValue{column: column, from: p.version}
}
