// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/internal/daemon"
	"github.com/nervix-go/nervix/internal/daemon/builtin"
	"github.com/nervix-go/nervix/internal/daemon/reach"
	"github.com/nervix-go/nervix/internal/daemon/server"
	"github.com/nervix-go/nervix/internal/process"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// serveOptions are the flags of `nervixd serve`.
type serveOptions struct {
	data, connectors, fileRoot string
	secrets                    string
	session, http, admin       string
	https                      string
	advertise                  []string
	reach                      reach.Names // follows from session and advertise
	drain, shutdown            time.Duration
	logFormat                  string
	logLevel                   logLevel
	guests                     guestOptions
	stateMemory, queryMemory   stateMemory
	connectorMemory            stateMemory
	connectorProcesses         uint16
	defaultDialect             dialectFlag
	allowExec, verifyState     bool
	console                    reach.Console
	postgres                   reach.Postgres
	clusterOptions
	seedOptions
}

func serveCommand() *cobra.Command {
	var o serveOptions
	c := &cobra.Command{
		Use:     "serve --data DIR",
		Aliases: []string{"dev"},
		Short:   "Run a server node, or a local cluster",
		Long: `Run a server node. It prints a line that starts with "nervixd ready" once it
accepts connections, and logs to standard error.

The node writes its address and credentials to DIR/context.json:

  NERVIX_CONTEXT=DIR/context.json nervix status

"nervix console" prints the address of the web console and a login code.
For PostgreSQL clients, the node prints a psql command when it starts.

To form a cluster, give every node --link-listen and the same --seeds and
--cluster-secret. Without seeds, pass the output of INVITE NODE to the next
node's --join. --nodes 3 runs a cluster on one machine.

` + environmentHelp + `

On SIGINT, SIGTERM or SIGHUP the node moves its domains to other nodes, stops
reading, and drains the rows in flight. A second signal exits immediately.

Exit codes:
  0  clean shutdown
  1  failure
  2  invalid command line
  3  the data directory is locked, corrupt, too new, or not a Nervix directory`,
		Args: noArguments,
		RunE: func(*cobra.Command, []string) error { return serve(o) },
	}
	f := c.Flags()
	f.StringVar(&o.data, "data", "", "data directory, created if missing (required)")
	f.StringVar(&o.connectors, "connectors", "",
		"directory of additional or replacement connectors (default: connectors next to this binary)")
	f.Var(&o.connectorMemory, "connector-memory", "restart a connector process that uses more memory (default: no limit)")
	f.Uint16Var(&o.connectorProcesses, "connector-processes", supervise.DefaultProcesses,
		"how many databases get their own process of each connector; the others share one")
	f.StringVar(&o.session, "session-listen", "127.0.0.1:47391", "UDP address of client sessions; port 0 picks a free one")
	f.StringArrayVar(&o.advertise, "session-advertise", nil, "`HOST[:PORT]` that clients connect to; "+
		"repeatable: all are added to the certificate, the first to context.json")
	f.StringVar(&o.http, "http-listen", "127.0.0.1:47420", "TCP address of endpoints")
	f.StringVar(&o.https, "https-listen", "", "TCP address of endpoints whose virtual host has TLS (default: none)")
	f.StringVar(&o.admin, "admin-listen", "127.0.0.1:47430", "TCP address of health, metrics and profiles")
	f.StringVar(&o.secrets, "secrets", "",
		"directory with one file for each {{ secret.NAME }} (default: secrets in the data directory)")
	f.StringVar(&o.fileRoot, "file-root", "", "directory that pipelines may read and write (default: the working directory)")
	f.DurationVar(&o.drain, "drain-timeout", 30*time.Second,
		"how long rows in flight and sink commands may take to finish when stopping")
	f.DurationVar(&o.shutdown, "shutdown-timeout", 0,
		"exit 1 if shutdown takes longer than this (default: --drain-timeout plus 20s)")
	f.StringVar(&o.logFormat, "log-format", "text", "text or json")
	f.Var(&o.logLevel, "log-level", "debug, info, warn or error (default: info)")
	f.BoolVar(&o.allowExec, "allow-exec", false, "allow the pipe connector to run shell commands as this user")
	f.BoolVar(&o.verifyState, "verify-state", true, "verify the checksums of stored state at the start and in the background")
	o.guests.flags(f)
	o.stateMemory.flags(f)
	f.Var(&o.queryMemory, "query-memory", "memory for the joins, groups and sorting of one query (default 256MiB)")
	f.Var(&o.defaultDialect, "default-dialect", "SQL dialect of a plain CREATE DATABASE: duckdb (default) or postgres")
	o.clusterOptions.flags(f)
	o.seedOptions.flags(f)
	o.consoleFlags(f)
	o.postgresFlags(f)
	return c
}

func serve(o serveOptions) error {
	log, err := prepare(&o)
	if err != nil {
		return err
	}
	if o.nodes != 1 {
		return serveCluster(o)
	}
	return server.Run(daemon.Options{
		Data: o.data, Connectors: o.connectors, FileRoot: o.fileRoot, Guests: o.guests.options(), Log: log,
		LogFailed:      process.ExitOnLogFailure,
		QueryMemory:    int64(o.queryMemory),
		DefaultDialect: ast.Dialect(o.defaultDialect),
		StateMemory:    int64(o.stateMemory),
		DrainTimeout:   o.drain, Secrets: o.secrets, SkipVerification: !o.verifyState,
		BuiltIn: builtin.Set{Processes: true, AllowExec: o.allowExec},
		Session: o.session, HTTP: o.http, HTTPS: o.https, Admin: o.admin, Reach: o.reach,
		Link: o.link, LinkAdvertise: o.linkAdvertise, KeepAddresses: o.keepAddresses, Join: o.invite, Private: o.private,
		Worker:         o.worker(),
		FailureTimeout: o.failureTimeout, Console: o.console, Postgres: o.postgres, Version: shownVersion(),
		Seeds: o.seeds, ConnectorMemory: int64(o.connectorMemory),
		ConnectorProcesses: cmp.Or(int(o.connectorProcesses), -1), // there, zero selects the default
	}, o.shutdown)
}

// prepare checks the flags and makes the logger.
func prepare(o *serveOptions) (*slog.Logger, error) {
	if o.data == "" {
		return nil, process.Usage("--data DIR is required")
	}
	log, err := process.NodeLogger(os.Stderr, o.logFormat, o.logLevel.level)
	if err != nil {
		return nil, process.Usage(err.Error())
	}
	if err := o.guests.check(); err != nil {
		return nil, err
	}
	if o.drain < 0 {
		return nil, process.Usage("--drain-timeout is negative")
	}
	if !o.given.Changed("shutdown-timeout") {
		o.shutdown = max(o.drain, o.drain+teardownTime) // the sum may overflow
	} else if o.shutdown <= 0 {
		return nil, process.Usage("--shutdown-timeout must be more than 0, such as 50s")
	}
	if o.nodes == 1 {
		if err := o.prepareCluster(); err != nil {
			return nil, err
		}
	}
	if err := o.prepareSeeds(log); err != nil {
		return nil, err
	}
	if o.keepAddresses { // the nodes of one machine share standard error
		log = log.With("in", filepath.Base(o.data))
	}
	if o.reach, err = reach.Parse(o.session, o.advertise); err != nil {
		return nil, process.Usage(err.Error())
	}
	if err := o.prepareConsole(); err != nil {
		return nil, err
	}
	if err := o.preparePostgres(); err != nil {
		return nil, err
	}
	if o.fileRoot, err = process.ResolveFileRoot(o.fileRoot); err != nil {
		return nil, err
	}
	return log, process.CheckDataWritable(o.data)
}

// teardownTime is what the default of --shutdown-timeout adds to --drain-timeout, so that a long drain
// is not cut short by a flag nobody gave.
const teardownTime = 20 * time.Second
