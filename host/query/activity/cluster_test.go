// SPDX-License-Identifier: Apache-2.0

package activity

import (
	"context"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/query"
)

func TestTimeoutNamesTheUnresponsiveNode(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(query.NewError(fault.QueryCancelled, "the statement timed out", ""))
	got := query.Diagnose(peerError(ctx, 3, ctx.Err()))[0]
	if got.Code != fault.QueryCancelled || !strings.Contains(got.Message, "node n3") {
		t.Errorf("got %v, want a cancellation that names n3", got)
	}
}
