// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"context"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/nervix-go/nervix/connectors/file/fileconn/unpack"
	"github.com/nervix-go/nervix/host/codec/framing"
)

// input is an open file of a source. Offsets count in its content: for a compressed file, in what it unpacks to. So a position stays true when
// rotation compresses its file.
type input struct {
	raw      *os.File
	unpacked *unpack.Reader // nil for plain UTF-8
	// compressed distinguishes an archive from text that is only transcoded.
	compressed bool
	framing    framing.Kind
}

func (f *input) packed() bool { return f.unpacked != nil }

// ReadAt reads the content.
func (f *input) ReadAt(p []byte, offset int64) (int, error) {
	if f.packed() {
		return f.unpacked.ReadAt(p, offset)
	}
	return f.raw.ReadAt(p, offset)
}

// Stat describes the file as it lies on disk.
func (f *input) Stat() (fs.FileInfo, error) { return f.raw.Stat() }

// Close closes the file, if there is one.
func (f *input) Close() error {
	if f == nil {
		return nil
	}
	return f.raw.Close()
}

// size is the length of the content. For a compressed file whose end was not met it is beyond every offset.
func (f *input) size(info fs.FileInfo) int64 {
	if f.packed() {
		return f.unpacked.Size()
	}
	return info.Size()
}

// damage says why the content has ended early; else nil.
func (f *input) damage() error {
	if f.packed() {
		return f.unpacked.Damage()
	}
	return nil
}

// endsAt says whether a content has no byte at an offset.
func endsAt(f io.ReaderAt, offset int64) bool {
	n, err := f.ReadAt(make([]byte, 1), offset)
	return n == 0 && err == io.EOF
}

func packedName(name string) bool {
	_, packed := unpack.PlainName(name)
	return packed
}

// withoutTwins drops the compressed files whose plain form is among the files too: it is removed only when they are whole.
func withoutTwins(files []beside) []beside {
	names := make(map[string]bool, len(files))
	for _, one := range files {
		names[one.name] = true
	}
	return slices.DeleteFunc(files, func(one beside) bool {
		plain, packed := unpack.PlainName(one.name)
		return packed && names[plain] && !one.current
	})
}

// resuming lets the search for stored positions end with the call that it serves: in a compressed file it can take minutes. Later reads are not
// bound to their calls, which each acknowledgement ends.
type resuming struct{ call context.Context }

// during runs a search. After an error its results are void, and nothing more is unpacked.
func (r *resuming) during(call context.Context, search func()) error {
	if r.call == nil {
		r.call = call
		search()
	}
	err := r.call.Err()
	if err == nil {
		r.call = nil
	}
	return err
}

func (r *resuming) givenUp() error {
	if r == nil || r.call == nil {
		return nil
	}
	return r.call.Err()
}
