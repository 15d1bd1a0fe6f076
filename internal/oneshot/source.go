// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"os"

	"github.com/nervix-go/nervix/client/report"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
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

// needServer rejects the statements that exchange rows with applications. A run has no sessions, so
// they would wait forever.
func needServer(statements []parse.Parsed) (rejected fault.Diagnostics) {
	for _, s := range statements {
		c, sink := ast.ConnectionOf(s.Stmt)
		if c == nil || c.Form != ast.ClientRows {
			continue
		}
		clause, instead := "FROM CLIENT", "FROM STDIN"
		if sink {
			clause, instead = "TO CLIENT", "TO STDOUT"
		}
		rejected = append(rejected, fault.At(fault.StageAdmit, fault.RequestUnsupported, c.Client.Span,
			clause+" needs a server: applications cannot connect to `nervixd run`",
			"start `nervixd dev` and load the program with `nervix apply`, or use "+instead))
	}
	return rejected
}
