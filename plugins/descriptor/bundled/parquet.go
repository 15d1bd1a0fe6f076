// SPDX-License-Identifier: Apache-2.0

package bundled

import (
	"strings"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// LakeProgram is the name of the executable that serves the kinds of Lake. Like Program, it is
// installed beside nervixd and takes the kind as its argument.
const LakeProgram = "nervix-connectors-lake"

// Lake returns the descriptors of the kinds that LakeProgram serves.
func Lake() []descriptor.Descriptor {
	return []descriptor.Descriptor{Iceberg(), *Parquet("file"), *Parquet("s3")}
}

const parquetPrefix = "parquet_"

// Parquet describes the connector that takes the place of a kind in sources and sinks whose codec is
// FROM PARQUET. It returns nil unless the kind is file or s3.
func Parquet(kind string) *descriptor.Descriptor {
	var d descriptor.Descriptor
	switch kind {
	case "file":
		d = descriptor.File()
		path, follow := *descriptor.Find(d.Source.Options, descriptor.Path), *descriptor.Find(d.Source.Options, descriptor.Follow)
		d.Source.Options, d.Sink.Options = []descriptor.Option{path, follow}, commitOptions(path)
		d.Sink.Options = append(d.Sink.Options, descriptor.PartitionOptions()...)
		descriptor.Find(d.Sink.Options, descriptor.CommitEach).Default = "" // each flush is committed
		d.Sink.Tokens = false
	case "s3":
		d = S3()
	default:
		return nil
	}
	d.Kind = parquetPrefix + kind
	// A payload holds many rows, and offset is the number of the first one in its file.
	d.Source.Metadata = []descriptor.Column{d.Source.Metadata[0], {Name: "offset", Type: descriptor.ColumnI64}}
	d.Source.Position, d.Source.Sequence = []string{"row_group", "row"}, "offset"
	d.Sink.Lines, d.Sink.AnyValues = false, true
	return &d
}

// ClientKind returns the kind of the clients that a connector serves. It reverses Parquet.
func ClientKind(kind string) string {
	if base, ok := strings.CutPrefix(kind, parquetPrefix); ok && (base == "file" || base == "s3") {
		return base
	}
	return kind
}
