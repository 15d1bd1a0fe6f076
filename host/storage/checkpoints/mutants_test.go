// SPDX-License-Identifier: Apache-2.0

package checkpoints

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

// mutants break the order save, sync, release. Files are below host.
var mutants = []struct{ name, file, right, wrong string }{
	{"release before the save", "operator/wasmproc/machine.go", "return doDispatch | doSave", "return doDispatch | doRelease | doSave"},
	{"release before the write", "operator/wasmproc/machine.go", "return doPersist", "return doRelease | doPersist"},
	{"release after a failed write", "operator/wasmproc/checkpoint.go", "kind: evStored, outcome: faulty", "kind: evStored"},
	{"no wait for the write", "storage/checkpoints/durable.go", "done)\n\treturn true, nil", "done)\n\treturn false, nil"},
	{"the previous save is written", "storage/checkpoints/durable.go", "s.captured, done", "operator.Checkpoint{State: s.committed.State, Revision: s.revision}, done"},
	{"no sync of the round", "storage/state/checkpoint_round.go", "commitSynced(d.hooks, b)", "b.Commit(pebble.NoSync)"},
	{"no sync of a pack", "storage/state/checkpoint_pack.go", "f.SyncData(), ", ""},
	{"no sync of a pack's name", "storage/state/checkpoint_pack.go", "syncDir(d.fs, d.dir)", "nil"},
	{"no sync of a file", "storage/state/checkpoint_file.go", "f.SyncData()", "error(nil)"},
	{"no sync of its name", "storage/state/checkpoint_file.go", ", directory.Sync()", ""},
}

// Each mutant must fail the tests of crashes. That takes a build each, so outside a soak it is only
// checked that they still apply.
func TestMutantsDie(t *testing.T) {
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			path, _ := filepath.Abs("../../" + m.file)
			source, err := os.ReadFile(path)
			if n := strings.Count(string(source), m.right); n != 1 {
				t.Fatalf("%s has %q %d times: %v", m.file, m.right, n, err)
			}
			if !soak.On() {
				return
			}
			mutant, overlay := t.TempDir()+"/mutant.go", t.TempDir()+"/overlay.json"
			mapping, err := json.Marshal(map[string]any{"Replace": map[string]string{path: mutant}})
			source = []byte(strings.Replace(string(source), m.right, m.wrong, 1))
			require.NoError(t, errors.Join(err, os.WriteFile(mutant, source, 0o600), os.WriteFile(overlay, mapping, 0o600)))
			judge := "../../operator/wasmproc"
			if strings.HasPrefix(m.file, "storage/state/") {
				judge = "../state"
			}
			test := exec.Command("go", "test", "-vet=off", "-failfast", "-overlay", overlay, "-run", "FiveCrashWindows|TestAFullDisk|OverPowerLoss", judge)
			test.Env = append(os.Environ(), "NERVIX_SOAK=") // the long forms would time out before the one that fails
			if out, _ := test.CombinedOutput(); !strings.Contains(string(out), "--- FAIL") {
				t.Errorf("no test failed:\n%s", out)
			}
		})
	}
}
