// SPDX-License-Identifier: Apache-2.0

package codec

import "github.com/nervix-go/nervix/host/codec/framing"

// Format describes the payloads of a codec to connectors.
type Format struct {
	// Name is json, csv, text, cbor, avro or protobuf.
	Name string
	// Framing is how records are delimited in a byte stream.
	Framing framing.Kind
	// Layout is the layout that the encoder writes: the CSV header line without its newline, the Avro
	// schema as JSON, or a Protobuf FileDescriptorSet with dependencies first. Other formats have none.
	Layout []byte
	// Message is the full name of the Protobuf message.
	Message string
}

// LayoutDecoder is a Decoder whose payloads depend on a layout that the source supplies: the header
// of a CSV file, or the writer's Avro schema.
type LayoutDecoder interface {
	Decoder
	// SetLayout selects the layout for the following calls of Decode; nil selects the codec's own.
	// Sources may alternate between layouts, so repeating one must be cheap. The decoder may keep the
	// slice. If the layout does not fit the codec, Decode rejects each payload with the reason.
	SetLayout(layout []byte)
}
