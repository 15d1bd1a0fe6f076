// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// statementForm parses what follows the first words of a statement that began at offset start.
type statementForm struct {
	parse func(p *parser, start int) ast.Statement
}

// statements is the language: one line a statement that has more than keywords. CREATE has a table of its own.
var statements = withKeywordStatements(append(alterations(), []choice[statementForm]{
	{"ACKNOWLEDGE", statementForm{parseAcknowledge}},
	{"ALTER CLUSTER", statementForm{parseAlterCluster}},
	{"ALTER DATABASE", statementForm{parseAlterDatabase}},
	{"ALTER DEFAULT PRIVILEGES", statementForm{parseDefaultPrivileges}},
	{"ALTER DOMAIN", statementForm{parseAlterDomain}},
	{"ALTER MATERIALIZED VIEW", statementForm{parseAlterView}},
	{"ALTER MIRROR", statementForm{parseRefreshMirror}},
	{"ALTER ROLE", statementForm{parseAlterRole}},
	{"ALTER ROUTINE", statementForm{parseAlterRoutine}},
	{"ALTER TYPE", statementForm{parseAlterType}},
	{"ALTER USER", statementForm{parseAlterUser}},
	{"BACKUP", statementForm{parseBackup}},
	{"COPY", statementForm{parseCopy}},
	{"CORDON NODE", statementForm{changeNode(ast.CordonNode)}},
	{"CREATE", statementForm{parseCreate}},
	{"DELETE FROM", statementForm{parseDelete}},
	{"DELETE SUBSCRIPTION", statementForm{parseDeleteSubscription}},
	{"DESCRIBE", statementForm{parseDescribe}},
	{"DRAIN NODE", statementForm{changeNode(ast.DrainNode)}},
	{"DROP", statementForm{parseDrop}},
	{"EXPLAIN", statementForm{parseExplain}},
	{"GRANT", statementForm{grant("TO")}},
	{"INSERT INTO", statementForm{parseInsert}},
	{"INVITE NODE", statementForm{parseInvite}},
	{"LIST", statementForm{parseList}},
	{"LOOKUP", statementForm{parseLookup}},
	{"PURGE DATABASE", statementForm{parsePurgeDatabase}},
	{"REBALANCE", statementForm{parseRebalance}},
	{"REBIND RESOURCE", statementForm{parseRebind}},
	{"REFRESH MATERIALIZED VIEW", statementForm{parseRefreshView}},
	{"RELEASE DATABASE", statementForm{parseRelease}},
	{"RELOCATE", statementForm{parseRelocate}},
	{"REPLAY", statementForm{parseReplay}},
	{"RESET INGESTOR", statementForm{parseResetIngestor}},
	{"RESET WASM PROCESSOR", statementForm{parseReset}},
	{"RESTORE", statementForm{parseRestore}},
	{"REVOKE", statementForm{grant("FROM")}},
	{"ROLLBACK", statementForm{parseRollback}},
	{"SELECT", statementForm{parseQuery}},
	{"SET CONSISTENCY", statementForm{parseSetConsistency}},
	{"SHOW CREATE", statementForm{parseShowCreate}},
	{"SHOW RELAY", statementForm{parseShowMaterialized}},
	{"SHOW TABLES", statementForm{showRelations(ident.KindTable)}},
	{"SHOW UDFS", statementForm{parseShowUDFs}},
	{"SHOW VIEWS", statementForm{showRelations(ident.KindView)}},
	{"START", statementForm{parseStart}},
	{"SUBSCRIBE", statementForm{parseSubscribe}},
	{"TRUNCATE", statementForm{parseTruncate}},
	{"UNCORDON NODE", statementForm{changeNode(ast.UncordonNode)}},
	{"UNDROP", statementForm{parseUndrop}},
	{"UPDATE", statementForm{parseUpdate}},
	{"UPLOAD RESOURCE", statementForm{parseUpload}},
	{"VERIFY MIRROR", statementForm{parseVerifyMirror}},
	{"USE", statementForm{parseUse}},
}...))

// creations lists the objects that can be created: one line a kind, further lines for the words that may appear before it.
var creations = append([]choice[creation]{
	{"DOMAIN", creation{ident.KindDomain, parseCreateDomain}},
	{"UNPACED DOMAIN", creation{ident.KindDomain, parseCreateDomain}},
	{"PACED DOMAIN", creation{ident.KindDomain, parseCreatePacedDomain}},
	{"USER", creation{ident.KindUser, parseCreateUser}},
	{"SCHEMA", creation{ident.KindSchema, parseCreateSchema}},
	wireCreation(ident.KindWireJSON),
	wireCreation(ident.KindWireCSV),
	wireCreation(ident.KindWireAvro),
	wireCreation(ident.KindWireCBOR),
	{"CODEC", creation{ident.KindCodec, parseCreateCodec}},
	{"BRANCH", creation{ident.KindBranch, parseCreateBranch}},
	{"RELAY", creation{ident.KindRelay, parseCreateRelay}},
	{"RESOURCE", creation{ident.KindResource, parseCreateResource}},
	{"CLIENT", creation{ident.KindClient, parseCreateClient}},
	{"VHOST", creation{ident.KindVhost, parseCreateVhost}},
	{"ENDPOINT", creation{ident.KindEndpoint, parseCreateEndpoint}},
	{"HASH MAP", creation{ident.KindHashMap, parseCreateHashMap}},
	{"UDF", creation{ident.KindUDF, parseCreateUDF}},
	{"FUNCTION", creation{ident.KindFunction, parseCreateFunction}},
	{"TABLE", creation{ident.KindTable, parseCreateTable}},
	{"VIEW", creation{ident.KindView, parseCreateView}},
	{"MATERIALIZED VIEW", creation{ident.KindView, parseCreateMaterializedView}},
	{"MIRROR", creation{ident.KindMirror, parseCreateMirror}},
	{"PLACEMENT", creation{ident.KindPlacement, parseCreatePlacement}},
}, nodeCreations()...)

// definedKinds are the kinds that SHOW CREATE knows, each after those that it may name. DROP also
// knows USER.
var definedKinds = append(withNodes(
	ident.KindDomain, ident.KindResource, ident.KindSchema, ident.KindWireJSON, ident.KindWireCSV, ident.KindWireAvro,
	ident.KindWireCBOR,
	ident.KindCodec, ident.KindBranch, ident.KindRelay, ident.KindClient, ident.KindVhost, ident.KindEndpoint,
	ident.KindHashMap, ident.KindUDF, ident.KindFunction, ident.KindType, ident.KindRoutine, ident.KindMirror,
	ident.KindTable, ident.KindView, ident.KindIndex,
), ident.KindPlacement)

// describedKinds are the kinds that DESCRIBE knows.
var describedKinds = withNodes(
	ident.KindRelay, ident.KindResource, ident.KindEndpoint, ident.KindHashMap, ident.KindUDF, ident.KindPlacement,
	ident.KindTable, ident.KindView, ident.KindMirror,
)

func kindTable(kinds ...ident.Kind) []choice[ident.Kind] {
	table := make([]choice[ident.Kind], len(kinds))
	for i, k := range kinds {
		table[i] = choice[ident.Kind]{k.String(), k}
	}
	return table
}

// nameClass is what messages call the name of an object, for example "relay name".
func nameClass(kind ident.Kind) string { return strings.ToLower(kind.String()) + " name" }

// named reads the name of an object of a kind.
func (p *parser) named(kind ident.Kind) ast.Ident {
	if ast.InSchema(kind) {
		return p.sqlObject(kind)
	}
	if ast.IsInlined(kind) {
		return p.existingName(kind)
	}
	return p.ident(nameClass(kind))
}

// firstWords are the words a statement begins with.
func firstWords() map[string]bool {
	set := map[string]bool{}
	for _, s := range statements {
		word, _, _ := strings.Cut(s.phrase, " ")
		set[word] = true
	}
	delete(set, "SET") // at the start of a line, it is far more often a misplaced clause
	return set
}
