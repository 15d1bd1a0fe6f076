// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

var (
	slotPhrase        = external("SLOT", descriptor.SlotOption)
	publicationPhrase = external("PUBLICATION", "publication")
	snapshotPhrase    = flag("SNAPSHOT", descriptor.SnapshotOption)
	createPhrase      = flag("CREATE IF MISSING", descriptor.CreateIfMissing)
	insertPhrase      = Phrase{
		Words: "INSERT TO TABLE", Operand: External, Key: "table", Missing: "write INSERT TO TABLE 'name'",
	}
	// tablePhrase is optional, because the ingestor that the tables share has none.
	tablePhrase = Phrase{Words: "TABLE", Operand: External, Key: descriptor.TableOption, Optional: true}
)

var tableSink = ShortSide{
	Phrases: []Phrase{insertPhrase, createPhrase, valuesPhrase},
	Modes:   []descriptor.Mode{descriptor.Ack},
	Payload: NoPayload,
	Mirror:  &ShortSide{},
	Hints: map[string]string{
		"ENCODE":                "a table takes columns, not an encoding: write VALUES {'column' = input.field}",
		"CONFLICT UPSERT MERGE": "to upsert, read a table or view that has a PRIMARY KEY",
	},
}

var mysqlForm = ShortForm{
	Type: ClientMySQL,
	Source: ShortSide{
		Phrases: []Phrase{snapshotPhrase, tablePhrase},
		Modes:   bundled.MySQL().Source.Modes,
		Mirror:  &ShortSide{},
	},
	Sink:       tableSink,
	Descriptor: new(bundled.MySQL()),
	Pooled:     true,
}

var clickHouseForm = ShortForm{Type: ClientClickHouse, Sink: tableSink, Descriptor: new(bundled.ClickHouse())}
