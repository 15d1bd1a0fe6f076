// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestSourceIsBlockedIfAnyReaderFails(t *testing.T) {
	s := SummarizeSource(ident.Ref{Kind: ident.KindTable, Name: "events"}, []Observation{
		{Ingestor: &IngestorObservation{Status: StatusRunning, TransientError: "connection refused"}},
		{Ingestor: &IngestorObservation{Status: StatusRunning}},
	}, "")
	require.Equal(t, s.Status, "blocked")
	require.Equal(t, s.Detail, "connection refused")
}
