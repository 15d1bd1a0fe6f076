// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/codec/charset"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// Options say what the program reads and writes, and how the input is sampled.
type Options struct {
	// Input and Output are the paths in the program. If empty, it uses standard input and output.
	Input, Output string
	// Root is the absolute directory that they are relative to, or empty for the file root.
	Root string
	// Format is that of the input, or empty to detect it.
	Format Format
	CSVOptions
	// SampleBytes is the amount of text to examine, or 0 for all of it.
	SampleBytes int
	// Each is the path of the array whose elements are the rows. If nil, Generate looks for one,
	// unless NoEach is set.
	Each   *jsonpath.Path
	NoEach bool
	// ParquetColumns, unless nil, returns the columns of the input if that is a Parquet file.
	ParquetColumns func() ([]Column, error)
}

// CSVOptions replace guesses about CSV files. The zero value replaces none.
type CSVOptions struct {
	// Encoding is a name that charset.Lookup knows. If empty, it is UTF-8 or else Windows-1252.
	Encoding string
	// Header, unless nil, says whether the first row of the table names its columns.
	Header *bool
	// Delimiter is one ASCII character, or empty to detect it.
	Delimiter string
}

// Validate returns an error if the encoding is unknown.
func (o CSVOptions) Validate() error {
	if _, known := charset.Lookup(o.Encoding); !known && o.Encoding != "" {
		return fmt.Errorf("unknown --encoding %q; use a name such as utf-8, %s", o.Encoding, charset.Examples)
	}
	return nil
}

// Key returns a text that differs between options that read a file differently.
func (o CSVOptions) Key() (key string) {
	if named := o.dialect().Charset(); named != nil {
		key = named.Name
	}
	if o.Header != nil {
		key += fmt.Sprintf(" header=%t", *o.Header)
	}
	if o.Delimiter != "" {
		key += " delimiter=" + o.Delimiter
	}
	return key
}

func (o CSVOptions) dialect() *framing.CSV {
	named, _ := charset.Lookup(o.Encoding)
	dialect := new(framing.CSV)
	dialect.SetCharset(named)
	return dialect
}

// Generate reads JSON, CSV, Avro, Parquet or lines of text from r, and returns a program
// that copies them to NDJSON. The notes tell the user what the program skips or changes, and may
// accompany an error.
func Generate(r io.Reader, o Options) (text string, notes []string, err error) {
	s := &sample{note: func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }}
	name, extension := SplitName(o.Input)
	p := program{Options: o, domain: identifier(name, "data"), decode: "JSON"}

	r, head, detected := sniff(r, o)
	if o.Each != nil || o.NoEach {
		o.Format = cmp.Or(o.Format, JSON)
	}
	format := cmp.Or(o.Format, detected)
	switch format {
	case Avro:
		err = s.planAvro(r, &p)
	case Parquet:
		err = s.planParquet(&p)
	case CSV:
		err = s.planCSV(head, r, &p)
	case Text:
		err = s.planText(r, &p)
	default:
		err = s.planJSON(r, &p, extension)
	}
	if err == nil && (format == JSON || format == CSV) {
		s.addPartitionFields(&p)
	}
	if errors.Is(err, errOtherFormat) {
		notes = nil
	}
	if err != nil {
		return "", notes, err
	}
	return p.String(), notes, nil
}

// sniff returns the start of the text in r, and its format. The format decides how line endings are
// read, so again reads the input from its start. A read error recurs there.
func sniff(r io.Reader, o Options) (again io.Reader, head []byte, format Format) {
	var raw bytes.Buffer
	text := textstream.NewReaderFor(io.TeeReader(r, &raw), o.dialect().Kind())
	head, _ = io.ReadAll(io.LimitReader(text, headBytes))
	_, extension := SplitName(o.Input)
	format = detectFormat(raw.Bytes(), head, extension)
	if format == Text && (o.Header != nil && extension != ".log" || o.Delimiter != "") {
		format = CSV
	}
	return io.MultiReader(&raw, r), head, format
}

var errOtherFormat = errors.New("the input looks like")

func (s *sample) planJSON(r io.Reader, p *program, extension string) error {
	err := s.read(r, &p.Options)
	if advice := s.otherFormat(); s.root.values() == 0 && err == nil && advice != "" {
		return fmt.Errorf("%w %s", errOtherFormat, advice)
	}
	if err := s.finish(s.root.values(), "JSON record", err); err != nil {
		return err
	}
	if p.Each == nil && !p.NoEach && !s.salvaged {
		p.Each = s.guessEach(extension == ".ndjson" || extension == ".jsonl")
	}
	if err := s.plan(p); err != nil {
		return err
	}
	if s.salvaged && (p.Each != nil || p.strict || slices.ContainsFunc(p.fields, needsCodec)) {
		return errors.New(
			"these records need a named codec, which rejects an array that has a malformed element; fix that element")
	}
	return nil
}

// exceedsDefault reports whether a record needs a higher max_line_bytes.
func exceedsDefault(longest int) bool {
	const margin = 1 << 10 // for whitespace around a value
	usual, _ := strconv.Atoi(descriptor.MaxLineBytes.Default)
	return longest+margin > usual
}

// SplitName returns the name of a file without directory and extensions, and the lower-case
// extension of its content: "a" and ".json" for logs/a.json.gz.
func SplitName(path string) (name, extension string) {
	for _, name = filepath.Split(path); ; {
		extension = filepath.Ext(name)
		name, extension = strings.TrimSuffix(name, extension), strings.ToLower(extension)
		if !slices.Contains([]string{".gz", ".gzip", ".zst", ".zstd", ".bz2", ".lz4", ".xz"}, extension) {
			return name, extension
		}
	}
}

// plan chooses the fields and settings of the program.
func (s *sample) plan(p *program) (err error) {
	rows, longest := &s.root, s.root.longest
	var outside []string
	if p.Each != nil {
		if rows, outside, err = s.elementsAt(*p.Each); err != nil {
			return err
		}
		if len(p.Each.Steps) == 0 { // the source splits a long top-level array
			longest = rows.longest
		}
		if n := min(s.root.objects, s.root.arrays); n > 0 {
			s.note("top-level values of another type: %d; the program skips them with a warning", n)
		}
	}
	if len(outside) > 0 {
		s.note("each element of '%s' becomes a row; not copied: %s. Add fields with these paths to keep them, "+
			"or use --no-each to copy whole documents", p.Each, some(outside))
	}
	p.longRecords = exceedsDefault(longest)
	p.fields = fieldsOf(rows)
	for i, f := range p.fields {
		if !p.forSQL && f.shape.days > 0 && f.shape.days == f.shape.values() {
			p.fields[i].format = isoDay
		}
	}
	if len(p.fields[0].path.Steps) == 0 {
		s.note("the records are not objects with a fixed set of keys, so each is copied whole as the field `value`")
	} else if n := rows.values() + rows.nulls - rows.objects; n > 0 {
		s.note("records that are not objects: %d; the program skips them with a warning", n)
	}
	if s.partial {
		// STRICT would also reject the keys outside the rows.
		p.strict = len(outside) == 0
		effect := "a key that first appears later is not copied"
		if p.strict {
			effect = "a later record with other keys or types is skipped with a warning"
		}
		s.note("only the first %d records were examined, so %s; use --all to examine everything", rows.values(), effect)
	}
	s.noteChanges(p.fields)
	return nil
}

// noteChanges reports the fields whose type or output may be a surprise.
func (s *sample) noteChanges(fields []field) {
	var mixed, huge, zoned, repeated, null []string
	for _, f := range fields {
		wire, scalar := f.shape.fieldTypes()
		switch n := f.shape.values(); {
		case scalar == types.Datetime && f.shape.zoned:
			zoned = append(zoned, f.name)
		case wire != jsoncodec.JSON || n == f.shape.arrays || n == f.shape.objects:
		case n == f.shape.numbers:
			huge = append(huge, f.name)
		default:
			mixed = append(mixed, f.name)
		}
		if f.repeated {
			repeated = append(repeated, f.name)
		}
		if f.shape.nulls > 0 && len(f.path.Steps) > 0 {
			null = append(null, f.name)
		}
	}
	list := func(text string, names []string) {
		if len(names) > 0 {
			s.note("%s: %s", text, some(names))
		}
	}
	list("values of mixed types are kept as JSON text", mixed)
	list("numbers too large or precise for 64 bits are kept as JSON text", huge)
	list("times are converted to UTC (use STRING to keep their offsets)", zoned)
	list("a key appears twice in an object, and only its last value is read", repeated)
	list("keys whose value is null are omitted from the output", null)
}

// some lists the first few names.
func some(names []string) string {
	if len(names) > maxReported {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxReported], ", "), len(names)-maxReported)
	}
	return strings.Join(names, ", ")
}
