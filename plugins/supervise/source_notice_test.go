// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/nervix-go/nervix/host/node/connector"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// No notice passes that the node's store would refuse, or that names the position of an unpartitioned source.
func FuzzParseNotice(f *testing.F) {
	for _, p := range []*pluginv1.Partition{{Number: 1, Name: []byte("a")}, {Name: []byte("a")}, {Number: 1, Name: make([]byte, 501), Identity: make([]byte, 500)}} {
		body, _ := proto.Marshal(&pluginv1.Notice{Partitions: []*pluginv1.Partition{p}, Unread: map[string]string{"a": "why"}})
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		n, _ := parseNotice(body, &layoutTable{}, nil)
		for _, p := range n.Partitions {
			if p.Number == 0 || len(p.Name)+len(p.Identity) > connector.MaxPartitionBytes {
				t.Errorf("%+v", p)
			}
		}
	})
}
