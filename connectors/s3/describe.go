// SPDX-License-Identifier: Apache-2.0

package s3conn

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// describeObjects returns the schema or samples of the objects under the prefix that were modified last.
func describeObjects(ctx context.Context, r sdk.DescribeRequest) (none descriptor.Catalog, _ error) {
	b, err := bucket.Open(r.Client, r.Options["bucket"], r.Environment.Lease)
	if err != nil {
		return none, err
	}
	defer b.Close()
	prefix := r.Options["prefix"]
	var newest []bucket.Object // from the oldest to the newest
	err = b.List(ctx, prefix, 0, func(o bucket.Object) bool {
		if o.Size > 0 && !o.Archived && !bucket.IsAuxiliary(o.Key, prefix) {
			newest = append(newest, o)
			slices.SortStableFunc(newest, func(x, y bucket.Object) int { return cmp.Compare(x.Modified, y.Modified) })
			newest = newest[max(len(newest)-descriptor.SampleFiles, 0):]
		}
		return true
	})
	if err != nil || len(newest) == 0 {
		return none, cmp.Or(err, fmt.Errorf("there is no object under the prefix %q", prefix))
	}
	var keys []string
	for _, o := range newest {
		keys = append(keys, o.Key)
	}
	return textstream.Describe(r.Format, keys, func(i int) (io.ReadCloser, error) {
		return b.Read(ctx, newest[i], 0, newest[i].Size)
	})
}
