// SPDX-License-Identifier: Apache-2.0

// Package model turns the definitions of one domain into a checked, immutable graph of plans: what every node of the graph needs, with all
// names resolved and all expressions compiled. It is pure; equal definitions give equal graphs and equal diagnostics.
//
//	Build(domain, definitions) -> *Graph          what a host installs for a committed revision
//	Check(domain, base, changes) -> *Candidate    a change, and the whole graph after it
//	CheckChanges(catalog, changes) -> *Candidate  the same verdict from only what the changes concern; the planner asks this
//	Run                                           early answers while a transaction is written
//
// All run the same checks, over the domain or a part of it. So a check may read only its own definition and what that names; one
// that compares strangers, as those of cycles and writers do, needs an index in package catalog.
//
// Build expects definitions that Check accepted
// earlier. Check applies CREATE, ALTER and DROP statements in written order, then validates the result as one graph, so statements of one
// run may refer to each other in any direction.
//
// A plan is never changed. Its Fingerprint covers everything it was made from, so an installer that finds the same reference with the same
// fingerprint in the next revision keeps what runs. The capacity of a relay is left out of every
// fingerprint, because it is applied to the live buffer.
//
// The plan types have the names of the kinds, or are Node. The other files are grouped by prefix: apply
// stores what statements bring, sql compiles tables and views, check and format build plans, and change
// finds what a change means for existing state.
//
// The packages below take catalogs and return definitions. None imports this one, and each imports only
// those that follow it here:
//
//	generations  what becomes of the state of a view that changes
//	mirrors      the tables and emitters of a mirror
//	sqlparts     the environment of the SQL compiler, and the parts that it generates
//	rename       a definition under other names
//	infer        the columns of LIKE SOURCE
//	sinkid       the stored identity of the place that an emitter writes to
//	defaults     the clauses that a definition omits
//	catalog      the definitions of a domain, with their indexes
//	astutil      comparing, copying and inspecting one definition
package model
