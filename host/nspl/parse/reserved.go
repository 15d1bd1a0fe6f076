// SPDX-License-Identifier: Apache-2.0

package parse

import "github.com/nervix-go/nervix/host/nspl/ast"

// reserved are the words that read as keywords in expressions.
var reserved = wordSet(ast.ReservedWords)
