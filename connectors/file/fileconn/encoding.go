// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"errors"
	"fmt"
	"io"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// errEncoding reports compressed or transcoded content where plain text was expected. A source
// sees it only in a file that was empty when it was opened, and opens that file again.
var errEncoding = errors.New("plain UTF-8 text is required")

// detect returns the format of f.
func detect(f io.ReaderAt, kind framing.Kind) (textstream.Format, error) {
	head := make([]byte, textstream.HeadBytes)
	n, err := f.ReadAt(head, 0)
	if err != nil && err != io.EOF {
		return textstream.UTF8, err
	}
	return textstream.DetectFor(head[:n], kind)
}

// checkEncoding returns an error that names the format of f unless it needs no conversion.
func checkEncoding(f io.ReaderAt, kind framing.Kind) error {
	in, ok := f.(*input)
	converted := ok && in.packed()
	if converted && kind == framing.Avro {
		kind = framing.Delimited
	}
	format, err := detect(f, kind)
	if err != nil || format == textstream.UTF8 || converted {
		return err
	}
	return fmt.Errorf("the file is %s, but %w", format, errEncoding)
}
