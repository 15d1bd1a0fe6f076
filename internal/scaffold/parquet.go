// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// ParquetColumns returns the columns of a Parquet file. Unless all have common scalar types, it asks the lake
// connectors, which are installed beside this program.
func ParquetColumns(file *os.File) (columns []Column, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	program := filepath.Join(filepath.Dir(self), bundled.LakeProgram)
	if _, err := os.Stat(program); err == nil { // otherwise the advice below is the first that the user needs
		if columns := flatColumns(readFooter(file)); columns != nil {
			return columns, nil
		}
	}
	command := exec.Command(program, "--parquet-columns")
	command.Stdin = file
	out, err := command.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		return nil, errors.New(strings.TrimSpace(string(exit.Stderr)))
	} else if err != nil {
		return nil, fmt.Errorf("%w; install %s beside %s", err, bundled.LakeProgram, filepath.Base(self))
	}
	err = json.Unmarshal(out, &columns)
	return columns, err
}
