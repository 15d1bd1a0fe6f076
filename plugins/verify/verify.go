// SPDX-License-Identifier: Apache-2.0

// Package verify checks that a connector of any kind keeps the promises of the connector protocol. It
// runs the connector under the supervisor that a node uses, against the real system behind it, and
// compares with what two commands of the user's feed and read.
package verify

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/checklist"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// Load asks a program for the descriptor of a kind. The program serves one kind, or takes the kind as
// its argument as nervix-connectors does, or is nervixd.
func Load(ctx context.Context, program, kind string) (supervise.Installed, error) {
	path, err := filepath.Abs(program)
	if err != nil {
		return supervise.Installed{}, err
	}
	var first error
	for _, arguments := range [][]string{nil, {kind}, {"connector", kind}} {
		text, err := Command(slices.Concat([]string{path}, arguments, []string{"--descriptor"})).run(ctx, "")
		if err != nil {
			if first == nil {
				first = fmt.Errorf("it prints no descriptor of the kind %q: %w", kind, err)
			}
			continue
		}
		d, err := descriptor.Parse([]byte(text))
		if err == nil && d.Kind != kind {
			err = fmt.Errorf("it is the connector %q, but the configuration is for %q", d.Kind, kind)
		}
		prepare := func(c *exec.Cmd) { c.Args = append([]string{path}, arguments...) }
		return supervise.Installed{Descriptor: d, Path: path, DescriptorPath: path, Prepare: prepare}, err
	}
	return supervise.Installed{}, first
}

// check is one step of a scenario. Each step continues from the state that the previous one left.
type check struct {
	name, title string
	requirement string // for Finding.Requirements; it may be empty
	run         func(context.Context) error
}

// notApplicable is the result of a check that cannot be made, with the reason.
type notApplicable string

func (n notApplicable) Error() string { return string(n) }

// subject is a connector under test.
type subject struct {
	Config
	host       *supervise.Host
	descriptor descriptor.Descriptor
	// id marks the records of this run, since the system may still hold those of earlier runs.
	id     string
	marker *regexp.Regexp
}

var lineFormat = codec.Format{Name: "json"}

// Run checks the connector of c.Kind, which host must have, and gives each check the timeout. It kills
// the connector's process several times.
//
// Each trait that the descriptor declares gets a finding, which does not apply if there is no check for it.
func Run(ctx context.Context, host *supervise.Host, c Config, timeout time.Duration) *checklist.Report {
	s := &subject{Config: c, host: host, id: "nervix-verify-" + rand.Text()[:10]}
	s.descriptor, _ = host.Descriptor(c.Kind)
	s.marker = regexp.MustCompile(s.id + `-([0-9]+)`)
	report := new(checklist.Report)
	source, sink := &source{subject: s}, &sink{subject: s}
	for _, side := range []struct {
		checks            []check
		close             func(context.Context) error
		exists, requested bool
	}{
		{source.checks(), source.close, s.descriptor.Source != nil, c.Source != nil},
		{sink.checks(), sink.close, s.descriptor.Sink != nil, c.Sink != nil},
	} {
		var blocked error
		if !side.exists && side.requested {
			blocked = errors.New("the configuration has options for this side, which the connector lacks")
		} else if !side.requested {
			blocked = notApplicable("the configuration has no options for this side")
		}
		runChecks(ctx, report, side.checks, blocked, timeout)
		closing, cancel := osclock.WithTimeout(ctx, timeout)
		_ = side.close(closing) // only still open after a failed check
		cancel()
	}
	listUnchecked(report, s.descriptor)
	return report
}

// runChecks runs a scenario up to its first failure. If blocked is not nil, it is the result of the
// first check.
func runChecks(ctx context.Context, report *checklist.Report, scenario []check, blocked error, timeout time.Duration) {
	for _, c := range scenario {
		err := blocked
		if err == nil {
			bounded, cancel := osclock.WithTimeout(ctx, timeout)
			err = c.run(bounded)
			cancel()
		}
		f := checklist.Finding{Check: c.name, Title: c.title, Outcome: checklist.Holds, Requirements: []string{}}
		if c.requirement != "" {
			f.Requirements = append(f.Requirements, c.requirement)
		}
		if _, skipped := errors.AsType[notApplicable](err); skipped {
			f.Outcome, f.Detail = checklist.NotApplicable, err.Error()
		} else if err != nil {
			f.Outcome, f.Detail, blocked = checklist.Fails, err.Error(), notApplicable(c.name+" failed")
		}
		report.Findings = append(report.Findings, f)
	}
}

// record returns the n-th test record, a JSON object on one line.
func (s *subject) record(n int, text string) string {
	return fmt.Sprintf(`{"id":"%s-%d","text":"%s"}`, s.id, n, text)
}

// numbers returns the numbers of this run's records in text. Connectors may wrap or convert a record,
// so only its marker is looked for.
func (s *subject) numbers(text string) (all []int) {
	for _, match := range s.marker.FindAllStringSubmatch(text, -1) {
		n, _ := strconv.Atoi(match[1])
		all = append(all, n)
	}
	return all
}

// signal sends a signal to the connector's process.
func (s *subject) signal(signal syscall.Signal) error {
	for _, status := range s.host.Status() {
		if status.Kind == s.Kind && status.PID > 0 {
			return syscall.Kill(status.PID, signal)
		}
	}
	return errors.New("the connector is not running")
}

// inbox passes the events of a session to the goroutine of the checks.
type inbox struct {
	events chan any
	closed chan struct{} // later events are discarded
}

func newInbox() inbox { return inbox{make(chan any, 1024), make(chan struct{})} }

func (b inbox) put(event any) {
	select {
	case b.events <- event:
	case <-b.closed:
	}
}

// take returns the next event. trouble, the last failure that the connector reported, explains a timeout.
func (b inbox) take(ctx context.Context, trouble string) (any, error) {
	select {
	case event := <-b.events:
		return event, nil
	case <-ctx.Done():
		if trouble != "" {
			return nil, fmt.Errorf("timed out; the connector last reported: %s", trouble)
		}
		return nil, errors.New("timed out")
	}
}
