// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/nervix-go/nervix/cmd/internal/drivers"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// DriversPath returns where the program with the network connectors belongs: beside this one.
func DriversPath() (string, error) {
	self, err := os.Executable()
	return filepath.Join(filepath.Dir(self), bundled.Program), err
}

// networkConnectors returns the kinds that the program at path serves. The program is looked for at
// each use, so it can be installed while the node runs.
func networkConnectors(path string) map[string]supervise.Installed {
	all := map[string]supervise.Installed{}
	for _, d := range bundled.Drivers() {
		all[d.Kind] = supervise.Installed{
			Descriptor: d, Path: path, Unlisted: true,
			Prepare: func(c *exec.Cmd) {
				c.Args, c.Env = []string{path, d.Kind}, append(c.Env, drivers.TermsVariable+"="+drivers.Terms(d))
			},
			Admit: func(map[string]string) error {
				if _, err := exec.LookPath(path); err != nil {
					return fmt.Errorf("it needs the program %s, which is not installed; copy it from the release archive, "+
						"or run in the source tree: GOBIN=%s go install ./cmd/%s", path, filepath.Dir(path), bundled.Program)
				}
				return nil
			},
		}
	}
	return all
}
