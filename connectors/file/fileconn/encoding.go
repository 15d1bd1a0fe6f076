// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"errors"
	"fmt"
	"io"

	"github.com/nervix-go/nervix/plugins/textstream"
)

// errEncoding reports compressed or transcoded content where plain text was expected. A source
// sees it only in a file that was empty when it was opened, and opens that file again.
var errEncoding = errors.New("plain UTF-8 text is required")

// detect returns the format of f.
func detect(f io.ReaderAt) (textstream.Format, error) {
	head := make([]byte, textstream.HeadBytes)
	n, err := f.ReadAt(head, 0)
	if err != nil && err != io.EOF {
		return textstream.UTF8, err
	}
	return textstream.Detect(head[:n])
}

// checkEncoding returns an error that names the format of f unless it is plain UTF-8.
func checkEncoding(f io.ReaderAt) error {
	format, err := detect(f)
	if in, ok := f.(*input); err != nil || format == textstream.UTF8 || ok && in.packed() {
		return err
	}
	return fmt.Errorf("the file is %s, but %w", format, errEncoding)
}
