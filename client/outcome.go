// SPDX-License-Identifier: Apache-2.0

package client

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/wire"
)

// Command is a statement for [Client.Execute].
type Command struct {
	// Text is the NSPL statement.
	Text string
	// Domain is the domain in which the statement runs. The default is Config.Domain.
	Domain string
	// Reference is the idempotency key, a UUIDv7 in its 36-character form. If it is empty, a new
	// one is generated. To learn the result of an uncertain command, repeat it with the same
	// reference, text and domain. A write to a table takes no reference.
	Reference string
	// JSON requests Outcome.Data, for statements that return data.
	JSON bool
	// Parameters is a JSON array with the values of $1, $2 and so on, or empty. An object such as
	// {"values": ["AP8="], "types": ["BYTES"]} also states what their strings stand for.
	Parameters string
}

// Disposition states how a command ended.
type Disposition string

// The dispositions of a command. Unknown means that the command may still take effect; repeat it
// with the same reference to learn the result.
const (
	Completed Disposition = "completed"
	Failed    Disposition = "failed"
	Unknown   Disposition = "unknown"
)

// Outcome is the result of a command.
type Outcome struct {
	Disposition Disposition
	Reference   string
	// AlreadyExisted reports that CREATE IF NOT EXISTS found the object.
	AlreadyExisted bool
	// Recovered reports that this is the recorded result of an earlier attempt with the same
	// reference.
	Recovered bool
	// Text is the human-readable result. Data is the result as JSON, or empty.
	Text string
	Data string
	// Statements holds the result of each statement of a transaction. If there are more than 1,024,
	// it holds the first 1,023 and the last.
	Statements  []StatementResult
	Diagnostics fault.Diagnostics
	// Domain is the domain the command ran in.
	Domain      string
	Transaction Transaction
	// Cause explains why the disposition is Unknown.
	Cause string
	// Commit reports which statements of a transaction were applied, because a transaction as a
	// whole is not atomic. It is set only for a COMMIT that began to apply statements and has
	// finished, successfully or not.
	Commit *Commit
	// Warnings concern the tables and views that a query or write has read. Those with the codes "point.taken"
	// and "point.not_taken" concern the restore point before a statement.
	Warnings []Warning
}

// Commit is the result of a COMMIT. If an operation fails, the earlier steps remain applied and the
// later ones are not attempted.
type Commit struct {
	// Applied is the number of operations that remain applied: those numbered 1 to Applied.
	Applied int
	// Failed is the number of the operation that failed, or zero if all were applied.
	Failed int
	// Operations has one entry for each queued statement, in order. If there are more than 1,024,
	// it has only the one that failed.
	Operations []Operation
}

// Fate states whether an [Operation] was applied.
type Fate string

// The possible results of an operation.
const (
	FateApplied    Fate = "applied"
	FateFailed     Fate = "failed"
	FateNotApplied Fate = "not_applied"
)

// Operation is one queued statement of a transaction, after COMMIT.
type Operation struct {
	Number int // from 1
	Fate   Fate
	Text   string
	// Diagnostics explain why the operation failed. They have no source location.
	Diagnostics fault.Diagnostics
}

// StatementResult is the result of one statement in an [Outcome].
type StatementResult struct {
	Index          int
	Disposition    Disposition
	AlreadyExisted bool
	Text, Data     string
}

// Transaction describes the transaction of the session. State is "open", "committing", "committed",
// "failed", "reverted" or "expired", or empty if there is no transaction.
type Transaction struct{ State, Reference string }

// Domain describes a domain. Pace is "paced" or "unpaced", or empty if the node is too old to
// report it. PeriodNS and SkewNS are in nanoseconds and apply to a paced domain. StartVersion is
// the domain's generation, which identifies its last START.
type Domain struct {
	Name, Status, Pace string
	PeriodNS, SkewNS   uint64
	StartVersion       uint64
}

// Status is the state of the node that serves the session.
type Status struct {
	Node        string
	Incarnation uint64
	Revision    uint64
	Role        string
	Connectors  []Connector
}

// Connector describes a connector process of a node.
type Connector struct {
	Kind     string
	PID      uint64
	State    string
	Restarts uint64
	// Reason explains why the process is not running, shortened to one line. It is empty if the
	// process is running or is not needed.
	Reason string
	// Domain is the domain that the process serves. It is empty for a process that several domains
	// share, and for a domain that the user may not see.
	Domain string
	// Version is empty if the connector declares none.
	Version string
}

func outcomeOf(o wire.CommandOutcome) Outcome {
	out := Outcome{Disposition: Disposition(o.Disposition.String()), Reference: o.Reference, AlreadyExisted: o.AlreadyExisted,
		Recovered: o.Recovered, Text: o.Text, Data: o.Data, Diagnostics: o.Diagnostics, Domain: o.Domain,
		Transaction: Transaction{o.Transaction.State.String(), o.Transaction.Reference}, Cause: o.UnknownCause.String(),
		Commit: commitOf(o.Commit), Warnings: o.Warnings}
	for _, s := range o.Statements {
		out.Statements = append(out.Statements, StatementResult{Index: int(s.Index), Disposition: Disposition(s.Disposition.String()),
			AlreadyExisted: s.AlreadyExisted, Text: s.Text, Data: s.Data})
	}
	return out
}

func commitOf(r *wire.CommitReport) *Commit {
	if r == nil {
		return nil
	}
	c := &Commit{Applied: int(r.Applied), Failed: int(r.Failed)}
	for _, o := range r.Operations {
		c.Operations = append(c.Operations, Operation{Number: int(o.Number), Fate: Fate(o.Fate.String()), Text: o.Text, Diagnostics: o.Diagnostics})
	}
	return c
}

func statusOf(r wire.StatusReport) Status {
	s := Status{Node: r.Node, Incarnation: r.Incarnation, Revision: r.Revision, Role: r.Role}
	for _, c := range r.Connectors {
		state, reason, _ := strings.Cut(c.State, ": ") // the node appends the reason, if there is one
		s.Connectors = append(s.Connectors, Connector{
			Kind: c.Kind, PID: c.PID, State: state, Restarts: c.Restarts, Reason: reason, Domain: c.Domain, Version: c.Version,
		})
	}
	return s
}
