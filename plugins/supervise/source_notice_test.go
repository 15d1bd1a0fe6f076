// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/nervix-go/nervix/host/operator/connector"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// No notice passes that the node's store would refuse, or that names the position of an unpartitioned source.
func FuzzParseNotice(f *testing.F) {
	for _, p := range []*pluginv1.Partition{{Number: 1, Name: []byte("a")}, {Name: []byte("a")}, {Number: 1, Name: make([]byte, 501), Identity: make([]byte, 500)}} {
		body, _ := proto.Marshal(&pluginv1.Notice{Partitions: []*pluginv1.Partition{p}, Unread: map[string]string{"a": "why"}})
		f.Add(body)
	}
	layouts, _ := proto.Marshal(&pluginv1.Notice{Layouts: [][]byte{{1}}, LayoutRuns: []uint32{0, 1, 3, 0}, Progress: []uint32{1, 2}})
	f.Add(layouts)
	f.Fuzz(func(t *testing.T, body []byte) {
		n, _ := parseNotice(body, &layoutTable{}, nil, nil)
		for _, p := range n.Partitions {
			if p.Number == 0 || len(p.Name)+len(p.Identity) > connector.MaxPartitionBytes {
				t.Errorf("%+v", p)
			}
		}
	})
}

func TestMalformedNotices(t *testing.T) {
	longest := [][]byte{make([]byte, wire.MaxLayoutBytes)}
	for name, n := range map[string]*pluginv1.Notice{
		"unknown layout":      {LayoutRuns: []uint32{0, 2}},
		"forgotten layout":    {ForgetLayouts: true, LayoutRuns: []uint32{0, 1}},
		"half a run":          {LayoutRuns: []uint32{0}},
		"descending runs":     {LayoutRuns: []uint32{2, 1, 1, 1}},
		"descending progress": {Progress: []uint32{2, 1}},
		"odd continued":       {Continued: []uint32{1}},
		"unsorted continued":  {Continued: []uint32{2, 1}},
		"full layout table":   {Layouts: slices.Repeat(longest, wire.MaxLayoutTableBytes/wire.MaxLayoutBytes+1)},
		"long layout":         {Layouts: [][]byte{make([]byte, wire.MaxLayoutBytes+1)}},
		"many layouts":        {Layouts: make([][]byte, wire.MaxLayouts)},
	} {
		body, _ := proto.Marshal(n)
		if _, err := parseNotice(body, &layoutTable{all: [][]byte{{1}}}, nil, nil); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
