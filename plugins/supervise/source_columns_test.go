// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"testing"

	"github.com/nervix-go/nervix/host/operator/connector"
)

func TestLongPositionsWaitForTheUpgrade(t *testing.T) {
	for _, c := range []struct {
		bytes               int
		upgrading, accepted bool
	}{
		{64, true, true}, {65, true, false},
		{connector.MaxPositionBytes, false, true}, {connector.MaxPositionBytes + 1, false, false},
	} {
		err := checkPositionSize(c.bytes, func() bool { return c.upgrading })
		if (err == nil) != c.accepted {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
