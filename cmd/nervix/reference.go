// SPDX-License-Identifier: Apache-2.0

package main

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// checkReference judges --reference: it names one execution, so the input is one statement, beside any USE.
func checkReference(o options, src *source) error {
	if o.reference == "" {
		return nil
	}
	if _, err := ident.ParseReference(o.reference); err != nil {
		return usage("--reference takes the UUID (version 7) that was printed with an unknown result")
	}
	count := 0
	for _, p := range src.statements {
		switch p.Stmt.(type) {
		case *ast.Use:
		case *ast.Upload:
			return usage("an upload is repeated with nervix upload --reference")
		default:
			count++
		}
	}
	if o.atomic || count != 1 {
		return usage("--reference repeats one statement: send it alone, with the same domain and without --atomic")
	}
	return nil
}
