// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/connectors/kafka/schemaregistry"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

func (s *source) readsDebezium() bool {
	return s.request.Format.Message == descriptor.DebeziumMessage && s.request.Format.Name != "protobuf"
}

// newSchemaReader returns nil if the records are read without a registry.
func (s *source) newSchemaReader() (*schemaregistry.Reader, error) {
	format := s.request.Format
	if s.readsDebezium() {
		if format.Name == "avro" && s.request.Client["schema.registry.url"] == "" {
			return nil, sdk.Definitive(errors.New("DECODE DEBEZIUM AVRO needs schema.registry.url in the client"))
		}
		format.Name = "avro"
	}
	return schemaregistry.NewReader(s.request.Client, format)
}

// recordKey returns the key of a record, which is valid until the next call. Debezium's Avro keys are
// converted to JSON, so that they name their columns and do not depend on a schema id. cached is false
// if the schema has to be fetched first.
func (s *source) recordKey(r *kgo.Record) (key []byte, cached bool) {
	if s.schemas == nil || !s.readsDebezium() || isPrefixedJSON(r.Key) {
		return r.Key, true
	}
	var err error
	s.key, err = s.schemas.AppendKeyJSON(s.key[:0], schemaHeader(r, schemaregistry.KeyIDHeader), r.Key)
	if err != nil { // keys may have another converter than values
		return r.Key, !errors.Is(err, schemaregistry.ErrNotCached)
	}
	return s.key, true
}

// fetchSchema fetches the first schema that a record is waiting for.
func (s *source) fetchSchema(ctx context.Context, r *kgo.Record) error {
	if _, cached := s.recordKey(r); !cached {
		return s.schemas.Fetch(ctx, schemaHeader(r, schemaregistry.KeyIDHeader), r.Key)
	}
	return s.schemas.Fetch(ctx, schemaHeader(r, schemaregistry.IDHeader), r.Value)
}

// appendEvent adds a Debezium event in Avro or JSON. It reports false, and adds nothing, if its schema is
// not cached.
func (s *source) appendEvent(b *sdk.Batch, r *kgo.Record, at []byte) bool {
	header := schemaHeader(r, schemaregistry.IDHeader)
	payload, layout, err := s.schemas.Unwrap(header, r.Value)
	namesSchema := header != nil || len(r.Value) > 0 && r.Value[0] == 0
	switch {
	case err == nil:
		b.UseLayout(layout)
		appendUnwrapped(b, r.Value, payload, at)
	case !namesSchema || isPrefixedJSON(r.Value):
		b.UseLayout(nil)
		appendPrefixedJSON(b, r.Value, at)
	case errors.Is(err, schemaregistry.ErrNotCached):
		return false
	default:
		b.AppendInvalid(r.Value, at, err.Error())
	}
	return true
}

// isPrefixedJSON reports whether data is a JSON object after any schema id. Those need no registry.
func isPrefixedJSON(data []byte) bool {
	text, _ := schemaregistry.TrimJSONPrefix(data)
	return len(text) > len("{}") && text[0] == '{' && json.Valid(text)
}
