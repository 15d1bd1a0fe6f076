// SPDX-License-Identifier: Apache-2.0

package fileconn_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

func TestPartitionsShareARootThatMayBeReplaced(t *testing.T) {
	const partitions = 40 // more than stay open
	w := newWorld(t)
	plan := w.sinkPlan("out")
	plan.Client["root"] = w.path("root")
	plan.Options[descriptor.Subtask] = "0"
	plan.Values = []types.Field{{Name: descriptor.PartitionColumn, Type: types.Of(types.String)}}
	if err := os.Mkdir(w.path("root"), 0o755); err != nil {
		t.Fatal(err)
	}
	s := conformance.OpenSink(t, w.host, plan)
	s.State(connector.Open)
	defer s.Close()

	publish := func(attempt uint64, text string) {
		b := array.NewRecordBuilder(memory.DefaultAllocator, plan.Schema())
		for k := range uint64(partitions) {
			b.Field(0).(*array.Uint64Builder).Append(attempt*partitions + k)
			b.Field(1).(*array.BinaryBuilder).AppendString(text)
			b.Field(2).(*array.StringBuilder).Append(fmt.Sprint("k=", k))
		}
		s.Session.Publish(attempt, b.NewRecordBatch())
		if a := s.Answer(); a.Failure != nil {
			t.Fatal(a.Failure)
		}
	}
	publish(1, "before")
	if err := os.Rename(w.path("root"), w.path("moved")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(w.path("root"), 0o755); err != nil {
		t.Fatal(err)
	}
	publish(2, "after")
	for k := range partitions {
		name := fmt.Sprintf("/out/k=%d/part-0%s", k, descriptor.Extension(plan.Format.Name))
		w.want("moved"+name, "before\n")
		w.want("root"+name, "after\n")
	}

	open := 0
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	for _, fd := range descriptors {
		if target, _ := os.Readlink(fd); strings.HasPrefix(target, w.root) {
			open++
		}
	}
	if open != 32+1 {
		t.Errorf("%d descriptors are open, want 32 files and the root", open)
	}
}
