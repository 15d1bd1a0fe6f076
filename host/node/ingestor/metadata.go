// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/node/connector"
)

// metadataColumns asks a source for the fields of `metadata` in their order. Only those that an expression reads have to exist.
func metadataColumns(source model.Source) []connector.MetadataColumn {
	columns := make([]connector.MetadataColumn, len(source.MetadataRead))
	for c, read := range source.MetadataRead {
		field := source.Metadata.Field(c)
		columns[c] = connector.MetadataColumn{Name: string(field.Name), Type: field.Type.String(), Required: read}
	}
	return columns
}
