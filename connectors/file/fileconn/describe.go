// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// describeFiles returns the schema or samples of the matching files that were modified last.
func describeFiles(_ context.Context, r sdk.DescribeRequest) (none descriptor.Catalog, _ error) {
	pattern, err := cleanPath(r.Options[descriptor.Path])
	if err != nil {
		return none, err
	}
	glob, err := fileroot.ParseGlob(pattern)
	if err != nil {
		return none, err
	}
	root, err := openRoot(r.Client, r.Environment)
	if err != nil {
		return none, err
	}
	defer root.Close()
	found, err := matches(root, pattern, glob, func(string, error) {})
	if err != nil {
		return none, err
	}
	var files []beside
	for _, f := range found.all {
		if f.info.Size() > 0 {
			files = append(files, f)
		}
	}
	if len(files) == 0 {
		return none, fmt.Errorf("%s: no such file, or it is empty", root.Path(pattern))
	}
	slices.SortStableFunc(files, func(a, b beside) int { return a.info.ModTime().Compare(b.info.ModTime()) })
	var names []string
	for _, f := range files {
		names = append(names, f.name)
	}
	return textstream.Describe(r.Format, names, func(i int) (io.ReadCloser, error) {
		return root.OpenFile(names[i], os.O_RDONLY, 0)
	})
}
