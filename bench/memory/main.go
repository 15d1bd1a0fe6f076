// SPDX-License-Identifier: Apache-2.0

// Command memory measures the peak resident memory of `nervixd run` where rows are long or grow, beside a run of one short row.
// The daemon inherits the environment and the limits of the command.
package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

const pipeline = `
CREATE DOMAIN d; USE d;
CREATE SCHEMA r (s STRING);
CREATE WIRE JSON SCHEMA w MODE STRICT (s STRING);
CREATE CODEC c FROM WIRE JSON SCHEMA w TO SCHEMA r;
CREATE RELAY rows SCHEMA r UNBRANCHED CAPACITY 64;
CREATE CLIENT files TYPE FILE CONFIG { 'root' = '%s' };
CREATE INGESTOR reader FROM FILE files PATH 'in.ndjson'
  MODE ACK PARALLEL MAX 100000 ACK TIMEOUT 30s RETRY POLICY BACKOFF 100ms MAX 5s ON QUIESCE SUSPEND DECODE USING c
  TO rows INHERIT ALL UNBRANCHED FLUSH EACH 1s MAX BATCH SIZE 16MiB ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
CREATE EMITTER writer FROM rows TO FILE files PATH 'out.ndjson' MODE ACK RETRY POLICY BACKOFF 100ms MAX 5s ENCODE USING c
  SET s = concat(%sinput.s) FLUSH EACH 1s MAX BATCH SIZE 16MiB ON MESSAGE ERROR IGNORE ON GENERAL ERROR LOG;
START;
`

// situation is a file of lines with a text of some bytes each, of which the emitter joins copies.
type situation struct{ lines, bytes, copies int }

var situations = []situation{{1, 10, 1}, {1, 1e6, 100}, {1, 1e6, 1000}, {1000, 1e6, 1}, {100, 1e6, 1000}, {1000, 1000, 500}, {8, 1e6, 60}}

func main() {
	nervixd := flag.String("nervixd", "bin/nervixd", "the daemon")
	first := flag.Int("first", len(situations), "how many of the situations to run")
	flag.Parse()
	fmt.Println("| lines | bytes | copies | written, MB | peak, MiB |\n| --- | --- | --- | --- | --- |")
	for _, s := range situations[:max(0, min(*first, len(situations)))] {
		if err := s.measure(*nervixd); err != nil {
			log.Fatalf("%+v: %v", s, err)
		}
	}
}

func (s situation) measure(nervixd string) error {
	dir, err := os.MkdirTemp("", "nervix-memory")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	script := filepath.Join(dir, "p.nspl")
	text := fmt.Appendf(nil, pipeline, dir, strings.Repeat("input.s, ", s.copies-1))
	if err := errors.Join(os.WriteFile(script, text, 0o644), s.write(filepath.Join(dir, "in.ndjson"))); err != nil {
		return err
	}
	run := exec.Command(nervixd, "run", script, "--file-root", dir)
	if said, err := run.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %.600s", err, said)
	}
	out, err := os.Stat(filepath.Join(dir, "out.ndjson"))
	if err != nil {
		return err
	}
	fmt.Printf("| %d | %d | %d | %d | %d |\n", s.lines, s.bytes, s.copies, out.Size()/1e6, run.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10)
	return nil
}

func (s situation) write(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	line := `{"s":"` + strings.Repeat("x", s.bytes) + "\"}\n"
	for i := 0; i < s.lines && err == nil; i++ {
		_, err = f.WriteString(line)
	}
	return errors.Join(err, f.Close())
}
