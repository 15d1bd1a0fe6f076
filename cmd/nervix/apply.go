// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/internal/desired"
)

const applyHelp = `Create or update the domains in FILE to match it. Use - to read standard input.

apply creates missing objects and replaces changed ones, in one transaction per domain. A running
domain is changed without a restart, and sources keep their positions. Objects that are not in the
file are kept unless you pass --prune. It drops them, except that an object that differs from a new
one only in its name is renamed and keeps its state. START or STOP in the file sets the desired
state; a stopped domain is started with KEEP STATE.

Use --plan to see every change, pause and state reset first.

Exit codes: 0 done or nothing to do; 1 rejected or failed; 2 usage or syntax error, or a command such
as BEGIN, ALTER or DROP in the file; 3 outcome unknown (run it again); 4 cannot connect;
5 authentication failed; 6 --plan found changes.`

// application is one run of apply.
type application struct {
	batch
	planOnly, prune, restart bool
	changes                  int
}

func applyCommand(t terminal, o *options) *cobra.Command {
	var a application
	c := &cobra.Command{
		Use:   "apply FILE",
		Short: "Create or update pipelines to match a file",
		Long:  applyHelp,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) != 1 {
				return usage("apply takes one file")
			}
			a.print = printer{terminal: t, format: o.format}
			if a.source, err = a.print.readSource(args[0], expandSource); err != nil {
				return err
			}
			program, errs := desired.Read(a.source.statements, o.selected())
			if len(errs) > 0 {
				a.print.defects(a.source, a.source.numbered(errs))
				return exit(exitUsage, "nothing was sent")
			}
			session, err := connect(cmd.Context(), t, *o)
			if err != nil {
				return err
			}
			defer func() { _ = session.Close() }()
			a.node = session
			return a.apply(cmd.Context(), program)
		},
	}
	c.Flags().BoolVar(&a.planOnly, "plan", false, "print what would be done and change nothing")
	c.Flags().BoolVar(&a.prune, "prune", false, "drop or rename objects that are not in the file, in the domains that it names")
	c.Flags().BoolVar(&a.restart, "restart", false, "stop and restart a domain to change it, for example if it cannot drain")
	return c
}

// apply plans everything before it changes anything.
func (a *application) apply(ctx context.Context, program *desired.Program) error {
	users, err := a.planUsers(ctx, program)
	plans := make([]desired.Plan, len(program.Domains))
	for i := 0; i < len(plans) && err == nil; i++ {
		checksumUploads(ctx, program.Domains[i].Uploads)
		plans[i], err = a.plan(ctx, program.Domains[i])
	}
	for i := 0; i < len(plans) && err == nil; i++ {
		err = a.applyDomain(ctx, program.Domains[i], plans[i])
	}
	if a.domain = ""; err == nil {
		err = a.each(ctx, users)
	}
	switch {
	case err != nil:
		return err
	case a.changes == 0:
		a.print.end("nothing to do")
	case a.planOnly:
		a.print.end(describe(a.changes, "change") + " planned; nothing was changed")
		return told(exitChanges)
	default:
		a.print.end(describe(a.changes, "change") + " applied")
	}
	return nil
}

func (a *application) planUsers(ctx context.Context, program *desired.Program) ([]desired.Step, error) {
	if len(program.Users)+len(program.Grants) == 0 {
		return nil, nil
	}
	var users []desired.User
	_, err := catalog{a.node}.ask(ctx, "", &ast.ShowGrants{}, &users)
	if err == nil && (len(users) == 0 || !program.NamesOnly(users[0].Name)) {
		if len(users) > 0 && !users[0].Admin {
			return nil, exit(exitFailed, "the file names other users, which needs the ADMIN privilege; "+
				"nothing was changed\n  hint: keep users and grants in a file of their own")
		}
		_, err = catalog{a.node}.ask(ctx, "", &ast.ListObjects{Kind: ident.KindUser}, &users)
	}
	steps, errs := program.PlanUsers(users)
	if err == nil && len(errs) > 0 {
		a.print.defects(a.source, a.source.numbered(errs))
		err = a.abort(exitFailed)
	}
	return steps, err
}

func checksumUploads(ctx context.Context, uploads []*desired.Upload) {
	for _, u := range uploads {
		var want string
		if u.Checksum != nil {
			want = u.Checksum.Value
		}
		var err error
		if u.Found, err = client.FolderChecksum(ctx, u.Directory.Value, want); err != nil {
			u.Unusable = reasonOf(err)
		}
		if path, err := client.ExpandHome(u.Directory.Value); err == nil {
			u.Files = os.DirFS(path)
		}
	}
}

func (a *application) plan(ctx context.Context, d *desired.Domain) (desired.Plan, error) {
	var have desired.Actual
	var existing ident.Domain
	found, err := catalog{a.node}.domains(ctx, d.Name)
	if err == nil && len(found) > 0 {
		have, err = catalog{a.node}.domain(ctx, found[0])
		existing = d.Name
	}
	if err == nil {
		have.Connectors, err = catalog{a.node}.connectors(ctx, existing)
	}
	if err != nil {
		return desired.Plan{}, err
	}
	have.Restart = a.restart
	have.NoKeepState = existing != "" && !a.supportsKeepState(ctx, d.Name)
	have.SinkFails = func(emitter ident.Name) bool { return catalog{a.node}.sinkFails(ctx, d.Name, emitter) }
	var checksumErr error
	have.ModuleChecksum = func(m model.Module) string {
		checksum, err := catalog{a.node}.moduleChecksum(ctx, d.Name, m)
		checksumErr = cmp.Or(checksumErr, err)
		return checksum
	}
	plan, errs := d.Plan(have, a.prune)
	if checksumErr != nil { // the plan may reset state needlessly
		return plan, checksumErr
	}
	if len(errs) > 0 {
		a.print.defects(a.source, a.source.numbered(errs))
		return plan, a.abort(exitFailed)
	}
	return plan, nil
}

// supportsKeepState reports whether every node can execute START KEEP STATE. Version 0.3 cannot parse
// it, and a partly upgraded cluster rejects it.
func (a *application) supportsKeepState(ctx context.Context, domain ident.Domain) bool {
	out, _ := a.node.Execute(ctx, client.Command{Text: "EXPLAIN START KEEP STATE", Domain: string(domain)})
	return !slices.ContainsFunc(out.Diagnostics, func(d fault.Diagnostic) bool {
		return d.Code == fault.SyntaxUnexpected || d.Code == fault.ClusterUpgradePending
	})
}

func (a *application) abort(code int) error {
	switch {
	case code == exitUncertain:
		return exit(code, "run apply again to finish the remaining changes")
	case a.changes == 0:
		return exit(code, "nothing was changed")
	}
	return exit(code, "the listed changes stay applied; fix the cause and run apply again")
}

func (a *application) applyDomain(ctx context.Context, d *desired.Domain, plan desired.Plan) error {
	a.domain = string(d.Name)
	for _, w := range plan.Warnings {
		if a.planOnly || w.Code != fault.UDFTest { // the node runs the tests that the plan skips
			fmt.Fprint(a.print.err, a.source.warning(w))
		}
	}
	err := a.each(ctx, plan.Before)
	if err == nil && !a.planOnly && slices.ContainsFunc(plan.Before, func(s desired.Step) bool { return s.Action == desired.Send }) {
		if plan, err = a.plan(ctx, d); err == nil && len(plan.Before) > 0 {
			err = exit(exitFailed, "a directory or resource of domain %s changed concurrently; run apply again", d.Name)
		}
	}
	if err != nil {
		return err
	}
	return a.applyTransaction(ctx, plan)
}

// errUseFallback is returned by commit if the node asks for the fallback of a plan.
var errUseFallback = errors.New("the sinks must be replaced first")

// applyTransaction commits the transactions of a plan, unless only the plan is wanted, and reports its steps.
func (a *application) applyTransaction(ctx context.Context, plan desired.Plan) error {
	if plan.Repair != nil {
		if err := a.applyTransaction(ctx, *plan.Repair); err != nil {
			return err
		}
	}
	if !a.planOnly && len(plan.Transaction) > 0 {
		err := a.commit(ctx, plan)
		if errors.Is(err, errUseFallback) {
			return a.applyTransaction(ctx, *plan.Fallback)
		}
		if err != nil {
			return err
		}
	}
	return a.report(append(plan.Changes, plan.Kept...)...)
}

// each executes steps that cannot be part of a transaction, one request each.
func (a *application) each(ctx context.Context, steps []desired.Step) error {
	for _, s := range steps {
		switch {
		case a.planOnly || s.Action == desired.Keep:
		case s.Instead != nil:
			if out, err := a.send(ctx, print.Statement(s.Instead)); err != nil || out.Disposition != client.Completed {
				return a.failed(a.blame(ctx, desired.Operation{Statement: s.Instead, Origin: s.Origin}, out, err))
			}
		default:
			if r := a.execute(ctx, a.source.numberAt(s.Origin.Where())); !r.completed() {
				return a.failed(r)
			}
		}
		if err := a.report(s); err != nil {
			return err
		}
	}
	return nil
}

func (a *application) failed(r result) error {
	if err := a.print.result(a.source, r); err != nil {
		return err
	}
	return a.abort(r.exit)
}

// stepReport is a line of `nervix apply --format jsonl`.
type stepReport struct {
	Action desired.Action `json:"action"`
	Domain string         `json:"domain"`
	Kind   string         `json:"kind"`
	Name   ident.Name     `json:"name"`
	Note   string         `json:"note"`
}

// report prints and counts steps.
func (a *application) report(steps ...desired.Step) error {
	out := &bytes.Buffer{}
	for _, s := range steps {
		if s.Action.Changes() {
			a.changes++
		}
		if a.print.format == formatJSONL {
			_ = writeLine(out, stepReport{s.Action, a.domain, s.Kind.String(), s.Name, s.Note}) // a buffer takes all
			continue
		}
		line := s.String()
		if a.domain != "" {
			line = a.domain + ": " + line
		}
		fmt.Fprintln(out, line)
	}
	_, err := out.WriteTo(a.print.out)
	return err
}
