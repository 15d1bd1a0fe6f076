// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// clauseHints advise who gets a clause of a node wrong.
type clauseHints struct {
	missing, value string // where its words, or its value, should stand
	misplaced      notes  // from this clause on
}

// notes are hints by the words that call for them, separated by spaces.
type notes map[string]string

func (p *parser) noteAll(all notes) {
	for words, hint := range all {
		for word := range strings.FieldsSeq(words) {
			p.note(word, hint)
		}
	}
}

// atEnd stands for the place after the last clause.
const atEnd = ""

// hintsOf returns the hints of a kind by ast.Clause.Field. A kind needs none of its own.
func hintsOf(k *ast.Kind) map[string]clauseHints {
	if own, ok := ownHints[k.Kind]; ok {
		return own
	}
	one := withArticle(k.Noun())
	return map[string]clauseHints{
		"Inputs": {misplaced: notes{"USING": notMaterialized}},
		atEnd:    {misplaced: notes{"ON GENERAL": one + " has no ON GENERAL ERROR; its routes have ON MESSAGE ERROR"}},
	}
}

const guestLimits = "write MAX FUEL n and then MAX MEMORY size directly after FILE; there is no time limit to set"

var ownHints = map[ident.Kind]map[string]clauseHints{
	ident.KindIngestor: {
		"Source": {value: "a source is FILE 'path', STDIN, ENDPOINT name, or the type and name of a client"},
		atEnd:    {misplaced: notes{"ON": "ON GENERAL ERROR is the last clause; ON MESSAGE ERROR ends each route"}},
		"Decode": {missing: "name the format of the input: DECODE JSON or DECODE USING codec"},
		"Routes": {misplaced: notes{"FILTER": "put FILTER WHERE before the first TO, or use WHERE in the route"}},
	},
	ident.KindEmitter: {
		"Inputs": {misplaced: notes{"USING": notMaterialized}},
		"Sink": {misplaced: notes{
			"FILTER":              "an emitter has no FILTER WHERE: write FROM relay WHERE .., or WHERE .. before FLUSH",
			"BRANCHED UNBRANCHED": "an emitter declares no branch; it takes rows of every branch",
		}},
	},
	ident.KindWASM: {
		"Inputs": {misplaced: notes{
			"MAX MEMORY FUEL TIME TIMEOUT": guestLimits,
			"ON":                           "put ON REJECTED STATE and ON GLOBAL ERROR after the last route",
			"MATERIALIZED":                 notMaterialized,
			"DECODE":                       "a guest reads records of the input schema; there is no codec",
		}},
		"Resource": {
			missing: "USING RESOURCE name VERSION n FILE 'module.wasm' names the module, " +
				"directly after the inputs and their FILTER WHERE",
		},
		"Version": {misplaced: notes{"FILTER": "put FILTER WHERE directly after the inputs, before USING RESOURCE"}},
		"File":    {missing: "FILE 'module.wasm' names the module inside the version"},
		"MaxFuel": {
			missing: guestLimits,
			value:   "MAX FUEL is a whole number without a unit: the instruction budget of one guest call",
		},
		"MaxMemory": {missing: guestLimits},
		"Branch": {
			misplaced: notes{"USING": "write USING RESOURCE once, before FILE; " + notMaterialized},
		},
		"Routes": {misplaced: notes{
			"FLUSH":               "a route of a WASM processor has no FLUSH: the guest decides when to emit rows",
			"INHERIT":             "a route of a WASM processor inherits nothing: a column without SET keeps the guest's value",
			"UNSET":               "there is no UNSET: a column without SET keeps the guest's value",
			"BRANCHED UNBRANCHED": "the branch of a WASM processor is declared once, directly after MAX MEMORY",
		}},
	},
}
