// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/plain"
)

// WriteProgram generates the program for the named file, or for in if the name is "-", and writes it
// to out. For a file, it chooses the paths in o.
func WriteProgram(in io.Reader, out, notesOut io.Writer, name string, o Options) error {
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
		o.ParquetColumns = func() ([]Column, error) { return ParquetColumns(f) }
	}
	program, notes, err := Generate(in, o)
	for _, note := range notes {
		fmt.Fprintf(notesOut, "note: %s\n", plain.Line(note))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if files.outputExists {
		fmt.Fprintf(notesOut, "note: %s exists, and the program appends to it\n", plain.Line(files.output))
	}
	if files.root != "" {
		command := plain.Line("nervixd run --file-root '" + strings.ReplaceAll(files.root, "'", `'\''`) + "' PROGRAM")
		fmt.Fprintf(notesOut, "note: the input is outside the current directory, so run the program with: %s\n", command)
		program = "-- Run with: " + command + "\n" + program
	}
	_, err = io.WriteString(out, program)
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

	name, _ := SplitName(f.Name())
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
