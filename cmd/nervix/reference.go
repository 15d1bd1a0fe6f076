// SPDX-License-Identifier: Apache-2.0

package main

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/session/script"
)

// checkReference judges --reference: it names one execution, so the input is one statement, beside any USE.
func checkReference(o options, src *source) error {
	if o.reference == "" {
		return nil
	}
	if _, err := ident.ParseReference(o.reference); err != nil {
		return usage("--reference takes the UUID (version 7) that was printed with an unknown result")
	}
	for _, p := range src.statements {
		if _, upload := p.Stmt.(*ast.Upload); upload {
			return usage("an upload is repeated with nervix upload --reference")
		}
	}
	if o.atomic || !script.Single(src.statements) {
		return usage("--reference repeats one statement: send it alone, with the same domain and without --atomic")
	}
	return nil
}
