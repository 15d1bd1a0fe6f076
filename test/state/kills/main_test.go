// SPDX-License-Identifier: Apache-2.0

package kills

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) {
	nodes.InstallFileConnector()
	nodes.Main(m)
}
