// SPDX-License-Identifier: Apache-2.0

package control

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/registry"
)

// Request is NSPL text sent by a session. Request and Outcome travel between nodes as JSON, so
// their field names are part of the peer protocol.
type Request struct {
	// Reference is the idempotency key. If it is zero, one is generated and returned in the Outcome.
	Reference ident.Reference
	User      ident.Name   // authenticated
	Domain    ident.Domain // selected by USE; empty for none
	Text      string
	// Login is the user who has logged in, if SET ROLE has made User another role.
	Login ident.Name `json:",omitempty"`
	// Transaction is the open transaction the session is bound to; zero for none.
	Transaction ident.Reference
	// Attach takes Transaction over from a lost session.
	Attach bool
	// Preview and Preconditions apply only to COMMIT.
	Preview       Preview                `json:",omitzero"`
	Preconditions []planner.Precondition `json:",omitempty"`
	// RecordPreconditions stores those of the statements that the request queues, for their COMMIT. It
	// must not be set before registry.State.Upgraded.
	RecordPreconditions bool `json:",omitempty"`
	// LockTimeout, unless it is 0, limits the wait of a change for another one, and for its operators to drain.
	LockTimeout time.Duration `json:",omitempty"`
	// Session is the tag of the session whose temporary objects the request may name, if any. The node that
	// has the session checks that.
	Session string `json:"-"`
	// RowsChecked admits ast.AlterColumns. Only a session sets it, for the statements that it has generated.
	RowsChecked bool `json:"-"`
	// Draft, if set, makes a report show the uncommitted definitions of a session on this node.
	Draft *Draft `json:"-"`
}

// A Draft has the definitions of a domain as a transaction sees them.
type Draft struct {
	Domain *registry.Domain
	// Inspect replaces the Inspector of the domain's owner.
	Inspect func(ast.Statement) (Inspection, error)
}

// Disposition is what is known about the effect of a request.
type Disposition uint8

// The dispositions. After Unknown, sending the request again with its reference returns the result.
const (
	Completed Disposition = 1
	Failed    Disposition = 2
	Unknown   Disposition = 3
)

func (d Disposition) String() string {
	switch d {
	case Completed:
		return "completed"
	case Failed:
		return "failed"
	default:
		return "unknown"
	}
}

// StatementOutcome is the result of one statement of a request.
type StatementOutcome struct {
	Number         int // from 1, in written order
	Disposition    Disposition
	Text           string
	JSON           []byte // data of an inspection that asked for JSON, or of a change that has some
	AlreadyExisted bool
	// Operation is the operation number that a queued statement got; zero otherwise.
	Operation   uint32
	Diagnostics fault.Diagnostics
}

// Outcome is the result of a request. Text, Notices, Pending, Affected, JSON, AlreadyExisted and
// Diagnostics are those of the last statement that was attempted. Statements lists the first 1,023
// attempted statements and the last.
//
// Text is for people. Decide by the other fields.
type Outcome struct {
	Disposition    Disposition
	Reference      ident.Reference
	AlreadyExisted bool
	Text           string
	JSON           []byte
	Statements     []StatementOutcome
	Diagnostics    fault.Diagnostics
	// Domain and Transaction are what the session has selected and bound after the request.
	Domain      ident.Domain
	Transaction ident.Reference
	// Commit has the result of each operation if the last statement is an admitted COMMIT.
	Commit *CommitReport
	// Recovered is set if the outcome comes from an earlier execution of the same reference.
	Recovered bool
	// Warnings concern the tables and views that a query or write has read, or the restore points that
	// the statements have taken.
	Warnings []fault.Warning
	// Notices are also rendered as the last lines of Text, or else are among Warnings.
	Notices []registry.Notice `json:",omitempty"`
	// Pending means that the change is committed, but takes effect only once the domain has run and
	// its views have caught up.
	Pending bool `json:",omitempty"`
	// Affected is the number of dead letters that a REPLAY or DELETE has changed.
	Affected int64 `json:",omitempty"`
}

// maxListed bounds the lists in an Outcome so that it fits in a frame.
const maxListed = 1024

// Code returns the code of the first diagnostic, or "".
func (o Outcome) Code() fault.Code {
	if len(o.Diagnostics) == 0 {
		return ""
	}
	return o.Diagnostics[0].Code
}

// Cause returns the cause of the first diagnostic, or "".
func (o Outcome) Cause() fault.Cause { return fault.CauseOf(o.Diagnostics.Err()) }

// outcome combines the responses to the request's statements, and renders their text.
func (req Request) outcome(responses ...response) Outcome {
	out := Outcome{Reference: req.Reference, Domain: req.Domain, Transaction: req.Transaction, Recovered: len(responses) > 0}
	for i, a := range responses {
		text := render(a.text, a.notices)
		out.Statements = out.Statements[:min(i, maxListed-1)]
		out.Statements = append(out.Statements, StatementOutcome{
			Number: i + 1, Disposition: a.disposition(), Text: text, JSON: a.json, AlreadyExisted: a.alreadyExisted,
			Operation:   a.operation,
			Diagnostics: a.diagnostics,
		})
		out.Disposition, out.Text, out.JSON = a.disposition(), text, a.json
		out.Notices, out.Pending, out.Affected = a.notices, a.pending(), a.affected
		out.AlreadyExisted, out.Diagnostics, out.Commit = a.alreadyExisted, a.diagnostics, a.commit
		out.Warnings = append(out.Warnings, pointWarnings(a.notices)...)
		out.Recovered = out.Recovered && a.recovered
		if a.domain != "" {
			out.Domain = a.domain
		}
	}
	return out
}

// response is the result of one statement.
type response struct {
	text           string
	notices        []registry.Notice // follow the text
	affected       int64
	json           []byte
	alreadyExisted bool
	operation      uint32
	diagnostics    fault.Diagnostics
	unknown        bool
	recovered      bool
	domain         ident.Domain    // set by USE
	transaction    ident.Reference // set by BEGIN
	commit         *CommitReport   // of COMMIT
	ended          bool            // the bound transaction is over
}

func (a response) disposition() Disposition {
	switch {
	case a.unknown:
		return Unknown
	case len(a.diagnostics) > 0:
		return Failed
	default:
		return Completed
	}
}

func reject(stage fault.Stage, code fault.Code, span fault.Span, message string) response {
	return response{diagnostics: fault.Diagnostics{diagnosticAt(stage, code, span, message)}}
}

func uncertain(why string) response {
	return response{unknown: true, diagnostics: fault.Diagnostics{diagnostic(fault.StageApply, fault.ControlUncertain,
		why+"; it is not known whether the command took effect")}}
}

// diagnostic returns a diagnostic with the default hint of its code and no location.
func diagnostic(stage fault.Stage, code fault.Code, message string) fault.Diagnostic {
	return fault.Diagnostic{Stage: stage, Code: code, Message: message, Hint: fault.Lookup(code).Hint}
}

func diagnosticAt(stage fault.Stage, code fault.Code, span fault.Span, message string) fault.Diagnostic {
	return fault.At(stage, code, span, message, fault.Lookup(code).Hint)
}

// fromError converts err to diagnostics, using fallback if it has no code.
func fromError(stage fault.Stage, fallback fault.Code, err error) fault.Diagnostics {
	var list fault.Diagnostics
	if errors.As(err, &list) && len(list) > 0 {
		return list
	}
	code := fault.CodeOf(err)
	if code == "" {
		code = fallback
	}
	message := strings.TrimSuffix(err.Error(), " ["+string(code)+"]")
	return fault.Diagnostics{diagnostic(stage, code, message).WithCause(fault.CauseOf(err))}
}

// call is one statement together with the identity under which it is committed.
type call struct {
	reference     ident.Reference
	user          ident.Name
	domain        ident.Domain
	digest        registry.Digest
	span          fault.Span
	stmt          ast.Statement
	transaction   ident.Reference // the open transaction of the session
	preview       Preview
	preconditions []planner.Precondition
	draft         *Draft         // set only for a report
	rest          []parse.Parsed // the request from this statement on
	waiters       *atomic.Int32  // the clients that wait for the request

	recordPreconditions bool
	lockTimeout         time.Duration
	// undo is nil unless the statement restores a table or view.
	undo *undo
}

// sign sets the identity of cmd to that of the statement.
func (h call) sign(cmd *registry.Command) *registry.Command {
	cmd.Reference, cmd.User, cmd.Domain, cmd.Digest = h.reference, h.user, h.domain, h.digest
	return cmd
}

// drafts reports whether the statement changes only an open transaction, so that nothing is installed.
func (h call) drafts() bool {
	_, commits := h.stmt.(*ast.Commit)
	return ast.TraitsOf(h.stmt).Class == ast.ClassBegin || !h.transaction.IsZero() && !commits
}

// response converts a stored outcome. The first response is built this way too, so a retry gets the
// same one.
func (h call) response(o registry.Outcome) response {
	a := storedResponse(o)
	a.alreadyExisted, a.operation = o.AlreadyExisted, o.Position
	if o.Data != "" {
		a.json = []byte(o.Data)
	}
	if o.Failed() {
		a.fail(o.Diagnostics)
		if len(a.diagnostics) == 0 {
			a.diagnostics = fault.Diagnostics{diagnosticAt(fault.StageApply, o.Code, h.span, o.Text)}
		}
	}
	switch h.stmt.(type) {
	case *ast.Begin:
		if !o.Failed() {
			a.transaction = o.Transaction
		}
	case *ast.Commit, *ast.Revert:
		a.ended = !o.Failed() || endsTransaction(o.Code)
	}
	return a
}

func endsTransaction(code fault.Code) bool {
	switch code {
	case fault.TransactionFailed, fault.TransactionUnknown, fault.TransactionState, fault.TransactionOwner:
		return true
	default:
		return false
	}
}

// failure returns the response for err, located at the statement.
func (h call) failure(err error) response {
	return response{diagnostics: h.locate(fromError(fault.StageApply, fault.NodeFailed, err)),
		unknown: fault.Has(err, fault.ControlUncertain)}
}

// locate points the diagnostics at the whole statement.
func (h call) locate(list fault.Diagnostics) fault.Diagnostics {
	for i := range list {
		list[i].Located, list[i].Span = true, h.span
	}
	return list
}

// digestOf identifies statement i of a request, to detect a reference that is reused for something
// else. A single statement is identified by its canonical text; one in a transaction by the exact
// request text, its index and the transaction. Passwords are left out, because digests are stored
// and passwords can be guessed from them.
func digestOf(req Request, list []parse.Parsed, i int) registry.Digest {
	k := ast.TraitsOf(list[i].Stmt).Class
	if len(list) == 1 && req.Transaction.IsZero() && k != ast.ClassBegin {
		text := print.Redacted(list[i].Stmt)
		if conditional(list[i].Stmt) {
			text += " IF NOT EXISTS"
		}
		return sha256.Sum256([]byte("statement\x00" + text))
	}
	b := append([]byte("request\x00"), req.Transaction[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(i))
	return sha256.Sum256(append(b, redactedText(req.Text, list)...))
}

func conditional(s ast.Statement) bool {
	switch one := s.(type) {
	case *ast.CreateUser:
		return one.IfNotExists
	case *ast.CreateRole:
		return one.IfNotExists
	case ast.Definition:
		return one.Head().IfNotExists
	}
	return false
}

// redactedText returns text unless it contains a password. Such requests are rejected earlier; this
// is a second line of defense.
func redactedText(text string, list []parse.Parsed) string {
	for _, p := range list {
		switch p.Stmt.(type) {
		case *ast.CreateUser, *ast.AlterUser, *ast.CreateRole, *ast.AlterRole:
			return print.Redacted(p.Stmt)
		}
	}
	return text
}

// subReference derives the reference of statement i from that of its request, keeping the timestamp.
func subReference(r ident.Reference, i int) ident.Reference {
	if i == 0 {
		return r
	}
	sum := sha256.Sum256(binary.BigEndian.AppendUint32(r[:], uint32(i)))
	return ident.NewReference(r.UnixMilli(), [10]byte(sum[:10]))
}

// count formats a quantity, such as "1 statement" or "3 statements".
func count(n uint32, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return strconv.FormatUint(uint64(n), 10) + " " + thing
}

func marshal(v any) []byte {
	b, _ := json.Marshal(v) // callers pass only types that always encode
	return b
}
