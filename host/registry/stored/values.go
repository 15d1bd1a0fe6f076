// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	fb "github.com/nervix-go/nervix/host/wire/gen/controlfb"
)

// reader collects the first defect of a stored form, so that the conversions read as plain assignments.
type reader struct{ err error }

func (r *reader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = corrupt(fmt.Sprintf(format, args...))
	}
}

func (r *reader) reference(b []byte) (out ident.Reference) {
	switch len(b) {
	case 0:
	case len(out):
		copy(out[:], b)
	default:
		r.fail("a reference of %d bytes", len(b))
	}
	return out
}

// given is a reference that may not be absent.
func (r *reader) given(b []byte) ident.Reference {
	out := r.reference(b)
	if out.IsZero() {
		r.fail("a reference is missing")
	}
	return out
}

func (r *reader) digest(b []byte) (out registry.Digest) {
	switch len(b) {
	case 0:
	case len(out):
		copy(out[:], b)
	default:
		r.fail("a digest of %d bytes", len(b))
	}
	return out
}

func (r *reader) key(k *fb.KeyT) registry.Key {
	if kind := ident.Kind(k.Kind); kind != ident.KindNone && !kind.Definable() {
		r.fail("object kind %d", k.Kind)
	}
	return registry.Key{Kind: ident.Kind(k.Kind), Name: ident.Name(k.Name)}
}

func (r *reader) keys(list []*fb.KeyT) []registry.Key { return each(list, r.key) }

func (r *reader) assignment(a *fb.AssignmentT) registry.Assignment {
	return registry.Assignment{
		Key: r.key(a.Key), Node: ident.Node(a.Node), SubtaskShards: shards(a.SubtaskShards),
		Replicas: each(a.Replicas, func(n uint64) ident.Node { return ident.Node(n) }),
	}
}

func (r *reader) outcome(o *fb.OutcomeT) registry.Outcome {
	if o == nil {
		return registry.Outcome{}
	}
	return registry.Outcome{
		Code: fault.Code(o.Code), Text: o.Text, AlreadyExisted: o.AlreadyExisted, Transaction: r.reference(o.Transaction), Position: o.Position,
		Diagnostics: each(o.Diagnostics, r.diagnostic), Data: o.Data, Notices: each(o.Notices, notice),
	}
}

func notice(n *fb.NoticeT) registry.Notice {
	return registry.Notice{Kind: registry.NoticeKind(n.Kind), Text: n.Text, Code: fault.Code(n.Code), View: ident.Name(n.View)}
}

func (r *reader) diagnostic(d *fb.DiagnosticT) fault.Diagnostic {
	return fault.Diagnostic{
		Stage: fault.Stage(d.Stage), Code: fault.Code(d.Code), Message: d.Message, Hint: d.Hint, Located: d.Located,
		Span: fault.Span{Offset: int(d.Offset), Length: int(d.Length)}, Cause: fault.Cause(d.Cause),
		Related: each(d.Related, func(x *fb.RelatedT) ident.Ref {
			return ident.Ref{Domain: ident.Name(x.Domain), Kind: ident.Kind(x.Kind), Name: ident.Name(x.Name)}
		}),
	}
}

// each converts a list; an empty one becomes nil, so that equal states are equal values.
func each[A, B any](list []A, convert func(A) B) []B {
	if len(list) == 0 {
		return nil
	}
	out := make([]B, len(list))
	for i, one := range list {
		out[i] = convert(one)
	}
	return out
}

func packReference(r ident.Reference) []byte {
	if r.IsZero() {
		return nil
	}
	return slices.Clone(r[:])
}

func packDigest(d registry.Digest) []byte { return slices.Clone(d[:]) }

func packKey(k registry.Key) *fb.KeyT {
	return &fb.KeyT{Kind: byte(k.Kind), Name: string(k.Name)}
}

func packAssignment(a registry.Assignment) *fb.AssignmentT {
	return &fb.AssignmentT{
		Key: packKey(a.Key), Node: uint64(a.Node), SubtaskShards: packShards(a.SubtaskShards),
		Replicas: each(a.Replicas, func(n ident.Node) uint64 { return uint64(n) }),
	}
}

func packOutcome(o registry.Outcome) *fb.OutcomeT {
	return &fb.OutcomeT{
		Code: string(o.Code), Text: o.Text, AlreadyExisted: o.AlreadyExisted, Transaction: packReference(o.Transaction), Position: o.Position,
		Diagnostics: each(o.Diagnostics, packDiagnostic), Data: o.Data, Notices: each(o.Notices, packNotice),
	}
}

func packNotice(n registry.Notice) *fb.NoticeT {
	return &fb.NoticeT{Kind: byte(n.Kind), Text: n.Text, Code: string(n.Code), View: string(n.View)}
}

func packDiagnostic(d fault.Diagnostic) *fb.DiagnosticT {
	return &fb.DiagnosticT{
		Stage: string(d.Stage), Code: string(d.Code), Message: d.Message, Hint: d.Hint, Located: d.Located,
		Offset: int64(d.Span.Offset), Length: int64(d.Span.Length), Cause: string(d.Cause),
		Related: each(d.Related, func(x ident.Ref) *fb.RelatedT {
			return &fb.RelatedT{Domain: string(x.Domain), Kind: byte(x.Kind), Name: string(x.Name)}
		}),
	}
}

func packLimits(l registry.Limits) *fb.LimitsT {
	return &fb.LimitsT{
		Statements: l.Statements, SourceBytes: l.SourceBytes, Open: l.Open, IdleNs: int64(l.Idle), TombstoneNs: int64(l.Tombstone),
		References: l.References, OpenSourceBytes: l.OpenSourceBytes, DefinitionBytes: l.DefinitionBytes,
		ResourceVersions: l.ResourceVersions, Versions: l.Versions,
	}
}

// optionalBytes copies b. It returns nil if b is empty, so that the field is not written.
func optionalBytes(b []byte) []byte { return append([]byte(nil), b...) }
