// SPDX-License-Identifier: Apache-2.0

package binlog

import (
	"bytes"
	"cmp"
)

// The types of columns. The compressed ones are MariaDB's.
const (
	typeTiny, typeShort, typeInt24, typeLong, typeLongLong = 1, 2, 9, 3, 8

	typeFloat, typeDouble, typeDecimal, typeBit = 4, 5, 246, 16

	typeYear, typeDate, typeTimestamp, typeDatetime, typeTime = 13, 10, 17, 18, 19

	typeOldTimestamp, typeOldTime, typeOldDatetime = 7, 11, 12

	typeChar, typeVarchar, typeBlob, typeCompressedBlob, typeCompressedVarchar = 254, 15, 252, 140, 141

	typeVector, typeJSON, typeEnum, typeSet, typeGeometry = 242, 245, 247, 248, 255
)

const binaryCollation = 63

// Column is a column as it was when a change was logged.
type Column struct {
	// Name is empty unless binlog_row_metadata was FULL.
	Name string
	// Collation is the id of the collation of its text, or 0 if it has none.
	Collation uint64
	// Labels has the values of an enum or set. The caller may convert them to another character set.
	Labels [][]byte

	kind     byte
	unsigned bool
	// size is, by kind, the greatest length, the width of a length or value, or a precision.
	size, scale uint64
}

// TableID returns the number by which rows refer to their TableMapEvent, and the rest of that event.
func (e Event) TableID() (id uint64, definition []byte) {
	r := reader{rest: e.Body}
	id = r.little(6)
	r.take(2)
	return id, r.rest
}

// TableName splits the definition of a table into its names and the argument of ParseColumns.
func TableName(definition []byte) (schema, name string, columns []byte, err error) {
	r := reader{rest: definition}
	schema = string(r.take(r.little(1)))
	r.take(1)
	name = string(r.take(r.little(1)))
	r.take(1)
	return schema, name, r.rest, r.err
}

// ParseColumns decodes the columns of a table. The result does not alias data.
func ParseColumns(data []byte, mariaDB bool) ([]Column, error) {
	r := reader{rest: bytes.Clone(data)}
	kinds := r.take(r.packed())
	sizes := reader{rest: r.take(r.packed())}
	r.take(uint64(len(kinds)+7) / 8) // which are nullable

	// Each optional field has a value for the columns of one class.
	columns := make([]Column, len(kinds))
	var numbers, texts, labelled []*Column
	for i, kind := range kinds {
		c := &columns[i]
		c.readType(kind, &sizes)
		switch c.kind {
		case typeTiny, typeShort, typeInt24, typeLong, typeLongLong, typeFloat, typeDouble, typeDecimal, typeYear:
			numbers = append(numbers, c)
		case typeChar, typeVarchar, typeBlob, typeVector, typeCompressedBlob, typeCompressedVarchar:
			texts = append(texts, c)
		case typeEnum, typeSet:
			labelled = append(labelled, c)
		case typeGeometry:
			if mariaDB {
				texts = append(texts, c)
			}
		}
	}
	const signs, usualCollation, collations, names, setLabels, enumLabels = 1, 2, 3, 4, 5, 6
	const usualLabelCollation, labelCollations = 10, 11
	for len(r.rest) > 0 {
		tag := r.little(1)
		field := reader{rest: r.take(r.packed())}
		switch tag {
		case signs:
			for i, c := range numbers {
				c.unsigned = i/8 < len(field.rest) && field.rest[i/8]<<(i%8)&0x80 != 0
			}
		case usualCollation, collations:
			field.readCollations(texts, tag == usualCollation)
		case usualLabelCollation, labelCollations:
			field.readCollations(labelled, tag == usualLabelCollation)
		case names:
			for i := range columns {
				columns[i].Name = string(field.take(field.packed()))
			}
		case setLabels:
			field.readLabels(labelled, typeSet)
		case enumLabels:
			field.readLabels(labelled, typeEnum)
		}
		if field.err != nil {
			return nil, field.err
		}
	}
	return columns, cmp.Or(r.err, sizes.err)
}

func (c *Column) readType(kind byte, r *reader) {
	c.kind = kind
	switch kind {
	case typeFloat, typeDouble, typeBlob, typeCompressedBlob, typeVector, typeJSON, typeGeometry:
		c.size = r.little(1)
	case typeTimestamp, typeDatetime, typeTime:
		c.scale = min(r.little(1), 6)
	case typeVarchar, typeCompressedVarchar:
		c.size = r.little(2)
	case typeDecimal:
		c.size = r.little(1)
		c.scale = r.little(1)
	case typeBit:
		oddBits := r.little(1)
		c.size = r.little(1) + min(oddBits, 1)
	case typeChar: // also an enum or set; two bits of the real type hold the high bits of the length
		realType := r.little(1)
		c.kind = byte(realType | 0x30)
		c.size = r.little(1) | (^realType&0x30)<<4
	}
}

// readCollations reads one for each column or, if sparse is set, the usual one and the exceptions.
func (r *reader) readCollations(columns []*Column, sparse bool) {
	var id uint64
	for i, c := range columns {
		if i == 0 || !sparse {
			id = r.packed()
		}
		c.Collation = id
	}
	for len(r.rest) > 0 {
		i := r.packed()
		if i >= uint64(len(columns)) {
			r.fail()
			return
		}
		columns[i].Collation = r.packed()
	}
}

func (r *reader) readLabels(columns []*Column, kind byte) {
	for _, c := range columns {
		if c.kind != kind {
			continue
		}
		for n := r.packed(); n > 0 && r.err == nil; n-- {
			c.Labels = append(c.Labels, r.take(r.packed()))
		}
	}
}
