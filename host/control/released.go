// SPDX-License-Identifier: Apache-2.0

package control

import (
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
)

// Release 0.5 stores and sends notices and causes only as text. This file converts from and to that
// format, and is the only one of the package that parses messages. Its patterns have the wording of
// that release, and must not follow later changes.

// hintSeparator precedes the hint in ast.EndedGeneration.Reason.
const hintSeparator = "; hint: "

// splitHint returns the parts of an ast.EndedGeneration.Reason.
func splitHint(reason string) (message, hint string) {
	message, hint, _ = strings.Cut(reason, hintSeparator)
	return message, hint
}

var (
	releasedWarning = regexp.MustCompile(`^warning(?:\[([^]]+)\])?: (.*)`)
	releasedRebuild = regexp.MustCompile(`^VIEW (.+?): rebuild \(`)
	releasedRepeat  = regexp.MustCompile(`it repeats the rows of VIEW (.+); its sink keeps the old rows$`)
)

// releasedNotices splits the text of a response into its first line and a notice for each other line.
// It is the inverse of render.
func releasedNotices(response string) (text string, notices []registry.Notice) {
	lines := strings.Split(response, "\n")
	for _, line := range lines[1:] {
		n := registry.Notice{Text: line}
		if m := releasedWarning.FindStringSubmatch(line); m != nil {
			n = registry.Notice{Kind: registry.NoticeWarning, Code: fault.Code(m[1]), Text: m[2]}
			if strings.HasPrefix(n.Text, "the change takes effect once the domain has run") {
				n.Kind = registry.NoticePending
			}
		} else if m := releasedRebuild.FindStringSubmatch(line); m != nil {
			n.Kind, n.View = registry.NoticeRebuild, ident.Name(m[1])
		} else if m := releasedRepeat.FindStringSubmatch(line); m != nil {
			n.Kind, n.View = registry.NoticeRepeat, ident.Name(m[1])
		} else if strings.HasPrefix(line, "drop cascades to ") {
			n.Kind = registry.NoticeCascade
		}
		notices = append(notices, n)
	}
	return lines[0], notices
}

// storedResponse returns the text and the notices of a stored outcome of either format.
func storedResponse(o registry.Outcome) response {
	a := response{text: o.Text, notices: o.Notices}
	if len(a.notices) == 0 {
		a.text, a.notices = releasedNotices(o.Text)
	}
	return a
}

// FromReleasedLeader sets the fields that the outcome of a leader of release 0.5 lacks.
func FromReleasedLeader(out Outcome) Outcome {
	_, out.Notices = releasedNotices(out.Text)
	out.Pending = slices.ContainsFunc(out.Notices, isPendingNotice)
	out.Diagnostics = slices.Clone(out.Diagnostics)
	for i, d := range out.Diagnostics {
		out.Diagnostics[i].Cause = releasedCause(d.Code, d.Message)
	}
	return out
}

// releasedCauses has the words by which release 0.5 reports each cause. The first match counts.
var releasedCauses = []struct {
	code  fault.Code
	words string
	cause fault.Cause
}{
	{fault.DomainBusy, "it cannot drain while its sink fails or does not answer", operator.SinkFailing},
	{fault.DomainBusy, " in time", fault.DrainTimedOut},
	{fault.SQLName, "there is no table", fault.UnknownTable},
	{fault.SQLName, "there is no column", fault.UnknownColumn},
	{fault.SQLName, "there is no member", fault.UnknownColumn},
	{fault.SQLName, "there is no function", fault.UnknownFunction},
	{fault.SQLName, "there is no aggregate", fault.UnknownFunction},
	{fault.SQLName, "there are two columns", fault.DuplicateColumn},
	{fault.SQLName, "` is ambiguous", fault.AmbiguousColumn},
}

func releasedCause(code fault.Code, message string) fault.Cause {
	for _, c := range releasedCauses {
		if c.code == code && strings.Contains(message, c.words) {
			return c.cause
		}
	}
	return ""
}

// withReleasedCause adds the cause to the error of a pause or move in which a node of release 0.5
// may have taken part. err may be nil.
func (c *core) withReleasedCause(err error) error {
	if err == nil || c.State().Upgraded() {
		return err
	}
	return fault.WithCause(err, releasedCause(fault.CodeOf(err), err.Error()))
}

// releasedCommand returns a copy of cmd without the fields that release 0.5 cannot read. Its notices
// become lines of its text.
func releasedCommand(cmd registry.Command) *registry.Command {
	cmd.Text, cmd.Notices = render(cmd.Text, cmd.Notices), nil
	if end := cmd.Concludes; end != nil {
		cmd.Concludes = &registry.Conclusion{Reference: end.Reference, Outcome: releasedOutcome(end.Outcome)}
	}
	if body, ok := cmd.Body.(*registry.SetTransactionState); ok {
		clone := *body
		clone.Failure = releasedOutcome(body.Failure)
		cmd.Body = &clone
	}
	return &cmd
}

func releasedOutcome(o registry.Outcome) registry.Outcome {
	o.Text, o.Notices = render(o.Text, o.Notices), nil
	o.Diagnostics = slices.Clone(o.Diagnostics)
	for i := range o.Diagnostics {
		o.Diagnostics[i].Cause = ""
	}
	return o
}
