// SPDX-License-Identifier: Apache-2.0

package main

import (
	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/internal/cli"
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

func initCommand(t cli.Terminal) *cobra.Command {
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
				return cli.Usage("init takes one file")
			}
			if each != "" && o.NoEach {
				return cli.Usage("--each and --no-each cannot be combined")
			}
			switch o.Format {
			case "", scaffold.JSON:
			case scaffold.CSV, scaffold.Text, scaffold.Avro, scaffold.Parquet:
				if each != "" || o.NoEach {
					return cli.Usage("--each and --no-each apply only to JSON")
				}
			default:
				return cli.Usage("--format must be json, csv, text, avro or parquet")
			}
			if each != "" {
				path, err := jsonpath.Parse(each)
				if err != nil {
					return cli.Usage("--each: " + err.Error())
				}
				o.Each = &path
			}
			if err := o.Validate(); err != nil {
				return cli.Usage(err.Error())
			}
			if all {
				o.SampleBytes = 0
			}
			if err := cli.ExitOnSignal(cmd.Context()); err != nil {
				return err
			}
			return scaffold.WriteProgram(t.In, t.Out, t.Err, args[0], o)
		},
	}
	c.Flags().BoolVar(&all, "all", false, "examine the whole file instead of its first 256 MiB")
	c.Flags().StringVar((*string)(&o.Format), "format", "",
		"`format` of the input: json, csv, text, avro or parquet (default: detected)")
	c.Flags().StringVar(&each, "each", "", "`path` of the array whose elements are the rows (default: detected)")
	c.Flags().BoolVar(&o.NoEach, "no-each", false, "make one row of each top-level value")
	c.Flags().StringVar(&o.Encoding, "encoding", "", "the encoding of a CSV file, such as windows-1251 or shift_jis")
	return c
}
