// SPDX-License-Identifier: Apache-2.0

package exactlyonce

import (
	"path/filepath"
	"strings"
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
	nodes.Contains(t, s.AwaitDescribed("EMITTER writer", "does not support"), "delivery: unknown")

	s.Do("STOP")
	s.Apply(strings.Replace(copyProgram, "EXACTLY ONCE", "ACK", 1))
	s.send(4, 6)
	rejected := s.Nervix("--domain", "d", "-c", "ALTER EMITTER writer SET MODE EXACTLY ONCE")
	nodes.Contains(t, rejected.Stderr, "the FILE sink does not support it")
}
