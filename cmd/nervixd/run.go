// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/client/report"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/session/uploads"
	"github.com/nervix-go/nervix/internal/daemon"
	"github.com/nervix-go/nervix/internal/daemon/builtin"
	"github.com/nervix-go/nervix/internal/desired"
	"github.com/nervix-go/nervix/internal/envtemplate"
)

// How `nervixd run` watches for its end.
const (
	watchEvery = 20 * time.Millisecond
	// stuckAfter is how long nothing may move while a sink or source reports an error before the run gives up.
	stuckAfter = 15 * time.Second
	// stuckDrain bounds the drain of a run that gave up.
	stuckDrain = time.Second
	// blockedAfter is how long a source or an output file stays blocked, with all else settled,
	// before the run ends.
	blockedAfter = time.Second
)

type runOptions struct {
	data, connectors, fileRoot string
	secrets                    string
	logLevel                   logLevel
	http, https, admin         string
	format, logFormat          string
	prune, verbose, strict     bool
	final                      bool // end all waits in time once the sources have finished
	drain                      time.Duration
	cpuProfile                 string
	guests                     guestOptions
	stateMemory                stateMemory
	allowExec                  bool
	piped                      *atomic.Bool // standard output belongs to the rows
	stdout                     *os.File     // unless nil, what TO STDOUT writes to
	quiet                      bool         // print the summary only if some input was not processed
}

func runCommand() *cobra.Command {
	o := runOptions{piped: new(atomic.Bool)}
	c := &cobra.Command{
		Use:   "run FILE.nspl",
		Short: "Run a program to the end of its input, without a server",
		Long: `Run a program until its sources reach the end of their input, then print a
summary. The program must end with START.

Without --data, every run reads its sources from the beginning, except that
Kafka consumer groups, message brokers and PostgreSQL slots keep their positions.
Operators that read from those emit what they hold when the run is stopped.
With --data, a run applies any changes to the program and resumes where the
previous run ended.

At the end of the input, windows, reorderers and correlators emit what they
hold. With --data they keep it for the next run, unless --final is given.

Exit codes:
  0  all input was processed, or a signal stopped the run and it drained
  1  a statement was rejected, a source is blocked or unreadable, a sink did not
     finish, a signal interrupted the start, or rows were skipped and none emitted
     (with --strict: any skipped)
  2  invalid command line, or the program starts no ingestor
  3  the data directory is locked, corrupt, too new, or not a Nervix directory`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usage("run takes one file")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error { return runFile(args[0], o) },
	}
	o.addFlags(c)
	return c
}

func (o *runOptions) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&o.data, "data", "", "data directory (default: a temporary one, removed afterwards)")
	f.BoolVar(&o.prune, "prune", false, "with --data: drop or rename what the file no longer defines")
	f.BoolVar(&o.final, "final", false, "with --data: close open windows and emit held rows at the end of the input")
	f.BoolVar(&o.strict, "strict", false, "exit 1 if any row was skipped because of an error")
	f.BoolVar(&o.verbose, "verbose", false, "also log INFO messages (implied by --log-format json)")
	f.StringVar(&o.connectors, "connectors", "",
		"directory of additional or replacement connectors (default: connectors next to this binary)")
	f.StringVar(&o.secrets, "secrets", "",
		"directory with one file for each {{ secret.NAME }} (default: secrets in the data directory)")
	f.StringVar(&o.fileRoot, "file-root", "", "directory that pipelines may read and write (default: the working directory)")
	f.StringVar(&o.http, "http-listen", "", "TCP address of endpoints (default: none)")
	f.StringVar(&o.https, "https-listen", "", "TCP address of endpoints whose virtual host has TLS (default: none)")
	f.StringVar(&o.admin, "admin-listen", "", "TCP address of health, metrics and profiles (default: none)")
	f.Var(&o.logLevel, "log-level", "debug, info, warn or error (default: warn, or info with --verbose)")
	f.StringVar(&o.format, "format", "text", "text or jsonl")
	f.StringVar(&o.logFormat, "log-format", "text", "text or json")
	f.DurationVar(&o.drain, "drain-timeout", 30*time.Second,
		"how long rows in flight and sink commands may take to finish when stopping")
	f.BoolVar(&o.allowExec, "allow-exec", false, "allow the pipe connector to run shell commands as this user")
	o.guests.flags(f)
	o.stateMemory.flags(f)
	f.StringVar(&o.cpuProfile, "cpu-profile", "", "write a CPU profile of the daemon to this file")
}

// resolve validates the options, makes the file root absolute, and returns a logger that writes to w.
func (o *runOptions) resolve(w io.Writer) (*slog.Logger, error) {
	if o.format != "text" && o.format != "jsonl" {
		return nil, usage(fmt.Sprintf("--format %q is unknown: use text or jsonl", o.format))
	}
	if err := o.guests.check(); err != nil {
		return nil, err
	}
	log, err := observe.NewLogger(w, o.logFormat, o.logLevel.level)
	if err != nil {
		return nil, usage(err.Error())
	}
	o.fileRoot, err = fileRoot(o.fileRoot)
	return log, err
}

func runFile(path string, o runOptions) error {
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

// run opens a node, takes it through the file and closes it.
func (r *fileRun) run(path string, statements []parse.Parsed, o runOptions) (err error) {
	again := r.newRerun(statements, o.prune)
	temporary := o.data == ""
	if temporary {
		if o.data, err = os.MkdirTemp("", "nervix-run-"); err != nil {
			return err
		}
		defer os.RemoveAll(o.data)
		o.final = true
	} else if err := refuseMember(o.data); err != nil {
		return err
	}
	again.failing = readEmitterList(o.data, failingSinksFile)
	warnOwner(o.data, r.log)
	stopProfile, err := startProfile(o.cpuProfile)
	if err != nil {
		return fmt.Errorf("--cpu-profile: %w", err)
	}
	defer stopProfile()
	ctx, stop := stopSignals()
	defer stop()
	n, err := daemon.Open(ctx, daemon.Options{
		Data: o.data, Temporary: temporary, Connectors: o.connectors, FileRoot: o.fileRoot, Guests: o.guests.options(),
		StateMemory: int64(o.stateMemory),
		Log:         o.nodeLog(r.log), LogFailed: logFailed,
		Outdated: func(d *registry.Domain, checksum planner.ModuleChecksum) bool {
			return again.outdated(ctx, d, checksum)
		},
		DrainTimeout: o.drain, HTTP: o.http, HTTPS: o.https, Admin: o.admin, Secrets: o.secrets,
		BuiltIn: builtin.Set{
			Processes: true, Streams: o.piped, Stdout: o.stdout, AllowExec: o.allowExec, FileInside: o.connectors == "",
		},
	})
	if err != nil {
		return interrupted(ctx, err)
	}
	r.node, r.signaled = n, ctx.Done()
	r.printWarnings(statements)
	warnRepeats(o.data)
	began := osclock.Mono()
	if err = r.apply(ctx, statements, again); err == nil {
		err = r.checkRunning(path)
	}
	if err == nil {
		err = r.listen()
	}
	if err != nil {
		if r.anyRunning() { // started before the rejected statement
			n.Drain(o.drain)
		}
		return errors.Join(interrupted(ctx, err), n.Close())
	}
	if temporary {
		r.warnUnrebuildable()
		r.warnMQTTSessions()
	}
	outcome := r.wait(ctx, o)
	report := n.Engine().Report() // before the drain, which stops the sources
	failing := func(e engine.EmitterReport) bool { return e.Failing }
	if err := writeEmitterList(o.data, failingSinksFile, report, failing); err != nil {
		r.log.Warn("the list of failing sinks could not be updated", "error", err)
	}
	var dropped []engine.EmitterReport
	if !temporary {
		dropped = r.dropFinalOutput(ctx, report)
	}
	outcome = r.drain(outcome, o.drain, temporary)
	report = report.Refresh(n.Engine().Report())
	report.Emitters = append(report.Emitters, dropped...)
	repeating := func(e engine.EmitterReport) bool { return e.MayRepeat }
	if err := writeEmitterList(o.data, repeatingSinksFile, report, repeating); err != nil {
		r.log.Warn("the list of sinks that may repeat rows could not be updated", "error", err)
	}
	if outcome == nil {
		outcome = checkSkipped(report, r.dropsFailedRows, o.strict)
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

var errUndrained = errors.New("still had rows in flight at the end of the drain")

// drain ends the pipelines and returns the outcome of the run: that of watch, or an incomplete drain.
// temporary is true if the data directory will be removed.
func (r *fileRun) drain(outcome error, timeout time.Duration, temporary bool) error {
	if errors.Is(outcome, errSinkTimeout) {
		timeout = min(timeout, stuckDrain) // the sink has had its time
	}
	sinks, cancel := osclock.WithTimeout(context.Background(), timeout)
	defer cancel()
	rows := sinks
	if errors.Is(outcome, errStalled) || errors.Is(outcome, errOutputClosed) {
		rows, cancel = osclock.WithTimeout(sinks, stuckDrain) // some rows cannot be delivered
		defer cancel()
	}
	e := r.node.Engine()
	e.Retire()
	if temporary {
		outcome = errors.Join(outcome, e.EmitUnrebuildable(rows))
	}
	if left := e.DrainUntil(rows, sinks); len(left) > 0 && outcome == nil && len(e.Failures()) == 0 {
		return fmt.Errorf("domain %s %w (--drain-timeout %v); they were not acknowledged", left[0], errUndrained, timeout)
	}
	return outcome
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
	// signaled is closed by the first stop signal. It is nil until the node is open.
	signaled <-chan struct{}
	// domain and transaction are those of the next statement.
	domain      ident.Domain
	transaction ident.Reference
}

// refuse shows diagnostics with their source lines, unless a signal has canceled the statement.
func (r *fileRun) refuse(diagnostics fault.Diagnostics) error {
	select {
	case <-r.signaled:
		return errInterrupted
	default:
	}
	shown, diagnostics := r.inUserText(diagnostics)
	for _, d := range diagnostics {
		fmt.Fprint(stderr, shown.Render(d))
	}
	return failed{}
}

// apply executes the statements one request each, as `nervix -f` does, unless the directory has seen the file before.
func (r *fileRun) apply(ctx context.Context, statements []parse.Parsed, again *rerun) error {
	if err := r.awaitRecovery(ctx); err != nil {
		return err
	}
	if again.due(r.node.Control().State()) {
		return again.apply(ctx, r)
	}
	for i, s := range statements {
		if _, starts := s.Stmt.(*ast.Start); starts && i == len(statements)-1 && !r.anyRunning() {
			r.node.Engine().FixReaders()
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
	defects := r.execute(ctx, r.source[at.Offset:at.End()]).Shift(at.Offset)
	if len(defects) == 0 {
		return nil
	}
	if defects[0].Code == fault.DomainExists {
		defects[0].Hint = "to resume from --data, a program must define each object once, without BEGIN, ALTER or DROP"
	}
	return r.refuse(defects)
}

// execute sends one request. Only one that completed has no diagnostics.
func (r *fileRun) execute(ctx context.Context, text string) fault.Diagnostics {
	out := r.node.Control().Execute(ctx, control.Request{User: r.node.Operator(), Domain: r.domain, Text: text, Transaction: r.transaction})
	switch {
	case out.Disposition == control.Completed:
		r.domain, r.transaction = out.Domain, out.Transaction
		for _, warning := range desired.WarningsIn(out.Text) {
			fmt.Fprintln(stderr, warning)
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

// errIdle ends a run that would wait for nothing.
var errIdle = errors.New("nothing runs")

// checkRunning warns about programs that read nothing, leave a relay unread, or never end.
func (r *fileRun) checkRunning(path string) error {
	state, sources := r.node.Control().State(), 0
	for _, name := range state.DomainNames() {
		if d, _ := planner.Read(state.Domains[name], planner.Domain{}); d.Running {
			sources += len(slices.Collect(d.Catalog.OfKind(ident.KindIngestor)))
			for _, w := range d.Unread() {
				fmt.Fprint(stderr, report.Source{}.Warning(w))
			}
		}
	}
	switch {
	case len(r.node.Engine().Failures()) > 0: // they end the run
	case sources == 0:
		return fmt.Errorf("%w after the last statement of %s\n  hint: a program needs an INGESTOR and ends with START;",
			errIdle, path)
	case r.onlyIdleTables():
		fmt.Fprintln(stderr, "warning: nothing is read, because no table has a reader\n  hint: add a view or an emitter")
	case r.node.HasEndpoints(): // listen says how to stop
	case r.node.Engine().Progress().Finite == 0:
		fmt.Fprintf(stderr, "nervixd: no finite source runs after the last statement of %s; press Ctrl-C to stop\n"+
			"  hint: brokers, polling, change capture and FOLLOW wait for new data; "+
			"without FOLLOW, a file is read to its end\n", path)
	}
	return nil
}

// watch returns when every finite source is finished with nothing unresolved, when a source is blocked and the rest has settled, when a
// node failed, or when a signal came.
func (r *fileRun) watch(ctx context.Context, o runOptions) error {
	if r.onlyIdleTables() {
		return nil
	}
	var moved engine.Progress
	movedAt, blockedSince, pausedAt := osclock.Mono(), osclock.Mono(), osclock.Mono()
	starvedSince := movedAt
	failed := false // a sink or source has failed since the last movement
	for {
		emitted := !o.final || r.node.Engine().Finish() // before Progress, which then covers the last results
		p := r.node.Engine().Progress()
		now := osclock.Mono()
		// Waiting for a commit is no stall, so the first failure after it restarts the wait.
		if p.Moved != moved.Moved || p.Failing != "" && !failed {
			movedAt, failed = now, p.Failing != ""
		}
		if p.Blocked == 0 || p.Read != moved.Read {
			blockedSince = now // retries of the blocked line may emit its good rows again, and do not prolong the wait
		}
		if p.Waiting == "" || p.Moved != moved.Moved {
			starvedSince = now
		}
		if p.SinkWait > 0 && o.piped.Load() && outputPaused() {
			pausedAt = now
		}
		moved = p
		switch {
		case len(r.node.Engine().Failures()) > 0 || r.node.Err() != nil:
			return nil // runFile tells them, with those of the drain
		case p.Finite > 0 && p.Finished == p.Finite && !p.Busy && emitted:
			return nil
		case p.Finite > 0 && p.Blocked > 0 && p.Finished+p.Blocked == p.Finite && !p.Busy && now.Sub(blockedSince) >= blockedAfter:
			return r.blocked()
		case p.Failing != "" && o.piped.Load() && outputGone():
			return errOutputClosed
		case p.Finite > 0 && p.RefusedFile != "" && now.Sub(movedAt) >= blockedAfter:
			return fmt.Errorf("%w on an unusable output file: %s", errStalled, p.RefusedFile)
		case now.Sub(starvedSince) >= blockedAfter:
			return fmt.Errorf("%w: %s", errStalled, p.Waiting)
		case p.Failing != "" && now.Sub(movedAt) >= stuckAfter:
			return fmt.Errorf("%w: %s", errStalled, p.Failing)
		case p.Finite > 0 && p.Ended+p.Blocked == p.Finite && p.SinkWait > o.drain && now.Sub(pausedAt) > o.drain:
			return errSinkTimeout
		}
		pause := watchEvery
		if p.Finite > 0 && p.Ended+p.Blocked == p.Finite {
			pause /= 5
			r.node.Engine().Flush() // no more rows come, so none waits for the end of a FLUSH EACH
		}
		if osclock.Wait(ctx, pause) != nil {
			return nil // a signal: drain and report
		}
	}
}

func (r *fileRun) blocked() error {
	for _, i := range r.node.Engine().Report().Ingestors {
		if i.Blocked != "" {
			text := fmt.Sprintf("INGESTOR %s is blocked: %s", i.Name, i.Blocked)
			fmt.Fprintln(stderr, "nervixd:", r.node.Engine().InUserTerms(text))
		}
	}
	return failed{}
}

// upload executes UPLOAD RESOURCE of the file. The directory is relative to the working directory, as in nervix.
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
	stored, err := r.node.UploadFolder(ctx, uploads.Request{Reference: reference, User: r.node.Operator(), Domain: domain, Resource: s.Resource.Name}, s.Directory.Value)
	if err != nil {
		return refuse(fault.CodeOf(err), err.Error())
	}
	r.log.Info("uploaded", "domain", domain, "resource", s.Resource.Name, "version", stored.Version, "files", stored.Files, "bytes", stored.Bytes)
	return nil
}
