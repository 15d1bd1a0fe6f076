// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

// The test data has the rules and traits of all bundled connectors of 0.6, and of PostgreSQL's since 0.4.
func TestClientsOfAReleasedClusterFollowTheBundledConnector(t *testing.T) {
	lines, err := os.ReadFile("testdata/released_descriptors.ndjson")
	if err != nil {
		t.Fatal(err)
	}
	for terms := range strings.Lines(string(lines)) {
		var stored struct{ Kind string }
		if err := json.Unmarshal([]byte(terms), &stored); err != nil {
			t.Fatal(err)
		}
		restore := func(terms string) *ast.CreateClient {
			client := &ast.CreateClient{Type: ast.TypeOfKind(stored.Kind)}
			if err := SetDescriptor(client, terms); err != nil {
				t.Fatal(err)
			}
			return client
		}
		got, want := restore(terms), restore(`{"kind":"`+stored.Kind+`"}`)
		if !reflect.DeepEqual(got.Traits(), want.Traits()) || !reflect.DeepEqual(got.Rules(), want.Rules()) {
			t.Errorf("a client of %s has the traits %+v, want %+v", stored.Kind, got.Traits(), want.Traits())
		}

		replacement := strings.Replace(terms, `"traits":{`, `"traits":{"bounded":true,`, 1)
		if replacement != terms && !restore(replacement).Traits().Bounded {
			t.Errorf("an outside connector of the kind %s has lost its own traits", stored.Kind)
		}
	}
}
