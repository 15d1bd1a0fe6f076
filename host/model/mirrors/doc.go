// SPDX-License-Identifier: Apache-2.0

// Package mirrors derives the tables and emitters of a mirror from the catalog of its source.
//
// These members are ordinary definitions that have ast.Create.MemberOf, so the engine does not know
// about mirrors. Only Refresh changes them. It compares what the source reports with what each table
// has inferred earlier, and returns the definitions to store; it modifies no catalog. A mirror that is
// dropped and created in one transaction starts from its former members, and so keeps their rows.
package mirrors
