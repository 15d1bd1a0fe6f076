// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/internal/scaffold"
)

// initSampleBytes is the amount of text that init examines without --all.
const initSampleBytes = 256 << 20

const initHelp = `init infers a schema from a JSON, CSV or text file and prints a program that copies NAME.ext to
out/NAME.ndjson. Edit that program to filter or transform the rows. No server is needed.

JSON may be one object per line, pretty-printed objects, an array of objects, or a document that contains such an
array. For CSV, init detects the delimiter, title rows, decimal commas, date formats and Windows-1252. Any other text,
such as a log, gives one row per line. The extension decides the format, or else the content.

Avro and Parquet files state their schema. Nested records become flat fields; maps are left out.
A directory such as year=2031 in the path of FILE becomes a field too.

A text file may be compressed with gzip, zstd, bzip2, LZ4 or xz, and encoded as UTF-8, UTF-16 or UTF-32.
For - or a pipe, the program reads standard input and writes standard output.

Malformed records, and anything that the program would skip or change, are reported on standard error.

Exit codes: 0 a program was printed, 1 the input is unreadable or has no valid record, 2 usage.`

func initCommand(t terminal) *cobra.Command {
	o := scaffold.Options{SampleBytes: initSampleBytes}
	var all bool
	var each string
	c := &cobra.Command{
		Use:     "init FILE",
		Short:   "Generate a program for a JSON, CSV, Avro, Parquet or text file",
		Long:    initHelp,
		Example: "  nervix init data.ndjson > p.nspl && nervixd run p.nspl\n  nervix init export.json --each 'data.items'",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usage("init takes one file")
			}
			if each != "" && o.NoEach {
				return usage("--each and --no-each cannot be combined")
			}
			switch o.Format {
			case "", scaffold.JSON:
			case scaffold.CSV, scaffold.Text, scaffold.Avro, scaffold.Parquet:
				if each != "" || o.NoEach {
					return usage("--each and --no-each apply only to JSON")
				}
			default:
				return usage("--format must be json, csv, text, avro or parquet")
			}
			if each != "" {
				path, err := jsonpath.Parse(each)
				if err != nil {
					return usage("--each: " + err.Error())
				}
				o.Each = &path
			}
			if all {
				o.SampleBytes = 0
			}
			if err := endAtSignal(cmd.Context()); err != nil {
				return err
			}
			return initProgram(t, args[0], o)
		},
	}
	c.Flags().BoolVar(&all, "all", false, "examine the whole file instead of its first 256 MiB")
	c.Flags().StringVar((*string)(&o.Format), "format", "",
		"`format` of the input: json, csv, text, avro or parquet (default: detected)")
	c.Flags().StringVar(&each, "each", "", "`path` of the array whose elements are the rows (default: detected)")
	c.Flags().BoolVar(&o.NoEach, "no-each", false, "make one row of each top-level value")
	return c
}

func initProgram(t terminal, name string, o scaffold.Options) error {
	in := t.in
	var files programFiles
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		if files, err = locateFiles(f); err != nil {
			return err
		}
		in, o.Root, o.Input, o.Output = f, files.root, files.input, files.output
		o.ParquetColumns = func() ([]scaffold.Column, error) { return scaffold.ParquetColumns(f) }
	}
	program, notes, err := scaffold.Generate(in, o)
	for _, note := range notes {
		fmt.Fprintf(t.err, "note: %s\n", plain.Line(note))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if files.outputExists {
		fmt.Fprintf(t.err, "note: %s exists, and the program appends to it\n", plain.Line(files.output))
	}
	if files.root != "" {
		command := plain.Line("nervixd run --file-root '" + strings.ReplaceAll(files.root, "'", `'\''`) + "' PROGRAM")
		fmt.Fprintf(t.err, "note: the input is outside the current directory, so run the program with: %s\n", command)
		program = "-- Run with: " + command + "\n" + program
	}
	_, err = io.WriteString(t.out, program)
	return err
}

// programFiles are the paths in a generated program. They are relative to root, or to the working
// directory if root is empty.
type programFiles struct {
	root, input, output string
	outputExists        bool
}

// locateFiles chooses the paths for an input. They are empty for a pipe, which cannot be read again.
func locateFiles(f *os.File) (files programFiles, err error) {
	info, err := f.Stat()
	if err == nil && info.IsDir() {
		err = fmt.Errorf("%s is a directory; name one file in it, then change the program's path to a glob", f.Name())
	}
	if err != nil || !info.Mode().IsRegular() {
		return files, err
	}
	cwd, err := os.Getwd()
	if err != nil {
		return files, err
	}
	if cwd, err = filepath.EvalSymlinks(cwd); err != nil {
		return files, err
	}
	input, err := filepath.EvalSymlinks(f.Name())
	if err != nil {
		return files, err
	}
	if !filepath.IsAbs(input) {
		input = filepath.Join(cwd, input)
	}

	name, _ := scaffold.SplitName(f.Name())
	name = strings.NewReplacer("*", "_", "{", "_", "}", "_").Replace(name) // a sink takes no glob
	const longestName = 200
	name = cmp.Or(strings.ToValidUTF8(name[:min(len(name), longestName)], ""), "data")
	output := filepath.Join(cwd, "out", name+".ndjson")
	existing, err := os.Stat(output)
	if err == nil && os.SameFile(existing, info) {
		output = filepath.Join(cwd, "out", name+".copy.ndjson")
		_, err = os.Stat(output)
	}
	files.outputExists = err == nil

	for root := cwd; ; files.root = root {
		files.input, _ = filepath.Rel(root, input) // cannot fail for absolute paths
		files.output, _ = filepath.Rel(root, output)
		if filepath.IsLocal(files.input) {
			break
		}
		root = filepath.Dir(root)
	}
	if files.root == "" && filepath.IsLocal(f.Name()) && !strings.Contains(f.Name(), "../") {
		files.input = filepath.Clean(f.Name()) // keep a link such as current.log
	}
	if !utf8.ValidString(files.root + files.input + files.output) {
		return files, fmt.Errorf("the path %q is not valid UTF-8, so a program cannot name it; rename it", input)
	}
	return files, nil
}
