// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/internal/buildinfo"
	"github.com/nervix-go/nervix/internal/cli"
)

// version is set by the linker in the release build. Another build shows its module version, as that of `go install`.
var version = buildinfo.Unreleased

// versionReport is the line of `nervix version --format jsonl`.
type versionReport struct {
	Version string `json:"version"`
	// Commit is empty when the build did not know it.
	Commit  string `json:"commit"`
	Go      string `json:"go"`
	Grammar int    `json:"grammar"`
}

// line is what `nervix version` and `nervix --version` print.
func (r versionReport) line() string {
	known := cmp.Or(r.Commit, "unknown")
	return fmt.Sprintf("nervix %s commit %s %s %s/%s grammar %d\n",
		r.Version, known, r.Go, runtime.GOOS, runtime.GOARCH, r.Grammar)
}

func versionCommand(t cli.Terminal, o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print version and build information (--format json for JSON)",
		Args:  none("version takes no arguments"),
		RunE: func(*cobra.Command, []string) error {
			r := thisVersion()
			if o.Format != cli.FormatTable {
				return cli.WriteJSONLine(t.Out, r)
			}
			_, err := fmt.Fprint(t.Out, r.line())
			return err
		},
	}
}

// thisVersion is that of this binary.
func thisVersion() versionReport {
	info, _ := debug.ReadBuildInfo() // nil when the build kept none
	return versionOf(info)
}

func versionOf(info *debug.BuildInfo) versionReport {
	shown, commit := buildinfo.Version(version, info)
	return versionReport{Version: shown, Commit: commit, Go: runtime.Version(), Grammar: control.GrammarVersion}
}
