// SPDX-License-Identifier: Apache-2.0

// Package functions compares SQL's operators, casts and scalar functions with DuckDB, without a server.
//
// Each line of testdata/*.sql is an expression. A placeholder such as $double stands for the values that
// testdata/values.txt lists under that name, or for those in $(a ; b). The expression is evaluated with
// combinations of them as columns, and with a sample of those as constants. Further expressions come from
// the function table and from DuckDB's own examples.
//
// Where DuckDB returns a value, Nervix must return the same text, unless testdata/differences.txt excuses it.
// With -v, the tests also list what only one side rejects.
package functions
