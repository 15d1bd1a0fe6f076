// SPDX-License-Identifier: Apache-2.0

package textstream

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
	"github.com/ulikunitz/xz"

	"github.com/nervix-go/nervix/test/kit/require"
)

// avroRecords returns the records that a reader yields before it ends, with nil for io.EOF.
func avroRecords(file []byte) (records []string, err error) {
	data, err := io.ReadAll(io.LimitReader(newAvroReader(bufio.NewReader(bytes.NewReader(file))), 1<<20))
	for len(data) > 0 {
		size, n := binary.Uvarint(data)
		end := min(len(data), n+int(size))
		records, data = append(records, string(data[n:end])), data[end:]
	}
	return records, err
}

// avroFile returns a container of 100 strings in blocks of 30, written by twmb/avro.
func avroFile(t testing.TB, options ...ocf.WriterOpt) (file []byte, records []string) {
	var out bytes.Buffer
	w, err := ocf.NewWriter(&out, avro.MustParse(`"string"`), append(options, ocf.WithBlockCount(30))...)
	records = []string{`"string"`}
	for i := 0; i < 100 && err == nil; i++ {
		text := fmt.Sprint("record ", i)
		records, err = append(records, string(rune(2*len(text)))+text), w.Encode(text)
	}
	if err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	return out.Bytes(), records
}

func avroCodecs(t testing.TB) map[string][]ocf.WriterOpt {
	zstandard, err := ocf.ZstdCodec(nil, nil)
	require.NoError(t, err)
	return map[string][]ocf.WriterOpt{
		"null": nil, "deflate": {ocf.WithCodec(ocf.DeflateCodec(5))}, "snappy": {ocf.WithCodec(ocf.SnappyCodec())},
		"zstandard": {ocf.WithCodec(zstandard)},
	}
}

func TestAvroPrefixesYieldWholeBlocks(t *testing.T) {
	for name, options := range avroCodecs(t) {
		file, want := avroFile(t, options...)
		sync := file[len(file)-avroSyncSize:]
		for end := len(file); end > 0; end -= 1 + end%7 {
			got, err := avroRecords(file[:end])
			whole := min(len(want), max(0, 30*bytes.Count(file[:end], sync)-29))
			if !slices.Equal(got, want[:whole]) || (err == nil) != bytes.HasSuffix(file[:end], sync) || err != nil && err != io.ErrUnexpectedEOF {
				t.Fatalf("%s, %d of %d bytes: %d records, want %d: %v", name, end, len(file), len(got), whole, err)
			}
		}
	}
}

func TestAvroOutputIsReadByAnotherLibrary(t *testing.T) {
	header := AvroHeader([]byte(`"long"`))
	sync := slices.Clone(header[len(header)-avroSyncSize:])
	r, err := ocf.NewReader(bytes.NewReader(AppendAvroBlock(AppendAvroBlock(header, sync, 2, []byte{2, 4}), sync, 1, []byte{6})))
	var got []int64
	for v := int64(0); err == nil; {
		if err = r.Decode(&v); err == nil {
			got = append(got, v)
		}
	}
	if err != io.EOF || !slices.Equal(got, []int64{1, 2, 3}) {
		t.Errorf("got %v: %v", got, err)
	}
}

func TestAvroXZ(t *testing.T) {
	var block bytes.Buffer
	w, err := xz.NewWriter(&block)
	require.NoError(t, err)
	_, _ = w.Write([]byte{2, 4})
	_ = w.Close()
	header := bytes.Replace(AvroHeader([]byte(`"long"`)), []byte("\x08null"), []byte("\x04xz"), 1)
	got, err := avroRecords(AppendAvroBlock(header, header[len(header)-avroSyncSize:], 2, block.Bytes()))
	if err != nil || !slices.Equal(got, []string{`"long"`, "\x02", "\x04"}) {
		t.Errorf("got %q, %v", got, err)
	}
	_, err = avroRecords(bytes.Replace(header, []byte("xz"), []byte("zz"), 1))
	if !errors.Is(err, ErrUnsupported) {
		t.Errorf("an unknown compression counts as corruption: %v", err)
	}
}

func TestAvroCorruption(t *testing.T) {
	header := slices.Clip(AvroHeader([]byte(`"long"`)))
	sync := header[len(header)-avroSyncSize:]
	snappy, _ := avroFile(t, ocf.WithCodec(ocf.SnappyCodec()))
	snappy[len(snappy)-avroSyncSize-1]++
	for want, file := range map[string][]byte{
		"not an Avro container file":    []byte(`{"a":1}`),
		`compression "lzma" is not`:     bytes.Replace(header, []byte("null"), []byte("lzma"), 1),
		"schema in the Avro header":     AvroHeader([]byte("{")),
		"does not end with the sync":    AppendAvroBlock(header, make([]byte, avroSyncSize), 1, []byte{2}),
		"corrupt at its record 2":       AppendAvroBlock(header, sync, 1e6, []byte{2}),
		"1 bytes follow its last":       AppendAvroBlock(header, sync, 1, []byte{2, 2}),
		"two files concatenated":        slices.Concat(header, header),
		"block 1 is corrupt or too":     binary.AppendVarint(append(header, 2), 1<<40),
		"header is corrupt or too":      binary.AppendVarint([]byte(avroMagic+"\x02"), 1<<40),
		"snappy: its checksum does not": snappy,
	} {
		if _, err := avroRecords(file); !strings.Contains(fmt.Sprint(err), want) || errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if got, err := avroRecords(AppendAvroBlock(AppendAvroBlock(header, sync, 0, nil), sync, 1, []byte{2})); err != nil || len(got) != 2 {
		t.Errorf("after an empty block: %q, %v", got, err)
	}
}

func FuzzAvroReader(f *testing.F) {
	for _, options := range avroCodecs(f) {
		file, _ := avroFile(f, options...)
		f.Add(file)
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		all, _ := avroRecords(file)
		if half, _ := avroRecords(file[:len(file)/2]); len(half) > len(all) || !slices.Equal(half, all[:len(half)]) {
			t.Fatal("a prefix of the file does not yield a prefix of its records")
		}
	})
}
