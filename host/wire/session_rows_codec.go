// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"math"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/wire/gen/sessionfb"
)

// IsRowsFrame reports whether the first frame of a stream opens a row stream rather than an upload.
func IsRowsFrame(frame []byte) bool { return len(frame) >= 8 && string(frame[4:8]) == "NXRM" }

// EncodeRowsClient builds a client's frame of a row stream, without its length and Arrow message.
func EncodeRowsClient(body RowsClientBody) ([]byte, error) {
	if err := checkRows(body); err != nil {
		return nil, err
	}
	t, size := &sessionfb.RowsClientBodyT{}, 0
	switch b := body.(type) {
	case RowsOpen:
		size, t.Type = len(b.Text)+len(b.Parameters), sessionfb.RowsClientBodyRowsOpen
		t.Value = &sessionfb.RowsOpenT{Kind: new(sessionfb.RowsKind(b.Kind)), Domain: b.Domain, Text: b.Text, Credit: b.Credit,
			NewestType: byte(b.NewestType), Parameters: b.Parameters, Transaction: b.Transaction, Eventual: b.Eventual,
			Stale: b.Stale, AcceptsWarnings: b.AcceptsWarnings}
	case RowsGrant:
		t.Type, t.Value = sessionfb.RowsClientBodyRowsGrant, &sessionfb.RowsGrantT{Bytes: b.Bytes}
	case RowsBatch:
		t.Type, t.Value = sessionfb.RowsClientBodyRowsBatch, &sessionfb.RowsBatchT{MessageBytes: b.MessageBytes, Id: b.ID}
	case RowsAnswer:
		t.Type = sessionfb.RowsClientBodyRowsAnswer
		t.Value = &sessionfb.RowsAnswerT{Verb: new(sessionfb.RowsVerb(b.Verb)), First: b.First, Count: b.Count,
			Attempt: b.Attempt, Reason: b.Reason}
	case RowsCommit:
		t.Type, t.Value = sessionfb.RowsClientBodyRowsCommit, &sessionfb.RowsCommitT{}
	default:
		return nil, unencodable("row stream frame without body", nil)
	}
	return finish(sessionfb.RootRowsClientFrame, size, RowsFrameLimit, (&sessionfb.RowsClientFrameT{Body: t}).Pack)
}

// DecodeRowsClient verifies and decodes a client's frame. Errors: wire.too_large, wire.invalid.
func DecodeRowsClient(frame []byte) (body RowsClientBody, err error) {
	if err := verifySession(sessionfb.RootRowsClientFrame, frame, RowsFrameLimit); err != nil {
		return nil, err
	}
	switch t := sessionfb.GetRootAsRowsClientFrame(frame, 0).UnPack().Body.Value.(type) {
	case *sessionfb.RowsOpenT:
		body = RowsOpen{Kind: RowsKind(*t.Kind), Domain: t.Domain, Text: t.Text, Credit: t.Credit,
			NewestType: types.Scalar(t.NewestType), Parameters: t.Parameters, Transaction: t.Transaction, Eventual: t.Eventual,
			Stale: t.Stale, AcceptsWarnings: t.AcceptsWarnings}
	case *sessionfb.RowsGrantT:
		body = RowsGrant{Bytes: t.Bytes}
	case *sessionfb.RowsBatchT:
		body = RowsBatch{MessageBytes: t.MessageBytes, ID: t.Id}
	case *sessionfb.RowsAnswerT:
		body = RowsAnswer{Verb: RowsVerb(*t.Verb), First: t.First, Count: t.Count, Attempt: t.Attempt, Reason: t.Reason}
	case *sessionfb.RowsCommitT:
		body = RowsCommit{}
	}
	if err := checkRows(body); err != nil {
		return nil, err
	}
	return body, nil
}

// EncodeRowsServer builds a node's frame of a row stream, without its length and Arrow message.
func EncodeRowsServer(body RowsServerBody) ([]byte, error) {
	if err := checkRows(body); err != nil {
		return nil, err
	}
	t, size := &sessionfb.RowsServerBodyT{}, 0
	switch b := body.(type) {
	case RowsOpened:
		t.Type = sessionfb.RowsServerBodyRowsOpened
		t.Value = &sessionfb.RowsOpenedT{Fields: packFields(b.Fields), KeyFields: packFields(b.KeyFields), Relay: b.Relay,
			Generation: b.Generation, Window: b.Window, Credit: b.Credit, Warnings: packWarnings(b.Warnings)}
	case Waiting:
		t.Type, t.Value = sessionfb.RowsServerBodyWaiting, &sessionfb.WaitingT{Cause: b.Cause}
	case RowsWarnings:
		t.Type, t.Value = sessionfb.RowsServerBodyRowsWarnings, &sessionfb.RowsWarningsT{Warnings: packWarnings(b.Warnings)}
	case RowsData:
		size, t.Type = len(b.Groups), sessionfb.RowsServerBodyRowsData
		t.Value = &sessionfb.RowsDataT{MessageBytes: &b.MessageBytes, Groups: b.Groups, Why: clean(b.Why), Lost: b.Lost}
	case RowsOutcome:
		t.Type = sessionfb.RowsServerBodyRowsOutcome
		t.Value = &sessionfb.RowsOutcomeT{
			Result: new(sessionfb.RowsResult(b.Result)), Id: b.ID, Code: b.Code, Text: clean(b.Text),
		}
	case RowsDelivery:
		size, t.Type = len(b.Groups), sessionfb.RowsServerBodyRowsDelivery
		t.Value = &sessionfb.RowsDeliveryT{MessageBytes: b.MessageBytes, First: b.First, Attempt: b.Attempt, Epoch: b.Epoch,
			Relay: b.Relay, Groups: b.Groups, TimeNs: b.TimeNS, LeftNs: b.LeftNS}
	case RowsAnswered:
		t.Type = sessionfb.RowsServerBodyRowsAnswered
		t.Value = &sessionfb.RowsAnsweredT{Count: b.Count, First: b.First, Attempt: b.Attempt, Stale: b.Stale}
	case RowsEnded:
		t.Type = sessionfb.RowsServerBodyRowsEnded
		t.Value = &sessionfb.RowsEndedT{Code: b.Code, Text: clean(b.Text), Hint: clean(b.Hint), Retry: b.Retry}
	default:
		return nil, unencodable("row stream frame without body", nil)
	}
	return finish(sessionfb.RootRowsServerFrame, size, RowsFrameLimit, (&sessionfb.RowsServerFrameT{Body: t}).Pack)
}

// DecodeRowsServer verifies and decodes a node's frame. Errors: wire.too_large, wire.invalid.
func DecodeRowsServer(frame []byte) (body RowsServerBody, err error) {
	if err := verifySession(sessionfb.RootRowsServerFrame, frame, RowsFrameLimit); err != nil {
		return nil, err
	}
	switch t := sessionfb.GetRootAsRowsServerFrame(frame, 0).UnPack().Body.Value.(type) {
	case *sessionfb.RowsOpenedT:
		fields, ok := unpackFields(t.Fields)
		keyFields, keysOK := unpackFields(t.KeyFields)
		if !ok || !keysOK {
			return nil, invalidRows("a field has an invalid type")
		}
		body = RowsOpened{Fields: fields, KeyFields: keyFields, Relay: t.Relay, Generation: t.Generation, Window: t.Window,
			Credit: t.Credit, Warnings: unpackWarnings(t.Warnings)}
	case *sessionfb.WaitingT:
		body = Waiting{Cause: t.Cause}
	case *sessionfb.RowsWarningsT:
		body = RowsWarnings{Warnings: unpackWarnings(t.Warnings)}
	case *sessionfb.RowsDataT:
		body = RowsData{MessageBytes: *t.MessageBytes, Groups: t.Groups, Lost: t.Lost, Why: t.Why}
	case *sessionfb.RowsOutcomeT:
		body = RowsOutcome{Result: RowsResult(*t.Result), ID: t.Id, Code: t.Code, Text: t.Text}
	case *sessionfb.RowsDeliveryT:
		body = RowsDelivery{MessageBytes: t.MessageBytes, First: t.First, Attempt: t.Attempt, Epoch: t.Epoch, Relay: t.Relay,
			Groups: t.Groups, TimeNS: t.TimeNs, LeftNS: t.LeftNs}
	case *sessionfb.RowsAnsweredT:
		body = RowsAnswered{First: t.First, Count: t.Count, Attempt: t.Attempt, Stale: t.Stale}
	case *sessionfb.RowsEndedT:
		body = RowsEnded{Code: t.Code, Text: t.Text, Hint: t.Hint, Retry: t.Retry}
	}
	if err := checkRows(body); err != nil {
		return nil, err
	}
	return body, nil
}

// checkRows enforces the rules that the FlatBuffers schema cannot express.
func checkRows(body any) error {
	var messageBytes uint32
	var groups Groups
	switch b := body.(type) {
	case RowsBatch:
		messageBytes = b.MessageBytes
	case RowsDelivery:
		messageBytes, groups = b.MessageBytes, b.Groups
	case RowsData:
		messageBytes, groups = b.MessageBytes, b.Groups
		if b.Lost < -1 || messageBytes == 0 && (b.Lost == 0 || len(groups) > 0) {
			return invalidRows("a frame has neither rows nor a valid loss")
		}
	case RowsAnswer:
		if (b.Verb == VerbReject) != (b.Reason != "") {
			return invalidRows("a rejection, and no other response, has a reason")
		}
		if b.Count > MaxBatchRows || b.First > math.MaxUint64-MaxBatchRows {
			return invalidRows("a response covers more than 65,536 deliveries")
		}
	case RowsAnswered:
		if b.Count > MaxBatchRows {
			return invalidRows("a confirmation covers more than 65,536 deliveries")
		}
	}
	if messageBytes > MaxRowsMessage {
		return fault.New(fault.WireTooLarge, "wire.Rows", ident.Ref{},
			"Arrow message of "+strconv.Itoa(int(messageBytes))+" bytes, the limit is 4 MiB", nil)
	}
	if !groups.valid() {
		return invalidRows("malformed groups")
	}
	return nil
}

func invalidRows(detail string) error {
	return fault.New(fault.WireInvalid, "wire.Rows", ident.Ref{}, detail, nil)
}

func packFields(fields []types.Field) (packed []*sessionfb.RowsFieldT) {
	for _, f := range fields {
		shape := appendShape(nil, f.Type)
		packed = append(packed, &sessionfb.RowsFieldT{Name: string(f.Name), Shape: shape, ExternalName: f.ExternalName,
			IsOptional: f.Optional, IsSensitive: f.Sensitive})
	}
	return packed
}

func unpackFields(packed []*sessionfb.RowsFieldT) (fields []types.Field, ok bool) {
	for _, f := range packed {
		r := shapeReader{rest: f.Shape}
		t := r.read(0)
		if r.invalid || len(r.rest) > 0 {
			return nil, false
		}
		fields = append(fields, types.Field{Name: ident.Name(f.Name), Type: t, Optional: f.IsOptional, Sensitive: f.IsSensitive,
			ExternalName: f.ExternalName})
	}
	return fields, true
}
