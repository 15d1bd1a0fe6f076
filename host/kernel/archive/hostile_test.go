// SPDX-License-Identifier: Apache-2.0

package archive_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/archive"
	"github.com/nervix-go/nervix/test/kit/require"
)

// foreign packs headers with the standard library, as an attacker would.
func foreign(t testing.TB, headers ...tar.Header) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, h := range headers {
		if h.Mode == 0 && h.Typeflag != tar.TypeXGlobalHeader {
			h.Mode = 0o644
		}
		require.NoError(t, w.WriteHeader(&h))
		if _, err := w.Write(make([]byte, h.Size)); err != nil {
			t.Fatal(err)
		}
	}
	require.NoError(t, w.Close())
	return b.Bytes()
}

// rewritten packs items, changes bytes of the header that begins at an offset, and mends its checksum.
func rewritten(t testing.TB, at int, change func(h []byte), items ...item) []byte {
	t.Helper()
	b := pack(t, items...)
	h := b[at : at+512]
	change(h)
	copy(h[148:156], "        ")
	sum := 0
	for _, c := range h {
		sum += int(c)
	}
	copy(h[148:156], fmt.Sprintf("%06o\x00 ", sum))
	return b
}

// at puts text at an offset.
func at(offset int, text string) func([]byte) {
	return func(h []byte) { copy(h[offset:], text) }
}

// renamed is a packed file whose name field was changed.
func renamed(t testing.TB, name string) []byte {
	return rewritten(t, 0, func(h []byte) {
		clear(h[:100])
		copy(h, name)
	}, file("a", "x"))
}

// hostile are archives that must be refused, with the words that tell why.
func hostile(t testing.TB) map[string]struct {
	bytes []byte
	want  string
} {
	type c = struct {
		bytes []byte
		want  string
	}
	good := pack(t, file("a", "content"))
	long := strings.Repeat("n", 200)
	return map[string]c{
		"empty":               {nil, "the archive ends before its end mark"},
		"no file":             {pack(t, dir("d")), "the archive holds no file"},
		"text":                {bytes.Repeat([]byte("not a tar\n"), 100), "entry 1, byte 512: invalid tar header"},
		"zip":                 {append([]byte("PK\x03\x04"), make([]byte, 600)...), "invalid tar header"},
		"truncated header":    {good[:300], "ends before its end mark"},
		"truncated content":   {good[:515], `entry 1, byte 515: the archive ends inside the file "a"`},
		"truncated fill":      {good[:600], "ends before its end mark"},
		"no end":              {good[:1024], "ends before its end mark"},
		"half an end":         {good[:1536], "ends before its end mark"},
		"trailing zero":       {append(bytes.Clone(good), 0), "bytes follow the end"},
		"trailing archive":    {append(bytes.Clone(good), good...), "bytes follow the end"},
		"lone empty block":    {append(append(bytes.Clone(good[:1024]), make([]byte, 512)...), good...), "an empty block appears between"},
		"dirty fill":          {func() []byte { b := bytes.Clone(good); b[1000] = 1; return b }(), `the file "a" is not padded with zeros`},
		"checksum":            {func() []byte { b := bytes.Clone(good); b[0] = 'b'; return b }(), "checksum mismatch"},
		"parent":              {renamed(t, "../../etc/cron.d/x"), `the path "../../etc/cron.d/x" has the component ..`},
		"parent inside":       {renamed(t, "a/../b"), "has the component .."},
		"this":                {renamed(t, "./a"), "has the component ."},
		"absolute":            {renamed(t, "/etc/passwd"), `the path "/etc/passwd" is absolute`},
		"empty path":          {renamed(t, ""), "the path is empty"},
		"empty component":     {renamed(t, "a//b"), "has an empty component"},
		"slash at a file":     {renamed(t, "a/"), "has an empty component"},
		"control character":   {renamed(t, "a\nb"), "has a control character"},
		"not UTF-8":           {renamed(t, "a\xff"), "is not UTF-8 text"},
		"without directory":   {renamed(t, "d/a"), `the path "d/a" has no directory "d" before it`},
		"NUL in the name":     {renamed(t, "a\x00b"), `the header of "a" has an invalid name`},
		"file is directory":   {foreign(t, tar.Header{Name: "a", Typeflag: tar.TypeReg, Size: 1}, tar.Header{Name: "a/b", Typeflag: tar.TypeReg}), `has no directory "a"`},
		"twice":               {foreign(t, tar.Header{Name: "a", Typeflag: tar.TypeReg}, tar.Header{Name: "a", Typeflag: tar.TypeReg}), `the path "a" appears twice`},
		"directory twice":     {foreign(t, tar.Header{Name: "a/", Typeflag: tar.TypeDir, Mode: 0o755}, tar.Header{Name: "a/", Typeflag: tar.TypeDir, Mode: 0o755}), "appears twice"},
		"directory then file": {foreign(t, tar.Header{Name: "a/", Typeflag: tar.TypeDir, Mode: 0o755}, tar.Header{Name: "a", Typeflag: tar.TypeReg}), "appears twice"},
		"order":               {foreign(t, tar.Header{Name: "b", Typeflag: tar.TypeReg}, tar.Header{Name: "a", Typeflag: tar.TypeReg}), "not in order"},
		"symbolic link":       {foreign(t, tar.Header{Name: "a", Typeflag: tar.TypeSymlink, Linkname: "/etc/passwd"}), `entry 1, byte 512: the entry "a" is a symbolic link`},
		"hard link":           {foreign(t, tar.Header{Name: "a", Typeflag: tar.TypeReg, Size: 1}, tar.Header{Name: "b", Typeflag: tar.TypeLink, Linkname: "a"}), `entry 2, byte 1536: the entry "b" is a hard link`},
		"character device":    {foreign(t, tar.Header{Name: "a", Typeflag: tar.TypeChar, Devmajor: 1}), "is a character device"},
		"block device":        {foreign(t, tar.Header{Name: "a", Typeflag: tar.TypeBlock, Devmajor: 8}), "is a block device"},
		"named pipe":          {foreign(t, tar.Header{Name: "a", Typeflag: tar.TypeFifo}), "is a named pipe"},
		"global header":       {foreign(t, tar.Header{Name: "", Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{"path": "x"}}), "is a global header"},
		"sparse file":         {rewritten(t, 0, at(156, "S"), file("a", "x")), "is a sparse file"},
		"GNU long name":       {rewritten(t, 0, at(156, "L"), file("a", "x")), "is a GNU long name"},
		"old file type":       {rewritten(t, 0, at(156, "\x00"), file("a", "x")), "unknown type"},
		"GNU tar":             {rewritten(t, 0, at(257, "ustar  \x00"), file("a", "x")), "not a POSIX tar"},
		"set-uid":             {rewritten(t, 0, at(100, "0004755"), file("a", "x")), "has an invalid mode"},
		"owner":               {rewritten(t, 0, at(108, "0001750"), file("a", "x")), "has an invalid owner"},
		"group":               {rewritten(t, 0, at(116, "0001750"), file("a", "x")), "has an invalid group"},
		"time":                {rewritten(t, 0, at(136, "14000000000"), file("a", "x")), "has an invalid time"},
		"link name of a file": {rewritten(t, 0, at(157, "x"), file("a", "x")), "has an invalid link name"},
		"owner name":          {rewritten(t, 0, at(265, "root"), file("a", "x")), "has an invalid owner or group name"},
		"prefix":              {rewritten(t, 0, at(345, "../.."), file("a", "x")), "has an invalid prefix or padding"},
		"directory with size": {rewritten(t, 0, at(124, "00000000777"), dir("a"), file("b", "x")), `the directory "a" has a nonzero size`},
		"huge size":           {rewritten(t, 0, at(124, "77777777777"), file("a", "x")), "the files together have more than 1048576 bytes"},
		"size in binary":      {rewritten(t, 0, at(124, "\x80\x00\x00\x00\xff\xff\xff\xff\xff\xff\xff\xff"), file("a", "x")), "not eleven octal digits"},
		"negative size":       {rewritten(t, 0, at(124, "-0000000001"), file("a", "x")), "not eleven octal digits"},
		"blank size":          {rewritten(t, 0, at(124, "          1"), file("a", "x")), "not eleven octal digits"},
		"size beyond the end": {rewritten(t, 0, at(124, "00003000000"), file("a", "x")), `the archive ends inside the file "a"`},
		"bomb of files":       {pack(t, file("a", ""), file("b", ""), file("c", ""), file("d", "")), "entry 4, byte 2048: there are more than 3 files"},
		"bomb of directories": {pack(t, dir("a"), dir("b"), dir("c"), dir("d"), file("e", "")), "there are more than 3 directories"},
		"deep":                {deep(t), "has 65 components, at most 64 are allowed"},
		"long component":      {extendedPath(t, strings.Repeat("n", 300)), "has a component of 300 bytes"},
		"long path":           {extendedPath(t, strings.Repeat("n/", 512)+"f"), "the path has 1025 bytes, at most 1024 are allowed"},
		"very long path":      {extendedPath(t, strings.Repeat("n/", 600)+"f"), "an extended header of 1212 bytes is longer than any path"},
		"NUL in a long path":  {extendedPath(t, strings.Repeat("n", 150)+"\x00x"), "has a control character"},
		"two long paths":      {twoExtended(t), "two extended headers follow each other"},
		"short path extended": {extendedPath(t, "a"), "is in the wrong kind of header"},
		"other record": {rewrittenRecord(t, long, func(c []byte) []byte {
			return bytes.Replace(c, []byte(" path="), []byte(" size="), 1)
		}), "must contain exactly one path"},
		"record of other length": {rewrittenRecord(t, long, func(c []byte) []byte { c[0]++; return c }), "must contain exactly one path"},
		"dirty record fill":      {func() []byte { b := pack(t, file(long, "x")); b[1000] = 1; return b }(), "an extended header is not padded with zeros"},
		"mode of long path":      {rewritten(t, 0, at(100, "0000600"), file(long, "x")), "an extended header has an invalid mode"},
		"huge record":            {rewritten(t, 0, at(124, "00077777777"), file(long, "x")), "is longer than any path"},
		"truncated record":       {pack(t, file(long, "x"))[:700], "ends before its end mark"},
		"truncated after record": {pack(t, file(long, "x"))[:1024], "ends before its end mark"},
	}
}

// extendedPath is a file whose path stands in a header of its own, whatever it is.
func extendedPath(t testing.TB, path string) []byte {
	return rewrittenRecord(t, strings.Repeat("n", 200), func([]byte) []byte {
		rest := " path=" + path + "\n"
		n := len(rest) + 1
		for n != len(rest)+len(fmt.Sprint(n)) {
			n = len(rest) + len(fmt.Sprint(n))
		}
		return []byte(fmt.Sprint(n) + rest)
	})
}

// rewrittenRecord packs one file with a long path and changes the record that holds it.
func rewrittenRecord(t testing.TB, path string, change func([]byte) []byte) []byte {
	b := pack(t, file(path, "x"))
	length := 0
	_, _ = fmt.Sscanf(string(b[124:135]), "%o", &length)
	content := change(bytes.Clone(b[512 : 512+length]))
	fill := make([]byte, -len(content)&511)
	head := rewritten(t, 0, at(124, fmt.Sprintf("%011o", len(content))), file(path, "x"))[:512]
	return bytes.Join([][]byte{head, content, fill, b[1024:]}, nil)
}

func twoExtended(t testing.TB) []byte {
	b := pack(t, file(strings.Repeat("n", 200), "x"))
	return append(bytes.Clone(b[:1024]), b...)
}

// deep is a file below 64 directories.
func deep(t testing.TB) []byte {
	var items []item
	path := ""
	for range 64 {
		path += "d"
		items = append(items, dir(path))
		path += "/"
	}
	var b bytes.Buffer
	w := archive.NewWriter(&b)
	for _, i := range items[:3] {
		require.NoError(t, w.Begin(i.Entry))
	}
	return append(b.Bytes(), extendedPath(t, path+"f")...)
}

var small = archive.Limits{Archive: 1 << 30, Bytes: 1 << 20, Files: 3}

// TestHostileArchives: each is refused with the exact reason.
func TestHostileArchives(t *testing.T) {
	// req: A09 half: this is the archive; what lies in it is judged when a module is bound
	for name, one := range hostile(t) {
		t.Run(name, func(t *testing.T) {
			_, err := unpack(bytes.NewReader(one.bytes), small)
			var why *archive.Reason
			if !errors.As(err, &why) || !strings.Contains(err.Error(), one.want) {
				t.Fatalf("got  %v\nwant .. %s ..", err, one.want)
			}
		})
	}
}

// TestBrokenSource: a failure of the reader below is no judgement of the archive.
func TestBrokenSource(t *testing.T) {
	broken := errors.New("the connection is gone")
	whole := pack(t, file("a", strings.Repeat("x", 600)), file(strings.Repeat("n", 200), "y"))
	for cut := range len(whole) {
		_, err := unpack(io.MultiReader(bytes.NewReader(whole[:cut]), failingReader{broken}), archive.DefaultLimits)
		if !errors.Is(err, broken) {
			t.Fatalf("cut at %d: %v", cut, err)
		}
	}
}

type failingReader struct{ err error }

func (f failingReader) Read([]byte) (int, error) { return 0, f.err }

// FuzzReader: whatever comes, the reader ends, and what it accepts is exactly what the writer writes.
func FuzzReader(f *testing.F) {
	// req: A09 half: this is the archive; what lies in it is judged when a module is bound
	for _, one := range hostile(f) {
		f.Add(one.bytes)
	}
	f.Add(pack(f, garden...))
	f.Fuzz(func(t *testing.T, b []byte) {
		items, err := unpack(bytes.NewReader(b), archive.DefaultLimits)
		if err != nil {
			return
		}
		if again := pack(t, items...); !bytes.Equal(again, b) {
			t.Fatalf("accepted bytes that the writer does not write: %d entries", len(items))
		}
	})
}
