// SPDX-License-Identifier: Apache-2.0

package wire_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/wire"
)

func rowsClientFrames() []wire.RowsClientBody {
	return []wire.RowsClientBody{
		wire.RowsOpen{Kind: wire.RowsSubscription, Domain: "d", Text: "CREATE SUBSCRIPTION s TO r", Credit: 1 << 20},
		wire.RowsOpen{Kind: wire.RowsProducer, Domain: "d", Text: "i"},
		wire.RowsOpen{Kind: wire.RowsAppender, Domain: "d", Text: "t"},
		wire.RowsCommit{},
		wire.RowsOpen{Kind: wire.RowsQuery, Domain: "d", Text: "SELECT $1", Parameters: "[1]", Transaction: "t", Eventual: true},
		wire.RowsGrant{Bytes: 1},
		wire.RowsBatch{MessageBytes: wire.MaxRowsMessage, ID: 1 << 40},
		wire.RowsAnswer{Verb: wire.VerbAck, First: 7, Count: 3, Attempt: 1},
		wire.RowsAnswer{Verb: wire.VerbReject, First: 7, Count: 1, Attempt: 2, Reason: "no"},
	}
}

func rowsServerFrames() []wire.RowsServerBody {
	groups := wire.Groups(nil).Append(300, `{"k":"é"}`).Append(1, "")
	var fields []types.Field
	for i, t := range []types.Type{types.Of(types.U8), types.Of(types.Datetime), types.Of(types.String),
		types.VecOf(types.ArrayOf(types.VecOf(types.Of(types.F32)), 2, 300))} {
		fields = append(fields, types.Field{Name: "f", Type: t, Optional: i&1 != 0, Sensitive: i&2 != 0})
	}
	return []wire.RowsServerBody{
		wire.RowsOpened{Fields: fields, KeyFields: fields[:1], Relay: "r"},
		wire.RowsOpened{Fields: fields[1:], Generation: 3, Window: 8, Credit: 1 << 20},
		wire.RowsData{MessageBytes: 64, Groups: groups, Lost: 5, Why: "slow"},
		wire.RowsData{Lost: -1},
		wire.RowsOutcome{Result: wire.RowsDone, ID: 1},
		wire.RowsOutcome{Result: wire.RowsFailed, ID: 2, Code: "domain.stopped", Text: "stopped"},
		wire.RowsDelivery{MessageBytes: 64, First: 1, Attempt: 2, Epoch: "e", Relay: "r", Groups: groups, TimeNS: -1, LeftNS: 9},
		wire.RowsAnswered{First: 1, Count: 2, Attempt: 3, Stale: true},
		wire.RowsWarnings{Warnings: []fault.Warning{{Code: fault.SQLIncomplete, Relation: "v", Message: "1 skipped row"}}},
		wire.RowsWarnings{},
		wire.Waiting{Cause: "VIEW v: it lags"},
		wire.RowsEnded{Code: "session.lost", Text: "moved", Hint: "wait", Retry: true},
	}
}

// fuzzRows checks that the seeds, and every frame that is accepted, survive a round trip.
func fuzzRows[T any](f *testing.F, seeds []T, encode func(T) ([]byte, error), decode func([]byte) (T, error)) {
	roundTrip := func(t testing.TB, body T) []byte {
		frame, err := encode(body)
		if err != nil {
			t.Fatalf("%+v: %v", body, err)
		}
		if got, err := decode(frame); err != nil || !cmp.Equal(got, body, cmpopts.EquateEmpty()) {
			t.Fatalf("%+v became %+v, %v", body, got, err)
		}
		return frame
	}
	for _, body := range seeds {
		f.Add(roundTrip(f, body))
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		if body, err := decode(frame); err == nil {
			roundTrip(t, body)
		}
	})
}

func FuzzDecodeRowsClient(f *testing.F) {
	fuzzRows(f, rowsClientFrames(), wire.EncodeRowsClient, wire.DecodeRowsClient)
}

func FuzzDecodeRowsServer(f *testing.F) {
	fuzzRows(f, rowsServerFrames(), wire.EncodeRowsServer, wire.DecodeRowsServer)
}

func TestInvalidRowsFrames(t *testing.T) {
	for _, body := range []wire.RowsClientBody{
		wire.RowsBatch{MessageBytes: wire.MaxRowsMessage + 1, ID: 1},
		wire.RowsAnswer{Verb: wire.VerbReject, First: 1, Count: 1, Attempt: 1},
		wire.RowsAnswer{Verb: wire.VerbAck, First: 1, Count: wire.MaxBatchRows + 1, Attempt: 1},
		wire.RowsOpen{Kind: 6, Domain: "d", Text: "i"},
	} {
		if _, err := wire.EncodeRowsClient(body); err == nil {
			t.Errorf("%+v was accepted", body)
		}
	}
	var none wire.Groups
	for _, groups := range []wire.Groups{none.Append(0, "k"), none.Append(1, "\xff"), none.Append(1, "key")[:3],
		none.Append(wire.MaxBatchRows, "").Append(1, "")} {
		if _, err := wire.EncodeRowsServer(wire.RowsData{MessageBytes: 8, Groups: groups}); err == nil {
			t.Errorf("the groups %q were accepted", groups)
		}
	}
	open, _ := wire.EncodeRowsClient(rowsClientFrames()[0])
	if !wire.IsRowsFrame(open) || wire.IsRowsFrame(uploads[0].encode(t)) {
		t.Error("a row stream is not told from an upload")
	}
}
