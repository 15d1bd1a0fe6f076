// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/internal/process"
)

// warnUnrebuildable warns if a run without --data builds state that the next run cannot build again.
func (r *fileRun) warnUnrebuildable() {
	var names []string
	for _, ref := range r.node.Engine().Unrebuildable() {
		names = append(names, ref.String())
	}
	if len(names) == 0 {
		return
	}
	fmt.Fprintf(process.Stderr,
		"warning: the state of %s ends with this run, and the next run will not read the same rows again\n"+
			"  hint: use --data DIR to keep it. Without it, a clean stop emits held rows and partial windows, "+
			"and a crash loses them\n", strings.Join(names, ", "))
}

// printWarnings prints the same warnings about the file's definitions as `nervix check`.
func (r *fileRun) printWarnings(statements []parse.Parsed) {
	if r.sql != nil && r.sql.NoWarnings {
		return
	}
	script := planner.Script{Connectors: r.node.Connectors()}
	for _, s := range statements {
		script.Next(s.Stmt)
	}
	if r.simulated { // no connector runs, so the settings of clients have no effect
		script.Suspicious = withoutClients(script.Suspicious, statements)
	}
	source, suspicious := r.inUserText(script.Suspicious)
	for _, w := range suspicious {
		if w.Code != fault.UDFTest && w.Code != fault.SQLSource { // the node does what an offline check skips
			fmt.Fprint(process.Stderr, source.Warning(w))
		}
	}
	_, warnings := r.inUserText(script.Warnings())
	for _, w := range warnings {
		if w.Code == fault.TransactionActive {
			fmt.Fprint(process.Stderr, source.Warning(w))
		}
	}
}

// warnMQTTSessions warns if a run without --data uses a persistent MQTT session. A broker reports only
// whether it has the session, so without stored data a lost one looks like that of a first run.
func (r *fileRun) warnMQTTSessions() {
	state := r.node.Control().State()
	for _, name := range state.DomainNames() {
		domain := state.Domains[name]
		graph, err := r.node.Engine().Graph(domain)
		if err != nil || domain.Status != registry.Running {
			continue
		}
		for _, in := range model.Plans[model.Ingestor](graph) {
			persistent := in.Mode.Ack || in.Source.Options["session"] == "persistent"
			switch {
			case in.Source.Kind != "mqtt" || !persistent:
			case in.Client.Config["client_id"] == "":
				fmt.Fprintf(process.Stderr, "warning: %s starts a new MQTT session in each run, "+
					"so messages between runs are lost\n"+
					"  hint: use --data DIR, or set 'client_id'\n", in.Ref)
			default:
				fmt.Fprintf(process.Stderr, "warning: %s cannot tell whether the broker has lost its MQTT session between runs\n"+
					"  hint: use --data DIR to have that reported as a gap\n", in.Ref)
			}
		}
	}
}
