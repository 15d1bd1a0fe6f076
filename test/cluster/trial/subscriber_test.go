// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// startSubscriber compiles the subscriber, and runs it until the test ends.
func (tr *trial) startSubscriber() {
	t, prefix := tr.t, os.Getenv("NERVIX_PREFIX")
	if prefix == "" {
		t.Fatal("NERVIX_PREFIX must name the directory in which libnervix is installed; run `make trial`")
	}
	program := filepath.Join(t.TempDir(), "subscriber")
	nodes.Pipe(t, "", "g++", "-std=c++17", "-o", program, "testdata/subscriber.cpp",
		"-I"+prefix+"/include", "-L"+prefix+"/lib", "-Wl,-rpath,"+prefix+"/lib", "-lnervix", "-pthread")
	tr.subscriberFile = program + ".txt"
	c := exec.CommandContext(t.Context(), program, tr.subscriberFile)
	for _, n := range tr.Nodes {
		c.Args = append(c.Args, filepath.Join(n.Data, "context.json"))
	}
	c.Stderr = t.Output()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		err := c.Run()
		if t.Context().Err() == nil {
			t.Errorf("the subscriber has ended: %v", err)
		}
	})
}
