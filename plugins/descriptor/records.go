// SPDX-License-Identifier: Apache-2.0

package descriptor

import (
	"fmt"
	"slices"
)

// The options of a source that reads a log of keyed records, such as a Kafka topic. Only the host sets them.
const (
	// UpsertsOption makes the source send a record without a value as Tombstone, and a key that is not
	// UTF-8 in hexadecimal. It is set for a table with a key whose source has Traits.KeyedRecords.
	UpsertsOption = "upserts"
	// BoundedOption, of TypeBool, makes a source with Traits.Bounded read the records that exist when it
	// is opened, and then finish.
	BoundedOption = "bounded"
)

// The metadata columns of such a source.
const (
	// CleanupPolicy has the topic's cleanup.policy under UpsertsOption. Otherwise it is empty.
	CleanupPolicy = "cleanup_policy"
	// ValuePrefix has the bytes that the source has removed from the start of a record's value, such as the
	// id of its schema. The host puts them back in error.payload.
	ValuePrefix = "value_prefix"
)

// KeyedRecordsMetadata returns the metadata columns that Traits.KeyedRecords needs. Partitions are numbered
// from 0. If CleanupPolicy contains "compact", a record also replaces the row of its key when that row has
// another primary key.
func KeyedRecordsMetadata() []Column {
	return []Column{
		{Name: "key", Type: ColumnString + Optional},
		{Name: "partition", Type: ColumnI32},
		{Name: "timestamp", Type: ColumnDatetime},
		{Name: CleanupPolicy, Type: ColumnString},
	}
}

// MaxColumnarRows is the most rows in a payload of a source with Traits.Parquet.
const MaxColumnarRows = 1024

// checkRecordTraits verifies that the source declares what Traits.KeyedRecords and Traits.Parquet need.
func (d Descriptor) checkRecordTraits() error {
	if d.Traits == nil || d.Source == nil {
		return nil
	}
	if d.Traits.Parquet && d.Source.Sequence == "" {
		return fmt.Errorf("%q has the trait parquet, so its source needs a sequence", d.Kind)
	}
	if !d.Traits.KeyedRecords {
		return nil
	}
	if Find(d.Source.Options, UpsertsOption) == nil {
		return fmt.Errorf("%q has the trait keyed_records, so its source needs the option %q", d.Kind, UpsertsOption)
	}
	for _, c := range KeyedRecordsMetadata() {
		if !slices.Contains(d.Source.Metadata, c) {
			return fmt.Errorf("%q has the trait keyed_records, so its source needs the metadata column %q of type %s",
				d.Kind, c.Name, c.Type)
		}
	}
	return nil
}

// Tombstone is the payload of a record without a value under UpsertsOption.
const Tombstone = "\xff\x00nervix tombstone"

// DebeziumMessage is the message name in the format of DECODE DEBEZIUM. The source then passes on Avro
// values with their schema as the layout, even if the format is JSON, and converts Avro keys to JSON.
const DebeziumMessage = "debezium"
