// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/inference"
	"github.com/nervix-go/nervix/internal/process"
)

func onnxLibraryFlag(f *pflag.FlagSet, value *string) {
	f.StringVar(value, "onnx-library", "", "`FILE` of ONNX Runtime, for inferencers (default: "+inference.DefaultLibrary+
		" in the directory of the connectors or on the loader's path)")
}

// modelCommand is `nervixd model`.
func modelCommand() *cobra.Command {
	var runtime inference.Runtime
	inspect := &cobra.Command{
		Use:   "inspect FILE.onnx",
		Short: "Print the INPUTS and OUTPUT SCHEMA of an ONNX model",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return process.Usage("specify one model file")
			}
			if info, err := os.Stat(args[0]); err != nil || info.IsDir() {
				return process.Usage(fmt.Sprintf("%q is not a file", args[0]))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if runtime.Connectors == "" {
				self, err := os.Executable()
				if err != nil {
					return fmt.Errorf("the directory of the connectors cannot be found, use --connectors: %w", err)
				}
				runtime.Connectors = filepath.Join(filepath.Dir(self), "connectors")
			}
			signature, err := runtime.Inspect(cmd.Context(), args[0], ast.ModelLimits{})
			if err != nil {
				return err
			}
			inputs, outputs, notes := signature.Clauses()
			text := inputs + "\n" + outputs + "\n"
			for _, note := range notes {
				text += "-- " + note + "\n"
			}
			_, err = fmt.Fprint(plain.Writer{To: os.Stdout}, text)
			return err
		},
	}
	inspect.Flags().StringVar(&runtime.Connectors, "connectors", "",
		"directory that holds "+inference.PluginName+" (default: connectors next to this binary)")
	onnxLibraryFlag(inspect.Flags(), &runtime.Library)
	cmd := &cobra.Command{Use: "model", Short: "Inspect the ONNX models of inferencers", RunE: noCommand}
	cmd.AddCommand(inspect)
	return cmd
}
