// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"

	"github.com/nervix-go/nervix/client/report"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/internal/envtemplate"
)

// setProgram sets r.source to the user's text with its environment variables replaced.
func (r *fileRun) setProgram(text string) (errs fault.Diagnostics) {
	r.program, errs = envtemplate.Expand(text, os.LookupEnv)
	r.source = r.program.Text
	return errs
}

// parseProgram calls setProgram and returns the statements of r.source.
func (r *fileRun) parseProgram(text string) ([]parse.Parsed, fault.Diagnostics) {
	if errs := r.setProgram(text); len(errs) > 0 {
		return nil, errs
	}
	return parse.Text(r.source)
}

// inUserText returns the text that the user wrote, and diagnostics about r.source with positions in it.
func (r *fileRun) inUserText(list fault.Diagnostics) (report.Source, fault.Diagnostics) {
	if r.sql != nil {
		list = r.sql.Locate(list)
	}
	return report.NewSource(r.program.Original), r.program.Locate(list)
}
