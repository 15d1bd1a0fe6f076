// SPDX-License-Identifier: Apache-2.0

package isolation

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"testing"
	"time"
)

const (
	// keptShare is the part of a view's disk space that may remain, since the stores reuse their log files.
	keptShare = 0.1
	// diskTimeout bounds the wait for the data directories to grow or shrink.
	diskTimeout = 5 * time.Minute
)

// BenchmarkDiskSpace drops a cross join that stores its pairs, and fails unless their disk space returns.
func BenchmarkDiskSpace(b *testing.B) {
	for _, size := range []int{1, 3} {
		b.Run(fmt.Sprint("nodes=", size), func(b *testing.B) {
			d := newDatabase(b, size)
			d.prepareJoin()
			const pairs = "CREATE VIEW culprit AS SELECT a.id, md5(concat(a.id, ' ', b.id)) AS pair FROM big a, other b"
			d.run(pairs + " WHERE a.id = 0 AND b.id = 0")
			d.run("SELECT * FROM culprit")
			idleDrop := d.run("DROP VIEW culprit")

			before := d.diskMiB()
			d.run(pairs)
			grown := d.awaitDisk("the view grows", func(used float64) bool { return used-before >= *viewMiB }) - before
			d.report("drop", d.run("DROP VIEW culprit"), idleDrop)
			dropped := time.Now()
			after := d.awaitDisk("its space returns", func(used float64) bool { return used-before <= keptShare*grown })
			b.ReportMetric(time.Since(dropped).Seconds(), "return-s")
			b.ReportMetric(grown, "grown-MiB")
			b.ReportMetric(after-before, "kept-MiB")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// awaitDisk returns the first result of diskMiB that satisfies a condition.
func (d *database) awaitDisk(what string, reached func(usedMiB float64) bool) float64 {
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		used := d.diskMiB()
		if reached(used) {
			return used
		}
		if time.Since(began) > diskTimeout {
			d.b.Fatalf("timed out at %.0f MiB, waiting until %s", used, what)
		}
	}
}

// diskMiB returns the size of the largest data directory. It skips files that are deleted meanwhile.
func (d *database) diskMiB() (largest float64) {
	for _, node := range d.cluster.Nodes {
		var bytes int64
		_ = filepath.Walk(node.Data, func(_ string, info fs.FileInfo, err error) error {
			if err == nil {
				bytes += info.Size()
			}
			return nil
		})
		largest = max(largest, float64(bytes)/(1<<20))
	}
	return largest
}
