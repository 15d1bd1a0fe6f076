// SPDX-License-Identifier: Apache-2.0

package describe_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestObservationsOfTwoNodesMerge(t *testing.T) {
	const (
		healthy = `{"Warned":1,"Ingestors":{"a":{"Status":"running","Unresolved":1}},
			"Ingestor":{"Status":"finished","Ready":true,"Skipped":1,"Rejected":{"x":1},"Files":[{"Path":"b"}]},
			"Emitter":{"Status":"OK","Published":5},
			"WASM":{"Restarts":1,"Omitted":2,"Branches":[{"Fingerprint":"f"}]}}`
		failing = `{"Warned":2,"Ingestors":{"a":{"Status":"blocked","Unresolved":2},"b":{"Status":"running"}},
			"Ingestor":{"Status":"blocked","Blocked":{"Reason":"bad"},"Rejected":{"x":2,"y":1},"Files":[{"Path":"a"}]},
			"Emitter":{"Status":"ERROR","Detail":"full","Published":2},
			"WASM":{"Restarts":2,"Branches":[{"Fingerprint":"e"}]}}`
		merged = `{"Warned":3,"Ingestors":{"a":{"Status":"blocked","Unresolved":3},"b":{"Status":"running"}},
			"Ingestor":{"Status":"blocked","Blocked":{"Reason":"bad"},"Skipped":1,"Rejected":{"x":3,"y":1},"Files":[{"Path":"a"},{"Path":"b"}]},
			"Emitter":{"Status":"ERROR","Detail":"full","Published":7},
			"WASM":{"Restarts":3,"Omitted":2,"Rejected":{},"Branches":[{"Fingerprint":"e"},{"Fingerprint":"f"}]}}`
	)
	decode := func(text string) (o describe.Observation) {
		require.NoError(t, json.Unmarshal([]byte(text), &o))
		return o
	}
	for _, order := range [][]string{{healthy, failing, "{}"}, {"{}", failing, healthy}} {
		var got describe.Observation
		for _, text := range order {
			got.Merge(decode(text))
		}
		if !reflect.DeepEqual(got, decode(merged)) {
			text, _ := json.Marshal(got)
			t.Errorf("got %s", text)
		}
	}
}

func TestObservationSurvivesJSON(t *testing.T) {
	sent := describe.Observation{WASM: &describe.WASMObservation{Errors: []describe.WASMError{{At: time.Unix(7, 0).UTC(), Code: fault.NodeFailed}}}}
	var received describe.Observation
	text, err := json.Marshal(sent)
	if err := errors.Join(err, json.Unmarshal(text, &received)); err != nil || !reflect.DeepEqual(sent, received) {
		t.Errorf("%s: %v", text, err)
	}
}
