// SPDX-License-Identifier: Apache-2.0

package descriptor

// The options of a source that reads a log of keyed records, such as a Kafka topic. Only the host sets them.
const (
	// UpsertsOption makes the source send a record without a value as Tombstone, and a key that is not
	// UTF-8 in hexadecimal. It is set for a table with a key that is declared FROM KAFKA.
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

// Tombstone is the payload of a record without a value under UpsertsOption.
const Tombstone = "\xff\x00nervix tombstone"

// DebeziumMessage is the message name in the format of DECODE DEBEZIUM. The source then passes on Avro
// values with their schema as the layout, even if the format is JSON, and converts Avro keys to JSON.
const DebeziumMessage = "debezium"
