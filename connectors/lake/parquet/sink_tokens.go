// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// objectSink is the sink for S3, which also supports MODE EXACTLY ONCE.
type objectSink struct {
	partitioningSink
	commits *bucket.CommitLog // nil in other modes
}

// Open implements sdk.Sink.
func (s *objectSink) Open(ctx context.Context, r sdk.SinkRequest) error {
	s.open = openBucket
	err := s.partitioningSink.Open(ctx, r)
	if err == nil && r.ExactlyOnce {
		s.commits, err = s.store.(*objects).bucket.CommitLog(r, extension)
	}
	return err
}

// Token implements sdk.Committer.
func (s *objectSink) Token(ctx context.Context, _ []byte) ([]byte, error) {
	return s.commits.Token(ctx)
}

// CommitToken implements sdk.Committer. A commit without rows stores a file with the full schema,
// because readers of a glob take their columns from its first file.
func (s *objectSink) CommitToken(ctx context.Context, previous, next []byte) error {
	empty := s.writer == nil
	if empty {
		if err := s.startFile(s.emptyColumns()); err != nil {
			return err
		}
	}
	if err := s.writer.Close(); err != nil {
		return encodingFailure(err)
	}
	s.writer = nil
	if err := s.commits.Commit(ctx, previous, next, s.buffer.Bytes(), empty); err != nil {
		return err
	}
	s.buffer.Reset()
	return nil
}

// emptyColumns returns a column without rows for each field, in its stored type.
func (s *objectSink) emptyColumns() []arrow.Array {
	columns := make([]arrow.Array, len(s.values))
	for i := range columns {
		var dataType arrow.DataType = arrow.BinaryTypes.String // `connector verify` has no codec
		if s.layout.Schema != nil {
			dataType = s.layout.Schema.Field(i).Type
		}
		columns[i] = s.stored(i, array.NewBuilder(memory.DefaultAllocator, dataType).NewArray())
	}
	return columns
}
