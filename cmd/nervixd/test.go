// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/internal/casefile"
	"github.com/nervix-go/nervix/internal/casetest"
	"github.com/nervix-go/nervix/internal/daemon"
	"github.com/nervix-go/nervix/internal/daemon/builtin"
	"github.com/nervix-go/nervix/internal/sqlscript"
)

const caseExtension = ".case"

type testOptions struct {
	connectors, junit, run string
	onnxLibrary            string
	update                 bool
	timeout                time.Duration
}

func testCommand() *cobra.Command {
	var o testOptions
	c := &cobra.Command{
		Use:   "test PROGRAM.nspl [CASES...]",
		Short: "Test a program with simulated sources, sinks and time",
		Long: `Run a program against case files. Its sources, sinks and clock are simulated,
so it needs no server, secret or input file. CASES are files, or directories
with *.case files. The default is PROGRAM.case. A program without CREATE DOMAIN
runs in the domain sql, as under nervixd sql.

A case file lists steps. Rows are indented below their step:

  case Drops a repeated job
  feed reader
    {"job":1}
    {"job":1}
  advance 1h
  restart
  expect writer
    {"job":1}

Exit codes:
  0  all cases passed, or were updated
  1  a case failed
  2  the command line, the program or a case file is invalid`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usage("test takes a program and its case files")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error { return o.test(args[0], args[1:]) },
	}
	f := c.Flags()
	f.BoolVar(&o.update, "update", false, "rewrite the rows of the expect steps that do not match")
	f.StringVar(&o.junit, "junit", "", "write a JUnit XML report to this file")
	f.StringVar(&o.run, "run", "", "run only the cases whose name matches this regular expression")
	f.DurationVar(&o.timeout, "timeout", 30*time.Second, "elapsed time that one row or timer may take")
	f.StringVar(&o.connectors, "connectors", "",
		"directory of additional connectors, for their options (default: connectors next to this binary)")
	onnxLibraryFlag(f, &o.onnxLibrary)
	return c
}

// caseFile is a file of cases and their outcomes.
type caseFile struct {
	path    string
	parsed  *casefile.File
	invalid error // why the file cannot run
	cases   []*casetest.Case
	results []casetest.Result // for each case that has run
}

func (o testOptions) test(program string, paths []string) (err error) {
	selected, err := regexp.Compile(o.run)
	if err != nil {
		return usage("--run: " + err.Error())
	} else if o.timeout <= 0 {
		return usage("--timeout must be positive")
	}
	if len(paths) == 0 {
		paths = []string{strings.TrimSuffix(program, filepath.Ext(program)) + caseExtension}
	}
	files := readCaseFiles(paths)
	if o.junit != "" {
		if slices.ContainsFunc(files, func(f *caseFile) bool { return sameFile(f.path, o.junit) }) || sameFile(program, o.junit) {
			return usage("--junit would overwrite " + o.junit + "; name another file")
		}
		defer func() {
			if unwritten := writeJUnit(o.junit, files); unwritten != nil {
				err = unwritten
			}
		}()
	}
	dir, err := os.MkdirTemp("", "nervix-test-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	ctx, stop := stopSignals()
	defer stop()
	p, err := o.load(ctx, program, dir)
	if err != nil {
		if !errors.As(err, new(failed)) {
			fmt.Fprintln(stderr, "nervixd:", err)
		}
		files = []*caseFile{{path: program, invalid: errors.New("the program is invalid; standard error has the reason")}}
		return unreadable{}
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
		if f.invalid = err; err == nil {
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
func compileCases(p *casetest.Program, files []*caseFile, selected *regexp.Regexp) (err error) {
	count := 0
	for _, f := range files {
		for i := 0; f.invalid == nil && i < len(f.parsed.Cases); i++ {
			var c *casetest.Case
			if c, f.invalid = p.Compile(f.parsed.Cases[i], filepath.Dir(f.path)); f.invalid == nil &&
				selected.MatchString(c.Name) {
				f.cases, count = append(f.cases, c), count+1
			}
		}
		if f.invalid != nil {
			fmt.Fprintln(stderr, f.locate(f.invalid))
			err = unreadable{}
		}
	}
	if err == nil && count == 0 {
		return usage("--run matches the name of no case")
	}
	return err
}

// load validates the program. dir is for temporary files.
func (o testOptions) load(ctx context.Context, path, dir string) (*casetest.Program, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	root, err := fileRoot("")
	if err != nil {
		return nil, err
	}
	program := fileRun{log: slog.New(slog.DiscardHandler)}
	statements, diagnostics := program.parseProgram(string(text))
	if len(diagnostics) > 0 {
		return nil, program.refuse(diagnostics)
	}
	start := casetest.DefaultStart
	for _, s := range slices.Backward(statements) {
		if s, ok := s.Stmt.(*ast.Start); ok && s.At != nil {
			start = s.AtNS
		}
	}
	return casetest.Load(ctx, casetest.Config{
		Node: daemon.Options{
			Connectors: o.connectors, FileRoot: root, LogFailed: logFailed,
			Guests:  daemon.GuestOptions{Compiler: guestCompiler, ONNXLibrary: o.onnxLibrary},
			BuiltIn: builtin.Set{Processes: true, Streams: new(atomic.Bool)},
		},
		Dir: dir, Start: start, StepLimit: o.timeout,
		Load: func(ctx context.Context, n *daemon.Node, asWritten bool) error {
			r := program
			r.node = n
			return r.simulate(ctx, statements, asWritten)
		},
	})
}

// simulate is casetest.Config.Load.
func (r *fileRun) simulate(ctx context.Context, statements []parse.Parsed, asWritten bool) error {
	if asWritten {
		r.printWarnings(statements)
	}
	if !sqlscript.CreatesDomain(statements) {
		for _, implied := range []string{"CREATE DOMAIN sql", "USE sql"} {
			if bad := r.execute(ctx, implied); len(bad) > 0 {
				return bad
			}
		}
	}
	for _, s := range statements {
		if changed := simulated(s.Stmt); changed != nil && !asWritten {
			if bad := r.execute(ctx, print.Statement(changed)); len(bad) > 0 {
				return bad
			}
		} else if err := r.written(ctx, s.Stmt); err != nil {
			return err
		}
	}
	if !r.transaction.IsZero() { // START would only be staged, and cases would pass with nothing running
		return errors.New("the program's last transaction is never committed; end it with COMMIT")
	}
	state := r.node.Control().State()
	for _, r.domain = range state.DomainNames() {
		if state.Domains[r.domain].Status != registry.Running {
			if bad := r.execute(ctx, "START"); len(bad) > 0 {
				return fmt.Errorf("domain %s cannot be started: %w", r.domain, bad)
			}
		}
	}
	return nil
}

// simulated returns what replaces a statement in a case, or nil. Clocks start at the simulated time with the
// rate 1. Operators get one subtask, because those of a source without rows would hold the watermark.
func simulated(stmt ast.Statement) ast.Statement {
	if def, ok := stmt.(ast.Definition); ok && !ast.IsSQL(def.DefKind()) && ast.ParallelismOf(def).Count() == 1 {
		return nil
	}
	switch s := stmt.(type) {
	case *ast.Start:
		return &ast.Start{AtNow: s.AtNow || s.At != nil}
	case *ast.CreateBranch:
		return edited(s, func(s *ast.CreateBranch) { s.Parallelism = ast.Parallelism{} })
	case *ast.CreateRelay:
		return edited(s, func(s *ast.CreateRelay) { s.Parallelism = ast.Parallelism{} })
	case *ast.CreateIngestor:
		return edited(s, func(s *ast.CreateIngestor) { s.Parallelism = ast.Parallelism{} })
	case *ast.CreateEmitter:
		return edited(s, func(s *ast.CreateEmitter) { s.Parallelism = ast.Parallelism{} })
	case *ast.CreateTable:
		return edited(s, func(s *ast.CreateTable) { s.Parallelism = ast.Parallelism{} })
	case *ast.CreateView:
		return edited(s, func(s *ast.CreateView) { s.Parallelism = ast.Parallelism{} })
	case *ast.Alter:
		return edited(s, func(s *ast.Alter) {
			s.Ops = slices.Clone(s.Ops)
			for i := range s.Ops {
				if s.Ops[i].Verb == ast.SetParallelism {
					s.Ops[i].Value = ast.Parallelism{}
				}
			}
		})
	}
	return nil
}

// edited returns a shallow copy of s that edit has changed.
func edited[S any](s *S, edit func(*S)) *S {
	c := *s
	edit(&c)
	return &c
}

func (o testOptions) runCases(ctx context.Context, p *casetest.Program, files []*caseFile, out io.Writer) error {
	passed, updated, failures := 0, 0, 0
	for _, f := range files {
		var diffs []casefile.Diff
		for _, c := range f.cases {
			result := p.Run(ctx, c)
			verdict, details := "ok  ", f.describe(result)
			switch {
			case len(result.Errors) > 0 || len(result.Mismatches) > 0 && !o.update:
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
	if o.update {
		fmt.Fprintf(out, ", %d updated", updated)
	}
	if fmt.Fprintln(out); failures > 0 {
		return failed{}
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
