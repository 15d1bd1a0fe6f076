// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"

	"github.com/reeflective/readline"
	"golang.org/x/term"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

const shellHelp = `End a statement with ; and press Enter. A single line needs no ;.

  Tab          complete a keyword, name or path
  Up, Down     browse the history; Ctrl-R searches it
  Ctrl-C       clear the input, or cancel the running statement
  Ctrl-D       leave; so do exit and quit

  LIST DOMAINS;                     USE name;
  LIST RELAYS;                      DESCRIBE RELAY name;
  CREATE SUBSCRIPTION s TO relay;   DELETE SUBSCRIPTION s;
`

// interactive reports whether a run without statements can open the shell. The line editor uses the
// standard streams of the process directly.
func interactive(t terminal) bool {
	return t.in == io.Reader(os.Stdin) && term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stdout.Fd()))
}

// terminalWidth returns the number of columns of the terminal, or 80 if it does not report any.
func terminalWidth() int {
	if width, _, err := term.GetSize(int(os.Stdout.Fd())); err == nil && width > 0 {
		return width
	}
	return 80
}

// shell is an interactive session.
type shell struct {
	options options
	client  *client.Client
	// batch carries the domain and the transaction from one input to the next.
	batch   batch
	editor  *readline.Shell
	history *history
	streams streams
	watcher watcher

	mu     sync.Mutex
	cancel context.CancelFunc // of the running input; nil at the prompt
}

func runShell(ctx context.Context, t terminal, o options) error {
	if o.atomic || o.reference != "" {
		return usage("--atomic and --reference need statements from -c or -f")
	}
	path, login, err := readContext(t, o)
	if err != nil {
		return badContext(err)
	}
	c, err := dial(ctx, path, login)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	ctx = context.WithoutCancel(ctx) // the shell outlives Ctrl-C
	s := &shell{options: o, client: c, batch: batch{print: printer{t, o.format}, domain: string(o.selected())}}
	s.history = openHistory(historyPath(t.getenv), s.batch.print.notef)
	s.editor = s.newEditor(ctx)
	s.streams.open(ctx, c, s.editor.Hint.SetTransient)
	defer s.streams.close()
	s.watcher.events = &s.streams.events
	s.watcher.dial = func(ctx context.Context) (*client.Client, error) { return dial(ctx, path, login) }
	s.streams.readers.Go(func() { s.watcher.run(s.streams.ctx) })
	defer s.handleSignals()()

	fmt.Fprintf(t.out, "Connected to node %s. Type help for keys, or exit to leave.\n", c.Node())
	for {
		s.watcher.selectDomain(s.batch.domain)
		s.editor.Hint.ClearTransient()
		s.streams.events.flush(t.out)
		text, err := s.editor.Readline()
		if errors.Is(err, readline.ErrInterrupt) {
			continue
		} else if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		switch command := shellCommand(text); {
		case err != nil || command == "exit":
			if s.batch.open {
				s.batch.print.notef("the open transaction was reverted")
			}
			return nil
		case command == "help":
			fmt.Fprint(t.out, shellHelp)
		default:
			s.history.add(text)
			s.run(ctx, text)
		}
	}
}

// shellCommand returns "exit" or "help" if text is a command of the shell itself, and "" otherwise.
func shellCommand(text string) string {
	switch strings.ToLower(strings.Trim(text, " \t\n;")) {
	case "exit", "quit", `\q`:
		return "exit"
	case "help", "?", `\?`:
		return "help"
	}
	return ""
}

func (s *shell) newEditor(ctx context.Context) *readline.Shell {
	e := readline.NewShell()
	for name, value := range map[string]bool{
		// With other values, typed characters outside ASCII disappear.
		"convert-meta": false, "input-meta": true, "output-meta": true,
		// The editor would wait forever for a terminal that does not report its cursor.
		"cursor-position-probe":  false,
		"enable-bracketed-paste": true, "revert-all-at-newline": true, "multiline-column": true,
	} {
		_ = e.Config.Set(name, value) // never fails
	}
	e.Keymap.Register(map[string]func(){"complete-nspl": func() { s.complete(ctx) }})
	for _, keymap := range []string{"emacs", "vi-insert"} {
		_ = e.Config.Bind(keymap, "\t", "complete-nspl", false)
	}
	e.Prompt.Primary(s.prompt)
	e.Prompt.Secondary(func() string { return "..." })
	e.History.Add("history", s.history)
	e.AcceptMultiline = func(line []rune) bool { return inputEnds(string(line)) }
	e.PasteTransformer = plain.Text
	return e
}

func (s *shell) prompt() string {
	prompt := "nervix"
	if s.batch.domain != "" {
		prompt += "[" + plain.Line(s.batch.domain) + "]"
	}
	if _, state := s.watcher.transaction(); state == "COMMITTING" {
		prompt += " committing"
	} else if state == "OPEN" || s.batch.open {
		prompt += " tx"
	}
	return prompt + "> "
}

// inputEnds reports whether Enter runs text, instead of beginning a new line.
//
// The first lines of a long statement are often valid by themselves. Such input therefore needs a
// semicolon, or an empty line at its end.
func inputEnds(text string) bool {
	var last lex.Token
	for t := lex.First(text, 0); t.Kind != lex.EOF; t = lex.After(text, t) {
		last = t
	}
	switch {
	case last.Problem.Unclosed:
		return false
	case last.Span.Length == 0, last.Kind == lex.Sign && last.Text == ";", shellCommand(text) != "":
		return true
	case last.Kind == lex.Invalid && strings.HasSuffix(strings.TrimSpace(text), ";"): // inside an unclosed quote
		return true
	}
	statements, bad := parse.Text(text)
	if lineStart := strings.LastIndexByte(text, '\n') + 1; lineStart > 0 {
		return len(bad) == 0 && strings.TrimSpace(text[lineStart:]) == ""
	}
	if last.InSQL() && len(bad) == 0 { // a view is never created from its first line alone
		query, ok := statements[len(statements)-1].Stmt.(*ast.QueryStatement)
		return ok && query.Query.Selects[0].From != nil
	}
	return len(bad) == 0 || bad[0].Span.Offset < last.Span.End() // more lines cannot fix such an error
}

// handleSignals lets SIGINT cancel the running input. SIGTERM and SIGHUP end the process, because the
// editor cannot be interrupted.
func (s *shell) handleSignals() (stop func()) {
	signals, done := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	state, _ := term.GetState(int(os.Stdin.Fd()))
	go func() {
		defer close(done)
		for sig := range signals {
			if sig != os.Interrupt {
				_ = s.client.Close() // so that the node ends the transaction and the subscriptions at once
				if state != nil {
					_ = term.Restore(int(os.Stdin.Fd()), state)
				}
				fmt.Print("\x1b[?2004l\n") // ends bracketed paste
				os.Exit(exitFailed)
			}
			s.mu.Lock()
			if s.cancel != nil {
				s.cancel()
			}
			s.mu.Unlock()
		}
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
		<-done
	}
}

func (s *shell) setCancel(cancel context.CancelFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancel = cancel
}

// run executes one input up to its first failure.
func (s *shell) run(ctx context.Context, text string) {
	b := &s.batch
	src, defects := parseSource(text)
	if len(defects) > 0 {
		b.print.defects(src, defects)
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.setCancel(cancel)
	defer s.setCancel(nil)
	b.source, b.altered = src, nil
	for i := range src.statements {
		r := s.execute(ctx, i+1)
		_ = b.print.result(src, r) // the next read reports a terminal that is gone
		if !r.completed() && (r.final || s.options.onError != "continue") {
			b.stopped(i + 1)
			break
		}
	}
	b.print.staleContext(s.options, b.altered)
}

func (s *shell) execute(ctx context.Context, statement int) result {
	b := &s.batch
	p := b.source.statements[statement-1]
	if text, handled, err := s.streams.execute(ctx, b.domain, p.Stmt, b.source.textOf(p)); handled {
		r := result{statement: statement, parsed: p, disposition: client.Completed, text: text}
		if err != nil {
			r.disposition, r.text = client.Failed, ""
			r.diagnostics = b.source.locate(p, fault.Diagnostics{streamFailure(err)})
		}
		return r
	}
	domain, open := b.domain, b.open
	asTable := b.print.format == formatTable && tabular(p.Stmt)
	if b.node = s.client; asTable {
		b.node = dataNode{s.client}
	}
	r := b.execute(ctx, statement)
	if _, use := p.Stmt.(*ast.Use); use && !r.completed() {
		// The prompt keeps its domain. The rest of the input was meant for another, so it must not run.
		b.domain, r.final = domain, true
	}
	if len(r.diagnostics) > 0 && r.diagnostics[0].Code == fault.CLICancelled {
		b.open = open
	}
	s.followCommit(ctx, r, open)
	if asTable && r.completed() && r.data != "" {
		r.text, r.data = renderTables(r.data, terminalWidth()), ""
	}
	return r
}

// followCommit has the watcher track a COMMIT that was interrupted or timed out, until the transaction
// ends. wasOpen is whether the session held one before the statement.
func (s *shell) followCommit(ctx context.Context, r result, wasOpen bool) {
	id, _ := s.watcher.transaction()
	switch r.parsed.Stmt.(type) {
	case *ast.Commit, *ast.Revert:
		if r.disposition == client.Unknown && (wasOpen || id != "") {
			s.batch.open = false // the prompt shows the replicated state instead
			s.watcher.follow(s.batch.transaction)
			s.watcher.pollTransaction(context.WithoutCancel(ctx))
		} else if r.completed() {
			s.watcher.follow("")
		}
	}
}

// dataNode asks for results as JSON.
type dataNode struct{ *client.Client }

// Execute implements node.
func (n dataNode) Execute(ctx context.Context, c client.Command) (client.Outcome, error) {
	c.JSON = true
	return n.Client.Execute(ctx, c)
}
