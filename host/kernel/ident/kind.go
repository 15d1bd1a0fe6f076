// SPDX-License-Identifier: Apache-2.0

package ident

// Kind is an object kind of NSPL. The numbers are stored; they are never reused.
type Kind uint8

// The object kinds. Wire schemas of different formats are different kinds.
const (
	KindNone         Kind = 0
	KindDomain       Kind = 1
	KindUser         Kind = 2
	KindSchema       Kind = 3
	KindWireJSON     Kind = 4
	KindWireCBOR     Kind = 5
	KindWireAvro     Kind = 6
	KindCodec        Kind = 7
	KindBranch       Kind = 8
	KindRelay        Kind = 9
	KindResource     Kind = 10
	KindClient       Kind = 11
	KindSignaling    Kind = 12
	KindVhost        Kind = 13
	KindEndpoint     Kind = 14
	KindHashMap      Kind = 15
	KindUDF          Kind = 16
	KindPlacement    Kind = 17
	KindIngestor     Kind = 18
	KindJunction     Kind = 19
	KindDeduplicator Kind = 20
	KindReorderer    Kind = 21
	KindWindow       Kind = 22
	KindCorrelator   Kind = 23
	KindInferencer   Kind = 24
	KindWASM         Kind = 25
	KindReingestor   Kind = 26
	KindGenerator    Kind = 27
	KindEmitter      Kind = 28
	KindNode         Kind = 29 // a cluster node, for SHOW and faults; not a definition
	KindConnector    Kind = 30 // for LIST; not a definition
	KindWireCSV      Kind = 31
	KindTable        Kind = 32
	KindView         Kind = 33
	KindAggregator   Kind = 34
	KindJoiner       Kind = 35
	KindRanker       Kind = 36
	KindExpander     Kind = 37
	KindExpirer      Kind = 38
	KindResultTable  Kind = 39
	KindMirror       Kind = 40
	KindFunction     Kind = 41
	KindPacer        Kind = 42
	KindIndex        Kind = 43
	KindInvoker      Kind = 44
	KindType         Kind = 45
	KindRoutine      Kind = 46 // a function in SQL
)

// role groups the kinds that code treats alike.
type role uint8

const (
	notDefined  role = iota // no CREATE statement defines it
	declaration             // a definition that does not run
	wireSchema
	scheduled // runs on a node, but is not an operator
	operator  // has a row in ast.Kinds
)

// kinds has the keywords and the role of each kind. It has an entry for every uint8, so a number from
// stored data is a safe index.
var kinds = [256]struct {
	words string
	role  role
}{
	KindDomain:       {"DOMAIN", declaration},
	KindUser:         {"USER", declaration},
	KindSchema:       {"SCHEMA", declaration},
	KindWireJSON:     {"WIRE JSON SCHEMA", wireSchema},
	KindWireCBOR:     {"WIRE CBOR SCHEMA", wireSchema},
	KindWireAvro:     {"WIRE AVRO SCHEMA", wireSchema},
	KindCodec:        {"CODEC", declaration},
	KindBranch:       {"BRANCH", declaration},
	KindRelay:        {"RELAY", scheduled},
	KindResource:     {"RESOURCE", declaration},
	KindClient:       {"CLIENT", declaration},
	KindSignaling:    {"SIGNALING PROTOCOL", declaration},
	KindVhost:        {"VHOST", declaration},
	KindEndpoint:     {"ENDPOINT", declaration},
	KindHashMap:      {"HASH MAP", scheduled},
	KindUDF:          {"UDF", declaration},
	KindPlacement:    {"PLACEMENT", declaration},
	KindIngestor:     {"INGESTOR", operator},
	KindJunction:     {"JUNCTION", operator},
	KindDeduplicator: {"DEDUPLICATOR", operator},
	KindReorderer:    {"REORDERER", operator},
	KindWindow:       {"WINDOW PROCESSOR", operator},
	KindCorrelator:   {"CORRELATOR", operator},
	KindInferencer:   {"INFERENCER", operator},
	KindWASM:         {"WASM PROCESSOR", operator},
	KindReingestor:   {"REINGESTOR", operator},
	KindGenerator:    {"GENERATOR", operator},
	KindEmitter:      {"EMITTER", operator},
	KindNode:         {"NODE", notDefined},
	KindConnector:    {"CONNECTOR", notDefined},
	KindWireCSV:      {"WIRE CSV SCHEMA", wireSchema},
	KindTable:        {"TABLE", declaration},
	KindView:         {"VIEW", declaration},
	KindAggregator:   {"AGGREGATOR", operator},
	KindJoiner:       {"JOINER", operator},
	KindRanker:       {"RANKER", operator},
	KindExpander:     {"EXPANDER", operator},
	KindExpirer:      {"EXPIRER", operator},
	KindResultTable:  {"RESULT TABLE", operator},
	KindMirror:       {"MIRROR", declaration},
	KindFunction:     {"FUNCTION", declaration},
	KindPacer:        {"PACER", operator},
	KindIndex:        {"INDEX", declaration},
	KindInvoker:      {"INVOKER", operator},
	KindType:         {"TYPE", declaration},
	KindRoutine:      {"ROUTINE", declaration},
}

// String is the kind as NSPL writes it, for example `WIRE JSON SCHEMA`.
func (k Kind) String() string {
	if k != KindNone && kinds[k].words == "" {
		return "KIND?"
	}
	return kinds[k].words
}

// Plural is the kind as LIST writes it.
func (k Kind) Plural() string {
	if k == KindBranch || k == KindIndex {
		return k.String() + "ES"
	}
	return k.String() + "S"
}

// Definable reports whether objects of the kind are definitions. It is false for unknown numbers.
func (k Kind) Definable() bool { return kinds[k].role != notDefined }

// Wire reports whether the kind is a wire schema of any format.
func (k Kind) Wire() bool { return kinds[k].role == wireSchema }

// Operator reports whether objects of the kind are operators: ingestors, processors or emitters.
func (k Kind) Operator() bool { return kinds[k].role == operator }

// Runtime reports whether objects of the kind are scheduled onto a node and executed.
func (k Kind) Runtime() bool { return kinds[k].role == scheduled || k.Operator() }
