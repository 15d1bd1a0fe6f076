// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

// adviceFor returns the column "What to do" of an error code, as Markdown.
func adviceFor(e fault.Entry) string { return cmp.Or(e.Hint, generalAdvice[e.Code]) }

// generalAdvice covers the codes without a default hint. A default hint is printed with each error,
// so it must fit every cause. This advice is for the usual cause, and may link to the manual.
var generalAdvice = map[fault.Code]string{
	"cli.cancelled":          "run the command again",
	"clock.cancelled":        "wait again if you still need that instant",
	"clock.progress":         "nothing; this is expected when work moves to another node or restarts",
	"clock.reading":          "read the domain's clock again",
	"clock.stale_generation": "read the domain's clock again",
	"clock.tick":             "report it as a bug, with the node's log",
	"cluster.rules":          "compare the rules in SHOW PLACEMENTS, and change a RANK or drop a rule",
	"cluster.selection":      "try the selection with DESCRIBE RELOCATION; a parallel member needs SUBTASK",
	"codec.decode":           "correct the payload or the wire schema",
	"construct.target":       "compare the name with SHOW CREATE SCHEMA",
	"control.bootstrap":      "wait for the node to start, and check that its data directory belongs to this cluster",
	"domain.stopped":         "run START KEEP STATE",
	"domain.superseded":      "check its status with DESCRIBE DOMAIN",
	"expr.arguments":         "look the function up with nervix functions",
	"expr.constant":          "use a value in the allowed range",
	"expr.field":             "compare the name with SHOW CREATE SCHEMA",
	"expr.function":          "look the function up with nervix functions",
	"expr.place":             "compute the value in an earlier SET, and read that field",
	"link.broken":            "check the links in SHOW CLUSTER STATUS, and retry with the same reference",
	"link.too_large":         "check the size and content of the value that the message names",
	"lookup.key":             "write a value of the key field's type",
	"lookup.missing":         "check the key, and the version in DESCRIBE HASH MAP",
	"model.client":           "name a client of the connector's TYPE",
	"model.direction":        "use a separate codec for this direction",
	"model.duplicate":        "remove or rename one of them",
	"model.empty":            "add at least one element",
	"model.member":           "name an operator, relay or hash map whose name is unique",
	"model.option":           "compare the options with LIST CONNECTORS",
	"model.parallelism":      "see the [rules of parallelism](../operations/parallelism.md)",
	"model.path":             "correct the path as the message says",
	"model.placement":        "convert the value to an accepted [type](../nspl/types.md)",
	"model.range":            "use a value in the allowed range",
	"model.timestamp":        "write TIMESTAMP NOW, or TIMESTAMP AT with a DATETIME",
	"model.unsupported":      "remove the clause that the message names",
	"node.failed":            "find the cause with DESCRIBE or in the node's log",
	"object.removed":         "create the object again, then open a new stream",
	"object.unknown":         "check the selected domain, and the name with LIST",
	"plugin.option":          "compare the options with LIST CONNECTORS",
	"plugin.refused":         "check the address, credentials and names that the message mentions",
	"plugin.stopped":         "use another node, or wait for this one to restart",
	"relay.closed":           "wait until the domain runs again",
	"relay.full":             "find the slow operator with nervix status",
	"relay.removed":          "create the object again, then open a new stream",
	"request.empty":          "send a statement",
	"request.unsupported":    "use the client or form that the message names",
	"resolve.kind":           "check the selected domain, and the name with LIST",
	"resource.file_size":     "upload a file within the [limits](../operations/limits.md)",
	"row.internal":           "report it as a bug, with the node's log",
	"session.clock_attached": "keep using the attached clock",
	"session.violated":       "check that the versions of both peers are compatible",
	"sql.computed":           "nothing, unless [such a view](../views/computed.md) is too slow or needs an emitter",
	"sql.history": "use a [source that can be replayed](../../how-to/change-a-view.md#history), " +
		"or send the rows again",
	"sql.limit":            "simplify the query to fit the [limits](../sql.md#limits)",
	"sql.name":             "check the spelling, qualify the column with its table, or give it an alias",
	"sql.source":           "check the client and the name of the table, or declare the columns",
	"sql.type":             "convert the value to an accepted [type](../nspl/types.md)",
	"sql.unsupported":      "rewrite the query with the [supported forms](../sql.md#queries)",
	"sql.updating":         "use a [sink that applies changes](../views/output.md#sinks), or an append-only view",
	"state.closed":         "use another node, or wait for this one to restart",
	"state.stale":          "nothing; this is expected when work moves to another node or restarts",
	"transaction.idle":     "nothing; the transaction stays open",
	"transaction.owner":    "log in as that user, or BEGIN your own transaction",
	"transaction.position": "inspect it with DESCRIBE TRANSACTION",
	"transaction.state":    "inspect it with DESCRIBE TRANSACTION",
	"transaction.unknown":  "look for it in SHOW TRANSACTIONS, or BEGIN again",
	"user.unknown":         "check the name with LIST USERS",
	"wasm.stopped":         "use another node, or wait for this one to restart",
	"wasm.unencodable":     "check the size and content of the value that the message names",
	"wire.invalid":         "check that the versions of both peers are compatible",
	"wire.request_id":      "check that the versions of both peers are compatible",
	"wire.unencodable":     "check the size and content of the value that the message names",
}
