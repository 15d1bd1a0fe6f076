// SPDX-License-Identifier: Apache-2.0

package exactlyonce

import (
	"path/filepath"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestConnectorOfThePreviousRelease(t *testing.T) {
	var previous nodes.Options
	nodes.Previous(t)(1, &previous)
	s := serve(t, copyProgram)
	s.send(1, 3)
	s.Node.Stop()
	s.Session = s.Serve("--connectors", filepath.Join(filepath.Dir(previous.Command[0]), "connectors")).DialDomain("d")
	s.send(4, 6)
	s.awaitDelivery(exact)
}
