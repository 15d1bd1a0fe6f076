// SPDX-License-Identifier: Apache-2.0

package rings

// ring maps host packages to their rings; the longest matching path counts, so a package below a
// listed one shares its ring. A package that nothing here covers is in ring 3, the strictest place
// to be imported from.
var ring = map[string]int{
	"host/kernel": 0, "host/wire": 0, "host/arrowipc": 0,
	// Loops over bytes that know nothing of Nervix; the connector SDK uses them too.
	"internal/simd": 0,
	"host/nspl":     1, "host/expr": 1, "host/codec": 1, "host/model": 1, "host/sql": 1,
	"host/cluster/schedule": 2, "host/clock": 2, "host/flow/ack": 2, "host/flow/branch": 2,
	"host/registry": 2, "host/control/planner": 2, "host/flow/exactlyonce": 2, "host/cluster/seeds": 2,
	"host/aggregate": 1, "host/storage/keyed": 2, "host/flow/origin": 2, "host/cluster/placement": 2,
	// Encoding single rows knows nothing of tables; aggregates use it too.
	"host/storage/keyed/rowcodec": 0, "host/storage/expiry": 2,
	// Hash maps read files exactly as connectors do.
	"plugins/textstream": 2,
	"host":               3,
	// These read the machine's clock; the arithmetic in their parent does not.
	"host/clock/fifo": 3, "host/clock/osclock": 3, "host/clock/timekeeper": 3,
	"host/cluster/failoversim": 4,
	// The decisions of the timekeeper are pure, so that host/clock/sim drives them with clocks of its own.
	"host/clock/timekeeper/authority": 2,
	// The shard lifecycle is pure for the same reason.
	"host/engine/lifecycle": 2,
	"host/engine/pauseplan": 2, "host/engine/outline": 2, "host/engine/barrier": 3,
	// The engine and backups both read the stored epochs.
	"host/engine/epochstore": 3,
	// So is the protocol of the channels between nodes.
	"host/flow/relay/remote/channel": 2, "host/flow/epoch": 2, "host/flow/epoch/driver": 3,
	// Tracking the inputs of a guest and assembling its outputs is pure.
	"host/operator/wasmproc/inputs": 2, "host/operator/wasmproc/outputs": 2,
	// Host and connectors must agree on what a path and a pattern mean.
	"plugins/fileroot": 3,
	// Statements are checked against descriptors, which are plain data.
	"plugins/descriptor": 0,
	// The guest contract is as pure as host/wire; who runs guests must speak it (ADR 0005).
	"wasm/protocol": 1,
	"host/engine":   4, "host/clock/sim": 4,
}

// edge is an allowed import inside one ring. A path stands for the packages below it too, unless it
// ends in "/.".
type edge struct{ from, to, why string }

var edges = []edge{
	// Ring 0.
	{"host/kernel/fault", "host/kernel/ident", "a fault names its subject"},
	{"host/kernel/fault", "host/kernel/plain", "a diagnostic quotes foreign text"},
	{"host/kernel/loss", "host/kernel/ident", "a mark names its table or view"},
	{"host/kernel/sqlstate", "host/kernel/fault", "a SQLSTATE follows from a diagnostic"},
	{"host/kernel/types", "host/kernel/ident", "fields and schemas have names"},
	{"host/kernel/vtime", "host/kernel/ident", "an execution snapshot names domain and generation"},
	{"host/kernel/batch", "host/kernel/lineage", "a batch carries the lineage of its rows"},
	{"host/kernel/batch", "host/kernel/ident", "a key names its branch declaration"},
	{"host/kernel/batch", "host/kernel/types", "the canonical text of a key follows its schema"},
	{"host/kernel/batch", "host/kernel/decimal", "a key may be a decimal"},
	{"host/kernel/batch", "host/kernel/temporal", "a key may be a date, time or interval"},
	{"host/storage/keyed/rowcodec", "host/kernel/temporal", "a key may be an interval"},
	{"host/kernel/batch", "internal/simd", "texts are gathered by vectors, and columns are prefetched"},
	{"host/storage/keyed/rowcodec", "host/kernel/decimal", "a key may be a decimal"},
	{"host/arrowipc", "host/kernel", "refusals are faults"},
	{"host/wire", "host/kernel", "frames carry references and faults"},
	{"host/wire/backupfmt", "host/wire", "its frames are delimited like all others"},
	{"host/wire", "host/wire/gen", "it verifies and reads the generated tables"},
	{"host/wire", "host/wire/verify", "bytes are verified before they are read"},
	{"host/wire/gen", "host/wire/verify", "generated tables are data of the verifier"},
	{"host/wire/tablegen", "host/wire/verify", "the generator writes the verifier's tables"},
	// Ring 1.
	{"host/nspl/parse", "host/nspl/lex", "tokens"},
	{"host/nspl/parse", "host/nspl/ast", "the tree it builds"},
	{"host/nspl/print", "host/nspl/ast", "the tree it prints"},
	{"host/nspl/print", "host/nspl/lex", "which names need quotes is the lexer's knowledge"},
	{"host/nspl/complete", "host/nspl", "the parser reports what may follow the cursor"},
	{"host/expr", "host/nspl/ast", "expressions are compiled from the tree"},
	{"host/expr", "host/expr", "column loops, text scans and construction are its parts"},
	{"host/codec", "host/codec", "each format implements the codec port"},
	{"host/codec/timeformat", "host/expr/calendar", "codecs and functions share one syntax for date formats"},
	{"host/codec/column", "host/expr/scan", "a DATE is read from whatever a DATETIME is"},
	{"host/codec/column", "host/expr/sqltime", "codecs and casts read the same dates, times and intervals"},
	{"host/model", "host/nspl/ast", "definitions are checked from the tree"},
	{"host/model", "host/nspl/lex", "a rename finds the calls in the source of a function"},
	{"host/model", "host/nspl/print", "a change of spelling shows in the canonical text"},
	{"host/model", "host/nspl/parse", "a rename edits the text of a query"},
	{"host/model", "host/sql/sqlapi", "a change compiles tables and views, with a compiler that is passed in"},
	{"host/sql", "host/sql", "the stages of the compiler, and its inputs and outputs"},
	{"host/model", "host/expr", "expressions of definitions are checked and compiled"},
	{"host/model", "host/codec", "wire schemas are bound to formats"},
	{"host/model", "host/model/catalog", "the indexes by which a change finds what it concerns"},
	{"host/model", "host/model/astutil", "definitions are compared and copied"},
	{"host/model/.", "host/model", "it stores the definitions that its packages derive"},
	{"host/model/generations", "host/model/sqlparts", "a generation is a set of compiled parts"},
	{"host/model/generations", "host/model/rename", "a pending generation has other names"},
	{"host/model/generations", "host/model/sinkid", "sinks are handed to the next generation"},
	{"host/model/generations", "host/model/defaults", "parts are compared with their defaults"},
	{"host/model/mirrors", "host/model/infer", "a mirrored table has the columns of its source"},
	{"host/model/mirrors", "host/model/sinkid", "an emitter records the types that its target must follow"},
	{"host/model/mirrors", "host/model/defaults", "an emitter gets the default options of a mirror's target"},
	{"host/model/rename", "host/model/infer", "a table that is parsed again gets its inferred columns back"},
	{"host/model/generations", "host/model/retired", "an old table stays while retired emitters read it"},
	{"host/model/retired", "host/model/rename", "private copies have other names"},
	{"host/model/sinkid", "host/model/retired", "the copy of a client is the same destination"},
	{"host/model/sinkid", "host/model/defaults", "an omitted option can be part of a destination"},
	{"host/expr", "host/codec/jsonpath", "codecs and functions share one syntax for JSON paths"},
	{"host/sql", "host/nspl", "queries are trees, and compile to definitions"},
	{"host/sql", "host/expr", "it checks the expressions that it generates"},
	{"host/sql", "host/aggregate", "the types of aggregates"},
	{"host/sql", "host/codec/jsonpath", "it converts the JSON paths of SQL"},
	{"host/aggregate", "host/expr", "the arguments of aggregates are expressions"},
	{"host/aggregate", "host/nspl", "calls are checked from the tree, and equal arguments are found by their text"},
	{"host/model", "host/aggregate", "the plan of a window has its aggregates"},
	{"host/aggregate", "host/aggregate/sqlagg", "windows also compute the aggregates of SQL"},
	{"host/expr", "host/aggregate/sqlagg", "the aggregates of SQL also apply to lists"},
	// Ring 2.
	{"host/storage/expiry", "host/flow/origin", "the lag of sources decides whether state ages"},
	{"host/flow/exactlyonce", "host/flow/origin", "an emitter skips the rows whose origins it has written"},
	{"host/flow/exactlyonce", "host/storage/keyed", "it stores them as keyed state"},
	{"host/flow/ack", "host/flow/origin", "a block carries the origins of its rows"},
	{"host/control/planner", "host/registry", "plans begin at a committed domain and end in its commands"},
	{"host/engine/outline", "host/registry", "it notes when each operator was created"},
	{"host/engine/lifecycle", "host/registry", "it follows committed ownership"},
	{"host/operator/wasmproc/outputs", "host/operator/wasmproc/inputs", "output rows refer to input rows"},
	{"host/operator/invoker", "host/operator/wasmproc", "it calls guests and validates their output in the same way"},
	{"host/control/planner", "host/clock", "a START must fit the pace"},
	{"host/registry", "host/clock", "clock mappings are committed as values"},
	{"host/cluster/schedule", "host/registry", "it plans on the committed state and answers with commands"},
	{"host/cluster/seeds", "host/registry", "it finds the member that an empty node replaces"},
	{"host/cluster/placement", "host/registry", "it names members by their keys, and reports their owners"},
	{"host/cluster/schedule", "host/cluster/placement", "it places what the rules relate"},
	{"host/control/planner", "host/cluster/placement", "a change must leave rules that can hold"},
	{"host/control/planner", "host/cluster/schedule", "new parts of views start in the shards that it would move them to"},
	{"host/registry", "host/registry", "its parts"},
	{"host/clock/timekeeper/authority", "host/clock", "producers and progress are arithmetic of the clock"},
	// Ring 3.
	{"host/control/preflight", "plugins/fileroot", "links and patterns are read as the FILE connector reads them"},
	{"host", "host/clock/osclock", "the only reader of the clock serves every driver"},
	{"host", "host/clock/fifo", "any driver may hold a lock while it waits"},
	{"host", "host/operator/.", "the contracts of running operators"},
	{"host/operator/.", "host/observe/describe", "stateful operators report typed observations"},
	{"host", "host/observe/.", "every driver may report metrics"},
	{"host/control/verifier", "host/query/.", "it reads the stored rows of mirrors"},
	{"host/control/verifier", "host/storage/extsort", "the keys of a table need not fit in memory"},
	{"host/control/verifier", "host/operator/connector", "it repairs a target through a sink"},
	{"host/control/remote", "host/observe/describe", "it carries observations between nodes"},
	{"host/observe/inspect", "host/observe/describe", "it renders observations"},
	{"host/observe/inspect", "host/control/.", "it implements the Inspector port"},
	{"host/observe/inspect", "host/observe/inspect/picture", "objects have the IDs of the graph"},
	{"host/observe/history", "host/observe", "it records samples under the IDs of the graph"},
	{"host/edge/api", "host/observe/history", "it serves the history"},
	{"host", "host/cluster/peer", "the port to other nodes"},
	{"host/cluster/ticks", "host/clock/timekeeper", "it implements the link of the production and feeds the keeper"},
	{"host/cluster/mirror", "host/storage/resource", "the store that it fills"},
	{"host/operator", "host/operator/runtime", "all kinds stand on the runtime"},
	{"host/operator", "host/operator/stateful", "the driver of the kinds with keyed state"},
	{"host/operator/stateful", "host/operator/region", "its units can commit together"},
	{"host/operator", "host/operator/feed", "the kinds that store their results send them to new views"},
	{"host/operator/resulttable", "host/operator/versioned", "it is a versioned table"},
	{"host/operator/keyedtable", "host/operator/versioned", "so is a table with a key"},
	{"host/operator", "host/operator/materialized", "any kind may depend on materialized relays"},
	{"host/query/exec", "host/query/rowsort", "scans hide the order of sensitive keys"},
	{"host/query/store", "host/query/rowsort", "subscriptions hide the order of sensitive keys"},
	{"host/query/rowsort", "host/query", "its errors are those of queries"},
	{"host/query/rowsort", "host/storage/extsort", "the rows need not fit in memory"},
	{"host/query/write", "host/query", "writes are evaluated as queries"},
	{"host/query/write", "host/sql/sqlapi", "it reads values in the types that the compiler checks"},
	{"host/query/write", "host/operator/writelog", "it buffers changes in the form that the log takes"},
	{"host/query/exec", "host/query", "it reads snapshots, and the literals of PostgreSQL"},
	{"host/query/write", "host/storage/extsort", "large transactions spill to disk"},
	{"host/query/exec", "host/storage/extsort", "queries spill to disk"},
	{"host/query/exec", "host/storage/segment", "the state of its machines spills in that format"},
	{"host/query/exec", "host/operator", "queries run the machines of views"},
	{"host/query/exec", "host/flow/budget", "its expressions are metered"},
	{"host/query/exec", "host/observe/describe", "replies have rows as JSON"},
	{"host/query/store", "host/query/.", "it implements the Store"},
	{"host/query/store", "host/operator", "it reads the state of result tables"},
	{"host/query/store", "host/flow", "filters are metered, and append-only rows come from taps"},
	{"host/operator/resulttable", "host/observe/describe", "the rows that a query selects are an observation"},
	{"host/operator/resulttable", "host/operator/keyedtable", "it runs the result tables that apply changes"},
	{"host/operator/letters", "host/operator/ingestor", "it decodes a replayed letter as its ingestor would"},
	{"host/operator/inferencer", "host/operator/inference", "the results of its model"},
	{"host/operator/reingestor", "host/operator/joinfilter", "the reader of a table applies and collects join keys"},
	{"host/operator/generator", "host/operator/junction", "its routes are those of a junction"},
	{"host/operator/ingestor", "host/operator/upstream", "it publishes the event times of its partitions"},
	{"host", "host/flow/rowstream", "the types that row streams and operators share"},
	{"host/session/rows", "host/operator", "it connects clients to ingestors and emitters"},
	{"host/session/rows", "host/flow/relay/tap", "and to relays"},
	{"host/session/rows", "host/flow/budget", "credit counts toward the memory budget"},
	{"host/operator", "host/operator/connector", "the ports to sources and sinks"},
	{"host/storage/state", "host/storage/segment", "the files of large keyed state"},
	{"host/cluster/replica", "host/storage/state", "where it keeps its copies"},
	{"host/storage/checkpoints", "host/cluster/replica", "in a cluster they count when the replicas have them"},
	{"host/cluster/standby", "host/cluster/replica", "it validates the state that a new owner starts with"},
	{"host/cluster/standby", "host/storage/state", "where that lies"},
	{"host/backup", "host/control", "the leader locks, pauses and creates domains"},
	{"host/backup", "host/storage/state", "it reads and writes stored state"},
	{"host/backup", "host/cluster", "restored state and files reach the other nodes"},
	{"host/backup", "host/engine/epochstore", "archives have the last epoch of each table"},
	{"host/engine/epochstore", "host/storage/state", "epochs are stored like positions"},
	{"host/backup", "host/storage/resource", "archives hold the files of resources"},
	{"host/storage/checkpoints", "host/storage/state", "where it keeps them"},
	{"host/operator", "host/flow/lanes", "branches are worked on lanes"},
	{"host/flow/relay/remote", "host/operator/upstream", "rows from other nodes share the floors of their streams"},
	{"host/flow/relay", "host/flow/relay", "owner, fan-out, tap and materialized state share their ports"},
	{"host/query/ddl", "host/query/.", "it reports the errors of statements"},
	{"host/query/ddl", "host/control/planner", "it plans the definitions of an open transaction"},
	{"host/query/session", "host/query", "it dispatches statements to the other parts"},
	{"host/query/session", "host/control/.", "it passes definitions and reports to the control plane"},
	{"host/query/session", "host/control/planner", "it reads the dialect of a domain"},
	{"host/query/pgcatalog/visible", "host/control/planner", "the types of columns depend on the dialect"},
	{"host/query/session", "host/operator/writelog", "its commits wait at the fences of the write log"},
	{"host/query/session", "host/observe/inspect", "it reports on uncommitted definitions"},
	{"host/query/session", "host/observe/describe", "replies have rows as JSON"},
	{"host/session/rows", "host/query/.", "it streams the results of queries"},
	{"host/edge/api", "host/query/.", "it streams the results of queries"},
	{"host/session", "host/session", "transport, lanes, commands and subscriptions of one session"},
	{"host/edge/api", "host/session", "it is a second transport for sessions"},
	{"host/edge/api", "host/control", "completion, validation and graphs read definitions"},
	{"host/edge/api", "host/observe/inspect/picture", "it lays out graphs"},
	{"host/query/pgcatalog", "host/query", "its parser, and the types and rows of results"},
	{"host/query/pgcatalog", "host/observe/describe", "the system relations show summaries"},
	{"host/query/activity", "host/query/.", "it tracks sessions, and its errors are those of statements"},
	{"host/query/pgtypes", "host/query/.", "it converts the values of columns"},
	{"host/edge/postgres", "host/query", "it is a transport for SQL sessions"},
	{"host/edge/postgres", "host/control/users/scram", "its logins"},
	{"host/edge", "host/edge", "endpoints share their listener"},
	{"host/control", "host/control", "its parts"},
	// Ring 4.
	{"host/engine", "host/engine/wasmop", "the registration of WASM processors"},
}

// kits are packages of test helpers: they may import anything, and only tests and other kits import them.
var kits = map[string]string{
	"host/query/querytest":                "a snapshot in memory",
	"host/operator/nodetest":              "a relay graph for tests of node kinds",
	"host/operator/stateful/statefultest": "runs the machines of stateful operators",
	"host/cluster/clustertest":            "Raft, the network and the disks of a simulated cluster",
	"host/cluster/link/linktest":          "a simulated packet network under the real link",
	"host/cluster/peer/peertest":          "nodes joined in memory",
	"host/storage/state/transfertest":     "transfers that test atomic commits",
	"host/nspl/nspltest":                  "the language's own test language",
	"host/model/modeltest":                "fixtures for the checks of definitions",
	"plugins/conformance":                 "one suite for all connectors",
	"host/wire/tablegen":                  "a generator that runs at development time",
	"internal/codectest":                  "one suite for all codecs",
	"internal/refgen":                     "a generator that runs at development time",
	"internal/soak":                       "the long forms of tests, and their runner",
	"internal/check":                      "checks of the repository itself",
	"bench":                               "benchmarks construct what they measure",
	"test":                                "end-to-end tests construct what they test",
}

// adapters implement ports of host; nothing in host imports them.
var adapters = []string{"dragon", "wasm", "plugins", "connectors"}

// clientMay is what the client library is built from, so that it stays small and free of the host.
var clientMay = []string{
	"client", "host/kernel", "host/wire", "host/clock/.", "host/nspl", "host/arrowipc", "host/codec", "host/clock/osclock",
	"plugins/descriptor",
}

// impure are imports that a package of rings 0 to 2 must not have, with the reason.
var impure = map[string]string{
	"os": "files and environment", "os/exec": "processes", "os/signal": "signals", "io/ioutil": "files",
	"net": "sockets", "net/http": "sockets",
	"syscall": "the operating system", "golang.org/x/sys": "the operating system",
	"sync":    "locks: one owner calls a pure package",
	"context": "waiting", "math/rand": "global random", "math/rand/v2": "global random", "crypto/rand": "global random",
	"testing/synctest": "tests only",
}

// pureMay excepts single packages from impure.
var pureMay = map[string]string{
	"host/operator/wasmproc/outputs sync/atomic": "a joint is a block of lineage, which any lane may release",
	"host/kernel/lineage sync/atomic":            "", "host/flow/ack sync/atomic": "", "host/clock sync/atomic": "",
	"host/flow/origin sync/atomic":      "blocks of origins are released on any lane",
	"host/kernel/heap sync/atomic":      "the limit is set once and read on any lane",
	"host/codec/timeformat sync/atomic": "a table is built on first use",
	"host/expr sync/atomic":             "lanes share the counter of sql_arrival",
	"host/expr/sqltime sync":            "a time zone is loaded on first use",
	"host/codec/jaqcodec context":       "the interpreter counts its steps through a context",
	"host/codec/jaqcodec sync":          "a pattern is compiled on first use",
	"host/codec/jaqcodec sync/atomic":   "a timer asks for a check of memory, and lanes share a program",
	"host/aggregate math/rand/v2":       "a seeded generator, not the global one",
	"host/wire/backupfmt syscall":       "it compares error numbers, and makes no call",
	"host/kernel/waits context":         "it uses only the values of a context",
	"host/wire/tablegen os":             "a generator reads and writes files",
}

// timeReads are the functions of package time that read or wait for the clock.
var timeReads = map[string]bool{
	"Now": true, "Since": true, "Until": true, "Sleep": true, "After": true, "AfterFunc": true,
	"Tick": true, "NewTimer": true, "NewTicker": true,
}

// timeMay excepts packages that are not part of a node, or that do not matter to the order of its events.
var timeMay = map[string]string{
	"host/clock/osclock":  "the reader",
	"host/codec/jaqcodec": "a deadline stops a program whose steps are slow",
	"plugins/sdk":         "it runs in connectors, which must not import the host's clock",
}
