// SPDX-License-Identifier: Apache-2.0

package casetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/internal/casefile"
	"github.com/nervix-go/nervix/internal/daemon"
	"github.com/nervix-go/nervix/internal/daemon/builtin"
	"github.com/nervix-go/nervix/internal/oneshot"
	"github.com/nervix-go/nervix/internal/process"
)

const caseExtension = ".case"

// Suite runs the case files of a program.
type Suite struct {
	Connectors  string // directory of additional connectors
	ONNXLibrary string
	JUnit       string        // path of the JUnit report; empty for none
	Pattern     string        // a regular expression that selects cases by name
	Update      bool          // rewrite the expected rows that do not match
	Timeout     time.Duration // elapsed time that one row or timer may take
}

// caseFile is a file of cases and their outcomes.
type caseFile struct {
	path    string
	parsed  *casefile.File
	invalid error // why the file cannot run
	cases   []*Case
	results []Result // for each case that has run
}

// Run runs the cases at paths, which are files or directories, and prints the results. Without paths
// it uses the case file beside the program.
func (o Suite) Run(program string, paths []string) (err error) {
	selected, err := regexp.Compile(o.Pattern)
	if err != nil {
		return process.Usage("--run: " + err.Error())
	} else if o.Timeout <= 0 {
		return process.Usage("--timeout must be positive")
	}
	if len(paths) == 0 {
		paths = []string{strings.TrimSuffix(program, filepath.Ext(program)) + caseExtension}
	}
	files := readCaseFiles(paths)
	if o.JUnit != "" {
		if slices.ContainsFunc(files, func(f *caseFile) bool { return sameFile(f.path, o.JUnit) }) || sameFile(program, o.JUnit) {
			return process.Usage("--junit would overwrite " + o.JUnit + "; name another file")
		}
		defer func() {
			if unwritten := writeJUnit(o.JUnit, files); unwritten != nil {
				err = unwritten
			}
		}()
	}
	dir, err := os.MkdirTemp("", "nervix-test-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	ctx, stop := process.StopSignals()
	defer stop()
	p, err := o.load(ctx, program, dir)
	if err != nil {
		if !errors.As(err, new(process.ReportedError)) {
			fmt.Fprintln(process.Stderr, "nervixd:", err)
		}
		files = []*caseFile{{path: program, invalid: errors.New("the program is invalid; standard error has the reason")}}
		return process.ReportedUsageError{}
	}
	if err := compileCases(p, files, selected); err != nil {
		return err
	}
	return o.runCases(ctx, p, files, plain.Writer{To: os.Stdout})
}

func sameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

// readCaseFiles parses the files, and the case files in the directories, that paths name.
func readCaseFiles(paths []string) (files []*caseFile) {
	add := func(path string) {
		if slices.ContainsFunc(files, func(f *caseFile) bool { return f.path == path }) {
			return
		}
		f := &caseFile{path: path}
		text, err := os.ReadFile(path)
		f.invalid = err
		if err == nil {
			f.parsed, f.invalid = casefile.Parse(string(text))
		}
		files = append(files, f)
	}
	for _, path := range paths {
		entries, err := os.ReadDir(path)
		if err != nil {
			add(path)
			continue
		}
		entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) != caseExtension })
		if len(entries) == 0 {
			files = append(files, &caseFile{path: path, invalid: errors.New("the directory has no *.case file")})
		}
		for _, e := range entries {
			add(filepath.Join(path, e.Name()))
		}
	}
	return files
}

// compileCases reports every invalid file, so that no case runs unless all can.
func compileCases(p *Program, files []*caseFile, selected *regexp.Regexp) (err error) {
	count := 0
	for _, f := range files {
		for i := 0; f.invalid == nil && i < len(f.parsed.Cases); i++ {
			var c *Case
			if c, f.invalid = p.Compile(f.parsed.Cases[i], filepath.Dir(f.path)); f.invalid == nil &&
				selected.MatchString(c.Name) {
				f.cases, count = append(f.cases, c), count+1
			}
		}
		if f.invalid != nil {
			fmt.Fprintln(process.Stderr, f.locate(f.invalid))
			err = process.ReportedUsageError{}
		}
	}
	if err == nil && count == 0 {
		return process.Usage("--run matches the name of no case")
	}
	return err
}

// load validates the program. dir is for temporary files.
func (o Suite) load(ctx context.Context, path, dir string) (*Program, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	root, err := process.ResolveFileRoot("")
	if err != nil {
		return nil, err
	}
	program, err := oneshot.ParseSimulation(string(text))
	if err != nil {
		return nil, err
	}
	start := DefaultStart
	for _, s := range slices.Backward(program.Statements) {
		if s, ok := s.Stmt.(*ast.Start); ok && s.At != nil {
			start = s.AtNS
		}
	}
	return Load(ctx, Config{
		Node: daemon.Options{
			Connectors: o.Connectors, FileRoot: root, LogFailed: process.ExitOnLogFailure,
			Guests:  daemon.GuestOptions{Compiler: daemon.GuestCompiler, ONNXLibrary: o.ONNXLibrary},
			BuiltIn: builtin.Set{Processes: true, Streams: new(atomic.Bool)},
		},
		Dir: dir, Start: start, StepLimit: o.Timeout,
		Load: program.Load,
	})
}

func (o Suite) runCases(ctx context.Context, p *Program, files []*caseFile, out io.Writer) error {
	passed, updated, failures := 0, 0, 0
	for _, f := range files {
		var diffs []casefile.Diff
		for _, c := range f.cases {
			result := p.Run(ctx, c)
			verdict, details := "ok  ", f.describe(result)
			switch {
			case len(result.Errors) > 0 || len(result.Mismatches) > 0 && !o.Update:
				verdict, failures = "FAIL", failures+1
			case len(result.Mismatches) > 0:
				for _, m := range result.Mismatches {
					diffs = append(diffs, m.Diff)
				}
				verdict, updated, result.Mismatches = "updated", updated+1, nil
			default:
				passed++
			}
			f.results = append(f.results, result)
			fmt.Fprintf(out, "%s %s (%.2fs)\n%s", verdict, f.title(c), result.Elapsed.Seconds(), details)
			if ctx.Err() != nil {
				return errors.New("interrupted; " + f.path + " was not changed")
			}
		}
		if len(diffs) > 0 {
			if err := replaceFile(f.path, f.parsed.Rewrite(diffs)); err != nil {
				return fmt.Errorf("%s cannot be updated: %w", f.path, err)
			}
		}
	}
	fmt.Fprintf(out, "%d passed, %d failed", passed, failures)
	if o.Update {
		fmt.Fprintf(out, ", %d updated", updated)
	}
	fmt.Fprintln(out)
	if failures > 0 {
		return process.ReportedError{}
	}
	return nil
}

// replaceFile replaces the content of a file atomically. It follows links and keeps the permissions.
func replaceFile(path, text string) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".nervix-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Chmod(info.Mode().Perm()), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}
