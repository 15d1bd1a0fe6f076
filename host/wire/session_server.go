// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"strings"

	flatbuffers "github.com/google/flatbuffers/go"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/wire/gen/sessionfb"
)

// EncodeServer builds a frame. Texts for people are made valid UTF-8; everything else that a client with the same limit would refuse is
// refused with wire.unencodable or wire.too_large.
func EncodeServer(f ServerFrame, limit int) ([]byte, error) {
	t, size, good := serverObject(f.Body, limit)
	if !good {
		return nil, unencodable("server frame without body, or with a clock that does not exist", nil)
	}
	if err := serverIdentity(f); err != nil {
		return nil, err
	}
	return finish(sessionfb.RootServerFrame, size, limit, (&sessionfb.ServerFrameT{RequestId: f.RequestID, Body: &t}).Pack)
}

// serverObject gives the generated object of a body and the sum of its long strings. A body that contradicts itself is not good.
func serverObject(body ServerBody, limit int) (t sessionfb.ServerBodyT, size int, good bool) {
	good = true
	switch b := body.(type) {
	case HelloReply:
		t.Type, t.Value = sessionfb.ServerBodyHelloReply, (*sessionfb.HelloReplyT)(&b)
	case CommandOutcome:
		if size = outcomeSize(&b); size <= limit {
			t.Type, t.Value = sessionfb.ServerBodyCommandOutcome, outcomeT(&b)
		}
	case DomainList:
		t.Type, t.Value = sessionfb.ServerBodyDomainList, &sessionfb.DomainListT{Domains: packed(b.Domains, domainT)}
	case StatusReport:
		t.Type, t.Value = sessionfb.ServerBodyStatusReport, &sessionfb.StatusReportT{Node: b.Node, Incarnation: b.Incarnation,
			Revision: b.Revision, Role: b.Role, Connectors: packed(b.Connectors, connectorT)}
	case CancelOutcome:
		t.Type, t.Value = sessionfb.ServerBodyCancelOutcome, &sessionfb.CancelOutcomeT{Result: new(sessionfb.CancelResult(b.Result))}
	case RequestRejected:
		t.Type = sessionfb.ServerBodyRequestRejected
		t.Value = &sessionfb.RequestRejectedT{Kind: new(sessionfb.RejectKind(b.Kind)), Field: b.Field, Text: clean(b.Text)}
	case RequestCancelled:
		t.Type, t.Value = sessionfb.ServerBodyRequestCancelled, &sessionfb.RequestCancelledT{}
	case SessionEnding:
		t.Type = sessionfb.ServerBodySessionEnding
		t.Value = &sessionfb.SessionEndingT{Reason: new(sessionfb.EndingReason(b.Reason)), Text: clean(b.Text), TimeLeftMs: b.TimeLeftMillis}
	case Keepalive:
		t.Type, t.Value = sessionfb.ServerBodyKeepalive, &sessionfb.KeepaliveT{}
	case Waiting:
		t.Type, t.Value = sessionfb.ServerBodyWaiting, &sessionfb.WaitingT{Cause: clean(b.Cause)}
	case QueryReply:
		size, t.Type, t.Value = len(b.JSON), sessionfb.ServerBodyQueryReply, &sessionfb.QueryReplyT{Json: b.JSON}
	default:
		size, good = clockBodyT(body, &t)
	}
	return t, size, good
}

// DecodeServer verifies a frame and reads it. The result shares no memory with the frame. Faults as in DecodeClient.
func DecodeServer(frame []byte, limit int) (ServerFrame, error) {
	if err := verifySession(sessionfb.RootServerFrame, frame, limit); err != nil {
		return ServerFrame{}, err
	}
	root := sessionfb.GetRootAsServerFrame(frame, 0)
	var tab flatbuffers.Table
	root.Body(&tab)
	body, err := serverBody(root.BodyType(), tab)
	if err != nil {
		return ServerFrame{}, err
	}
	f := ServerFrame{RequestID: root.RequestId(), Body: body}
	if err := serverIdentity(f); err != nil {
		return ServerFrame{}, err
	}
	return f, nil
}

// serverBody unpacks a body. Bodies with lists of tables are read in place: the verifier's memory
// bound allows for one decoded form of a frame, and a list of generated objects would be a second.
func serverBody(kind sessionfb.ServerBody, tab flatbuffers.Table) (ServerBody, error) {
	switch kind {
	case sessionfb.ServerBodyCommandOutcome:
		var x sessionfb.CommandOutcome
		x.Init(tab.Bytes, tab.Pos)
		return outcome(&x)
	case sessionfb.ServerBodyDomainList:
		var x sessionfb.DomainList
		x.Init(tab.Bytes, tab.Pos)
		return DomainList{Domains: listed(x.DomainsLength(), x.Domains, domain)}, nil
	case sessionfb.ServerBodyStatusReport:
		var x sessionfb.StatusReport
		x.Init(tab.Bytes, tab.Pos)
		return StatusReport{Node: string(x.Node()), Incarnation: x.Incarnation(), Revision: x.Revision(), Role: string(x.Role()),
			Connectors: listed(x.ConnectorsLength(), x.Connectors, connector)}, nil
	}
	switch t := kind.UnPack(tab).Value.(type) {
	case *sessionfb.HelloReplyT:
		if len(t.Features) == 0 {
			t.Features = nil
		}
		if len(t.Endpoints) == 0 {
			t.Endpoints = nil
		}
		return HelloReply(*t), nil
	case *sessionfb.CancelOutcomeT:
		return CancelOutcome{Result: CancelResult(*t.Result)}, nil
	case *sessionfb.RequestRejectedT:
		return RequestRejected{Kind: RejectKind(*t.Kind), Field: t.Field, Text: t.Text}, nil
	case *sessionfb.RequestCancelledT:
		return RequestCancelled{}, nil
	case *sessionfb.SessionEndingT:
		return SessionEnding{Reason: EndingReason(*t.Reason), Text: t.Text, TimeLeftMillis: t.TimeLeftMs}, nil
	case *sessionfb.KeepaliveT:
		return Keepalive{}, nil
	case *sessionfb.WaitingT:
		return Waiting{Cause: t.Cause}, nil
	case *sessionfb.QueryReplyT:
		return QueryReply{JSON: t.Json}, nil
	default:
		return clockBody(t)
	}
}

// serverIdentity: replies name their request, everything unsolicited names none.
func serverIdentity(f ServerFrame) error {
	unsolicited := false
	switch f.Body.(type) {
	case HelloReply, SessionEnding, Keepalive, DomainClockObserved, DomainClockTicked, DomainClockAttachmentEnded:
		unsolicited = true
	}
	if unsolicited != (f.RequestID == 0) {
		return fault.New(fault.WireRequestID, "wire.DecodeServer", ident.Ref{}, "request identity of a server frame", nil)
	}
	return nil
}

// packed converts each entry of a list. An empty list gives nil, which is left out of the frame.
func packed[V, T any](list []V, convert func(V) T) (objects []T) {
	for _, v := range list {
		objects = append(objects, convert(v))
	}
	return objects
}

// listed reads a vector of n tables; an empty one gives nil.
func listed[X, V any](n int, at func(*X, int) bool, read func(*X) V) []V {
	if n == 0 {
		return nil
	}
	list, x := make([]V, n), new(X)
	for i := range list {
		at(x, i)
		list[i] = read(x)
	}
	return list
}

func domainT(d DomainEntry) *sessionfb.DomainEntryT {
	return &sessionfb.DomainEntryT{Name: d.Name, Status: d.Status, Pace: sessionfb.Pace(d.Pace),
		PeriodNs: d.PeriodNS, SkewNs: d.SkewNS, StartVersion: d.StartVersion}
}

func domain(x *sessionfb.DomainEntry) DomainEntry {
	return DomainEntry{Name: string(x.Name()), Status: string(x.Status()), Pace: DomainPace(x.Pace()),
		PeriodNS: x.PeriodNs(), SkewNS: x.SkewNs(), StartVersion: x.StartVersion()}
}

func connectorT(c ConnectorStatus) *sessionfb.ConnectorStatusT {
	return &sessionfb.ConnectorStatusT{
		Kind: c.Kind, Pid: c.PID, State: c.State, Restarts: c.Restarts, Domain: c.Domain, Version: c.Version,
	}
}

func connector(x *sessionfb.ConnectorStatus) ConnectorStatus {
	return ConnectorStatus{
		Kind: string(x.Kind()), PID: x.Pid(), State: string(x.State()), Restarts: x.Restarts(),
		Domain: string(x.Domain()), Version: string(x.Version()),
	}
}

// invalid refuses a server frame by a rule that the schema cannot state.
func invalid(detail string) error {
	return fault.New(fault.WireInvalid, "wire.DecodeServer", ident.Ref{}, detail, nil)
}

// clean makes a text for people encodable.
func clean(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
