// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"

	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// lasting are the errors that a retry will not mend.
var lasting = []error{
	fileroot.ErrEscapes, fileroot.ErrPrivate, errNotRegular, errEncoding, textstream.ErrUnsupported, errTooMany,
	fs.ErrNotExist, fs.ErrPermission, syscall.ELOOP, syscall.ENOTDIR, syscall.EISDIR,
}

// failure puts the absolute path before an error, and marks it as definitive if it lasts.
func failure(path string, err error) error {
	err = fmt.Errorf("%s: %w", path, withoutPath(err))
	if slices.ContainsFunc(lasting, func(kind error) bool { return errors.Is(err, kind) }) {
		return sdk.Definitive(err)
	}
	return err
}

func withoutPath(err error) error {
	var p *fs.PathError
	if errors.As(err, &p) {
		return p.Err
	}
	return err
}
