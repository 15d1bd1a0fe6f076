// SPDX-License-Identifier: Apache-2.0

// Package oneshot runs a program on a node of its own, without sessions, for `nervixd run` and
// `nervixd sql`. It applies the statements, waits for the end of the input, drains, and prints a
// summary. It uses the standard streams and signals of the process.
package oneshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/flow/budget"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/query/session"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
	"github.com/nervix-go/nervix/host/session/uploads"
	"github.com/nervix-go/nervix/host/storage/datadir"
	"github.com/nervix-go/nervix/internal/daemon"
	"github.com/nervix-go/nervix/internal/daemon/builtin"
	"github.com/nervix-go/nervix/internal/desired"
	"github.com/nervix-go/nervix/internal/envtemplate"
	"github.com/nervix-go/nervix/internal/process"
)

// Options configure a run. Most are the flags of `nervixd run` with the same names.
type Options struct {
	Data                          string // empty for a temporary directory
	Connectors, FileRoot, Secrets string // directories; empty for the defaults
	HTTP, HTTPS, Admin            string // listen addresses; empty for none

	Format     string // of the summary: "text" or "jsonl"
	Quiet      bool   // print the summary only if some input was not processed
	LogFormat  string // "text" or "json"
	LogLevel   slog.Level
	Verbose    bool // also log the node's messages below WARN
	CPUProfile string

	Prune        bool // drop or rename what the program no longer defines
	Strict       bool // fail if any row was skipped
	Final        bool // end all waits in time once the sources have finished
	AllowExec    bool
	DrainTimeout time.Duration
	Guests       daemon.GuestOptions
	StateMemory  int64 // in bytes; zero for the default

	piped  *atomic.Bool // standard output belongs to the rows
	stdout *os.File     // unless nil, what TO STDOUT writes to
}

// resolve completes the options, makes the file root absolute, and returns a logger that writes to w.
func (o *Options) resolve(w io.Writer) (*slog.Logger, error) {
	o.piped = new(atomic.Bool)
	if o.Admin == "" { // nothing can ask for a profile of the heap
		runtime.MemProfileRate = 0
	}
	log, err := observe.NewLogger(w, o.LogFormat, o.LogLevel)
	if err != nil {
		return nil, process.Usage(err.Error())
	}
	o.FileRoot, err = process.ResolveFileRoot(o.FileRoot)
	return log, err
}

// RunFile runs the program at path to the end of its input, or until a signal, and prints a summary.
func RunFile(path string, o Options) error {
	budget.DelayFirstCollection()
	log, err := o.resolve(os.Stderr)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	r := &fileRun{log: log}
	statements, diagnostics := r.parseProgram(string(text))
	if len(diagnostics) == 0 {
		diagnostics = needServer(statements)
	}
	if len(diagnostics) > 0 {
		return r.refuse(diagnostics) // nothing was applied
	}
	return r.run(path, statements, o)
}

// run opens a node, runs the program on it and closes it.
func (r *fileRun) run(path string, statements []parse.Parsed, o Options) (err error) {
	statements = r.deferLetterChanges(r.deferAcknowledgements(statements))
	again := r.newRerun(statements, o.Prune)
	temporary, points := o.Data == "", restorepoint.TakeBeforeLoss
	if temporary {
		points = restorepoint.TakeNone
		if o.Data, err = os.MkdirTemp("", "nervix-run-"); err != nil {
			return err
		}
		defer os.RemoveAll(o.Data)
		o.Final = true
	} else if err := rejectClusterMember(o.Data); err != nil {
		return err
	}
	again.failing = readEmitterList(o.Data, failingSinksFile)
	process.WarnOwner(o.Data, r.log)
	stopProfile, err := startProfile(o.CPUProfile)
	if err != nil {
		return fmt.Errorf("--cpu-profile: %w", err)
	}
	defer stopProfile()
	ctx, stop := process.StopSignals()
	defer stop()
	n, err := daemon.Open(ctx, daemon.Options{
		Data: o.Data, Connectors: o.Connectors, FileRoot: o.FileRoot, Guests: o.Guests,
		StateMemory: o.StateMemory, Temporary: temporary && !r.mayAddRows(), RestorePoints: points,
		Log: o.nodeLog(r.log), LogFailed: process.ExitOnLogFailure,
		Outdated: func(d *registry.Domain, checksum planner.ModuleChecksum) bool {
			// A domain that resumes prints rows at once. recoverUnprinted reports the error.
			if r.onlyAcknowledges || r.sql.markUnprinted() != nil || r.sql.repeatsIn(d.Name) || r.sql.resetsIn(d) ||
				r.sql.lacksRowsIn(d.Name) {
				again.halted[d.Name] = true
				return true
			}
			return again.outdated(ctx, d, checksum)
		},
		FinalDomain:  again.onlyDomain(),
		DrainTimeout: o.DrainTimeout, HTTP: o.HTTP, HTTPS: o.HTTPS, Admin: o.Admin, Secrets: o.Secrets,
		BuiltIn: builtin.Set{
			Processes: true, Streams: o.piped, Stdout: o.stdout, AllowExec: o.AllowExec, FileInside: o.Connectors == "",
			PipeInside: o.Connectors == "" && r.sql != nil,
		},
	})
	if err != nil {
		return interrupted(ctx, err)
	}
	r.node, r.signaled = n, ctx.Done()
	if r.onlyAcknowledges {
		return errors.Join(r.awaitRecovery(ctx), r.acknowledge(ctx), n.Close())
	}
	r.printWarnings(statements)
	warnRepeats(o.Data)
	began := osclock.Mono()
	err = r.apply(ctx, statements, again, o)
	if err == nil && r.sql != nil && r.sql.complete { // it has run as a query, and its domain has not started
		return n.Close()
	}
	if err == nil {
		err = r.checkRunning(path)
	}
	if err == nil {
		err = r.changeLetters(ctx, o)
	}
	if err == nil {
		err = r.listen()
	}
	if errors.Is(err, errNoResult) {
		return errors.Join(err, n.Close())
	}
	if err != nil {
		if r.anyRunning() { // started before the rejected statement
			n.Drain(o.DrainTimeout)
		}
		return errors.Join(interrupted(ctx, err), n.Close())
	}
	if temporary {
		r.warnUnrebuildable()
		r.warnMQTTSessions()
	}
	return r.finish(ctx, o, r.wait(ctx, o), temporary, began)
}

// finish drains and closes the node, and prints the summary. outcome is why the run has ended.
func (r *fileRun) finish(ctx context.Context, o Options, outcome error, temporary bool, began vtime.Mono) (err error) {
	n := r.node
	report := n.Engine().Report() // before the drain, which stops the sources
	failing := func(e engine.EmitterReport) bool { return e.Failing }
	if err := writeEmitterList(o.Data, failingSinksFile, report, failing); err != nil {
		r.log.Warn("the list of failing sinks could not be updated", "error", err)
	}
	var dropped []engine.EmitterReport
	if !temporary {
		dropped = r.dropFinalOutput(ctx, report)
	}
	violations := n.Engine().Violations()
	n.Engine().DiscardState()
	outcome = r.drain(outcome, o.DrainTimeout, temporary)
	if outcome == nil {
		outcome = r.acknowledge(ctx)
	}
	r.noteIncomplete(temporary)
	report = report.Refresh(n.Engine().Report())
	report.Emitters = append(report.Emitters, dropped...)
	repeating := func(e engine.EmitterReport) bool { return e.MayRepeat }
	if err := writeEmitterList(o.Data, repeatingSinksFile, report, repeating); err != nil {
		r.log.Warn("the list of sinks that may repeat rows could not be updated", "error", err)
	}
	warnPending(report, temporary)
	if outcome == nil {
		outcome = checkViolations(violations, o.Strict)
	}
	if outcome == nil {
		outcome = checkSkipped(report, r.dropsFailedRows, o.Strict)
	}
	if outcome == nil && r.sql != nil && !r.sql.resumed {
		outcome = checkAnyAccepted(report)
	}
	if err := r.sql.recordGrowth(); err != nil {
		r.log.Warn("the checksums of the input files could not be updated", "error", err)
	}
	err = errors.Join(n.Close(), errors.Join(n.Engine().Failures()...), unclosed(n.Engine()))
	if fault.Has(err, fault.StateFailed) && errors.Is(outcome, errUndrained) {
		outcome = nil // the store failure is the cause, not the drain timeout
	}
	if r.sql != nil {
		useDisplayNames(report)
	}
	if e := o.writeSummary(report, osclock.Mono().Sub(began)); e != nil {
		err = errors.Join(err, e)
	}
	return errors.Join(outcome, incomplete(report), err)
}

// fileRun applies one file and watches what it started.
type fileRun struct {
	node   *daemon.Node
	source string
	log    *slog.Logger
	// program has the user's text, before and after environment variables were replaced.
	program envtemplate.Program
	// sql is set under `nervixd sql`, where source is generated from the user's text.
	sql *sqlRun
	// acknowledgements are executed when the run ends.
	acknowledgements []acknowledgement
	letterChanges    []letterChange
	// onlyAcknowledges reports that the program does nothing else. It is then not applied, which would
	// drop the stored query.
	onlyAcknowledges bool
	// signaled is closed by the first stop signal. It is nil until the node is open.
	signaled <-chan struct{}
	// domain and transaction are those of the next statement.
	domain      ident.Domain
	transaction ident.Reference

	simulated bool // by `nervixd test`
}

// refuse prints diagnostics with their source lines, unless a signal has canceled the statement.
func (r *fileRun) refuse(diagnostics fault.Diagnostics) error {
	select {
	case <-r.signaled:
		return errInterrupted
	default:
	}
	shown, diagnostics := r.inUserText(diagnostics)
	for _, d := range diagnostics {
		fmt.Fprint(process.Stderr, shown.Render(d))
	}
	return process.ReportedError{}
}

// apply sends one request per statement, as `nervix -f` does, unless the data directory already has a
// domain of the file.
func (r *fileRun) apply(ctx context.Context, statements []parse.Parsed, again *rerun, o Options) error {
	if len(r.letterChanges) == 0 { // those wait for their epoch
		r.node.Engine().DeferEpochs()
	}
	if err := r.awaitRecovery(ctx); err != nil {
		return err
	}
	if err := r.recoverUnprinted(ctx); err != nil {
		return err
	}
	if err := r.prepareJoins(ctx); err != nil {
		return err
	}
	if err := r.resetRewritten(ctx); err != nil {
		return err
	}
	if again.due(r.node.Control().State()) {
		return again.apply(ctx, r)
	}
	for i, s := range statements {
		if _, starts := s.Stmt.(*ast.Start); starts && i == len(statements)-1 && !r.anyRunning() {
			if err := r.tryQuery(ctx, o); err != nil || r.sql != nil && r.sql.complete {
				return err
			}
			r.node.Engine().FixReaders()
			if r.sql != nil && r.sql.order != nil && !r.mayAddRows() {
				r.node.Engine().OrderTables(r.sql.order)
			}
		}
		if err := r.written(ctx, s.Stmt); err != nil {
			return err
		}
	}
	return nil
}

// written executes a statement of the file.
func (r *fileRun) written(ctx context.Context, s ast.Statement) error {
	if up, ok := s.(*ast.Upload); ok {
		if d := r.upload(ctx, r.domain, !r.transaction.IsZero(), up); d != nil {
			return r.refuse(fault.Diagnostics{*d})
		}
		return nil
	}
	if r.sql != nil && ast.TraitsOf(s).Class == ast.ClassRead {
		return r.printAnswer(ctx, s)
	}
	at := s.Where()
	text := r.source[at.Offset:at.End()]
	var defects fault.Diagnostics
	if _, isQuery := s.(*ast.QueryStatement); isQuery {
		defects = r.executeQuery(ctx, text).Shift(at.Offset)
	} else {
		defects = r.execute(ctx, text).Shift(at.Offset)
	}
	if len(defects) == 0 {
		return nil
	}
	if defects[0].Code == fault.DomainExists {
		defects[0].Hint = "to resume from --data, a program must define each object once, without BEGIN, ALTER or DROP"
	}
	return r.refuse(defects)
}

// executeQuery runs a query of a program, and discards its rows. It returns diagnostics if the query fails.
func (r *fileRun) executeQuery(ctx context.Context, text string) fault.Diagnostics {
	statement, _ := parse.Statement(text) // again, so that its positions refer to text
	request := control.Request{User: r.node.Operator(), Domain: r.domain, Text: text, Transaction: r.transaction}
	return r.node.Sessions().Command(ctx, session.Request{Request: request, Statement: statement}).Diagnostics
}

// execute sends one request. It returns diagnostics unless the request succeeded.
func (r *fileRun) execute(ctx context.Context, text string) fault.Diagnostics {
	out := r.node.Control().Execute(ctx, control.Request{
		User: r.node.Operator(), Domain: r.domain, Text: text, Transaction: r.transaction,
	})
	switch {
	case out.Disposition == control.Completed:
		r.domain, r.transaction = out.Domain, out.Transaction
		for _, warning := range desired.WarningsIn(out.Text) {
			fmt.Fprintln(process.Stderr, warning)
		}
		for _, w := range out.Warnings {
			if fault.IsPointNotice(w.Code) {
				fmt.Fprintln(process.Stderr, "note: "+w.Message)
			}
		}
		return nil
	case len(out.Diagnostics) == 0:
		return fault.Diagnostics{{Code: fault.ControlUncertain, Message: "it is not known whether the statement took effect"}}
	}
	return out.Diagnostics
}

// anyRunning reports whether a domain is started.
func (r *fileRun) anyRunning() bool {
	state := r.node.Control().State()
	return slices.ContainsFunc(state.DomainNames(), func(name ident.Domain) bool {
		return state.Domains[name].Status == registry.Running
	})
}

// upload executes UPLOAD RESOURCE of the file. The directory is relative to the working directory, as
// in nervix.
func (r *fileRun) upload(ctx context.Context, domain ident.Domain, inside bool, s *ast.Upload) *fault.Diagnostic {
	refuse := func(code fault.Code, text string) *fault.Diagnostic {
		d := fault.At(fault.StageAdmit, code, s.Span, text, fault.Lookup(code).Hint)
		return &d
	}
	switch {
	case inside:
		return refuse(fault.TransactionContent, "UPLOAD RESOURCE cannot be part of a transaction")
	case domain == "":
		return refuse(fault.DomainUnselected, "UPLOAD RESOURCE needs a domain")
	case s.Checksum != nil:
		if _, err := client.FolderChecksum(ctx, s.Directory.Value, s.Checksum.Value); err != nil {
			return refuse(fault.ResourceFolder, err.Error())
		}
	}
	reference, _ := ident.ParseReference(client.NewReference()) // well-formed
	stored, err := r.node.UploadFolder(ctx, uploads.Request{
		Reference: reference, User: r.node.Operator(), Domain: domain, Resource: s.Resource.Name,
	}, s.Directory.Value)
	if err != nil {
		return refuse(fault.CodeOf(err), err.Error())
	}
	r.log.Info("uploaded", "domain", domain, "resource", s.Resource.Name, "version", stored.Version, "files",
		stored.Files, "bytes", stored.Bytes)
	return nil
}

// rejectClusterMember rejects the data directory of a cluster member. A run does not connect to peers,
// so it would wait forever for a quorum, or work without a lease and replicas.
func rejectClusterMember(data string) error {
	kept, err := datadir.ReadAddresses(data)
	if err != nil || kept.Link == "" {
		return err
	}
	return process.Usage(data + " belongs to a cluster node, which run cannot use: " +
		"start it with `nervixd serve` and use `nervix apply`, or choose another --data")
}

// startProfile begins a CPU profile; an empty path does nothing.
func startProfile(path string) (stop func(), err error) {
	if path == "" {
		return func() {}, nil
	}
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() {
		pprof.StopCPUProfile()
		_ = f.Close()
	}, nil
}
