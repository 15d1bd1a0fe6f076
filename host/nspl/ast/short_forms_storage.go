// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"encoding/json"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// CommitPhrase is `COMMIT EACH duration [MAX SIZE size]`, without defaults. It must not be modified.
var CommitPhrase = commitPhrase(nil, nil)

var defaultCommit = commitPhrase(
	&Literal{Kind: LiteralDuration, Int: uint64(10 * time.Second), Text: "10s"},
	&Literal{Kind: LiteralSize, Int: 64 << 20, Text: "64MiB"},
)

func commitPhrase(each, size *Literal) Phrase {
	return Phrase{
		Words: "COMMIT EACH", Operand: Interval, Key: descriptor.CommitEach, Optional: true, Default: each,
		Then: []Phrase{{Words: "MAX SIZE", Operand: ByteSize, Key: descriptor.CommitMaxSize, Optional: true, Default: size}},
	}
}

var prometheusForm = ShortForm{
	Type: ClientPrometheus,
	Source: ShortSide{
		Phrases: []Phrase{
			{Words: "QUERY", Operand: Quoted, Key: "query"},
			{Words: "EVERY", Operand: Interval, Key: descriptor.Every, Missing: "say how often to query, as in EVERY 30s"},
		},
		Modes:     []descriptor.Mode{descriptor.NoAckParallel},
		FixedMode: true,
		Quiesce:   []descriptor.Quiesce{descriptor.Suspend, descriptor.BufferOverflow},
		Hints:     map[string]string{"MODE ACK RETRY": "FROM PROMETHEUS has no MODE: the next query replaces a failed one"},
	},
	Descriptor: new(bundled.Prometheus()),
}

var partitionPhrase = Phrase{Words: "PARTITION BY", Operand: Fields, Key: descriptor.PartitionBy, Optional: true}

// PartitionFields returns the fields of PARTITION BY. It is empty without a valid clause.
func (c Connection) PartitionFields() (names []string) {
	clause := c.Options.Find(descriptor.PartitionBy)
	if clause == nil || json.Unmarshal([]byte(clause.Text), &names) != nil {
		return nil
	}
	return names
}

var prefixPhrase = Phrase{Words: "PREFIX", Operand: Quoted, Key: "prefix", Optional: true}

var s3Form = ShortForm{
	Type: ClientS3,
	Source: ShortSide{
		Phrases: []Phrase{external("BUCKET", "bucket"), prefixPhrase, flag("FOLLOW", descriptor.Follow)},
		Modes:   []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential},
	},
	Sink: ShortSide{
		Phrases: []Phrase{external("BUCKET", "bucket"), prefixPhrase, partitionPhrase, defaultCommit},
		Modes:   []descriptor.Mode{descriptor.Ack},
	},
	Descriptor: new(bundled.S3()),
	Parquet:    func() *descriptor.Descriptor { return bundled.Parquet("s3") },
}

var (
	storagePhrase = Phrase{Words: "ON S3", Operand: StorageName}
	catalogPhrase = Phrase{
		Words: "CATALOG", Operand: ClientName, Missing: "name a client of TYPE ICEBERG_REST: CATALOG name",
	}
)

// icebergForm has two clients. The catalog's is the Client of the connection, because its type
// selects the connector.
var icebergForm = ShortForm{
	Type: ClientIceberg,
	Sink: ShortSide{
		Keyword:    "ICEBERG",
		LateClient: true,
		Phrases: []Phrase{
			storagePhrase,
			external("TABLE", "table"),
			createPhrase,
			valuesPhrase,
			{Words: "LOCATION", Operand: Quoted, Key: "location", Optional: true},
			catalogPhrase,
			defaultCommit,
		},
		Modes:   []descriptor.Mode{descriptor.Ack},
		Payload: NoPayload,
		Mirror: &ShortSide{Keyword: "ICEBERG", LateClient: true, Phrases: []Phrase{
			storagePhrase, external("NAMESPACE", NamespaceOption), catalogPhrase,
			commitPhrase(&Literal{Kind: LiteralDuration, Int: uint64(time.Minute), Text: "1m"}, nil),
		}},
		Hints: map[string]string{
			"ENCODE":         "a table takes columns, not an encoding: write VALUES {'column' = input.field}",
			"GCS AZURE_BLOB": "GCS and AZURE_BLOB are not supported in this version; tables are stored ON S3",
		},
	},
	Descriptor: new(bundled.Iceberg()),
}
