// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/connectors/kafka/schemaregistry"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// sampledOffsets is how far before the end of each partition a sample starts.
	sampledOffsets = 1000
	// sampleTimeout ends a sample early. That is needed if compaction has removed the last offsets.
	sampleTimeout = 5 * time.Second
)

// sampleTopic returns the newest JSON values of a topic. It joins no group.
func sampleTopic(ctx context.Context, r sdk.DescribeRequest) (none descriptor.Catalog, err error) {
	s := &source{request: sdk.SourceRequest{Client: r.Client, Environment: r.Environment}}
	s.admin, err = newClient(r.Client, r.Environment.Lease, kgo.RequestRetries(2))
	if err != nil {
		return none, err
	}
	defer s.admin.close()
	s.topic, err = s.admin.probe(ctx, r.Options["topic"])
	if err != nil {
		return none, err
	}
	starts, err := s.listStarts(ctx, time.Time{}, false)
	if err != nil {
		return none, err
	}
	ends, err := s.listStarts(ctx, time.Time{}, true)
	if err != nil {
		return none, err
	}

	// Only the partitions that have records are read.
	offsets := make(map[int32]kgo.Offset)
	for id, end := range ends {
		if end > starts[id] {
			offsets[id] = kgo.NewOffset().At(max(starts[id], end-sampledOffsets))
		} else {
			delete(ends, id)
		}
	}
	if len(offsets) == 0 {
		return none, errors.New("the topic has no records")
	}
	err = s.newConsumer(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.topic.name: offsets}))
	if err != nil {
		return none, err
	}
	defer s.consumer.close()
	values, err := s.fetchSample(ctx, ends)
	return descriptor.Catalog{Samples: []descriptor.Sample{{Name: s.topic.name, Payloads: values}}}, err
}

// fetchSample returns values until they fill a sample, or each partition has reached its offset in
// ends. It removes those partitions from ends.
func (s *source) fetchSample(ctx context.Context, ends map[int32]int64) (values [][]byte, _ error) {
	ctx, cancel := osclock.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	for size := 0; len(ends) > 0 && size < descriptor.SampleBytes; {
		fetches := s.consumer.PollFetches(ctx)
		if ctx.Err() != nil && len(values) > 0 {
			break
		}
		if err := fetches.Err(); err != nil {
			return nil, s.consumer.topicError(s.topic.name, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
			value, isJSON := schemaregistry.TrimJSONPrefix(bytes.TrimPrefix(r.Value, []byte(byteOrderMark)))
			if isJSON && len(value) > 0 && !r.Attrs.IsControl() && size < descriptor.SampleBytes {
				values = append(values, value)
				size += len(value)
			}
		})
	}
	return values, nil
}
