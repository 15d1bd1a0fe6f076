// SPDX-License-Identifier: Apache-2.0

// Package monitor prints what a cluster is doing: its status, the rows of a relay, and the clock of a
// domain.
package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/remote"
)

// statusReport is the line of `nervix status --format jsonl`.
type statusReport struct {
	Node        string            `json:"node"`
	Incarnation uint64            `json:"incarnation"`
	Revision    uint64            `json:"revision"`
	Role        string            `json:"role"`
	Connectors  []connectorReport `json:"connectors"`
	Pending     []pendingChanges  `json:"pending_changes,omitempty"`
	Blocked     []Blocked         `json:"blocked,omitempty"`
	Waiting     []Blocked         `json:"waiting,omitempty"`
	// BlockedError is the reason why the pipelines could not be checked.
	BlockedError string       `json:"blocked_error,omitempty"`
	Incomplete   []incomplete `json:"incomplete,omitempty"`
}

type connectorReport struct {
	Kind     string `json:"kind"`
	PID      uint64 `json:"pid"`
	State    string `json:"state"`
	Restarts uint64 `json:"restarts"`
	// Reason is present for a connector that cannot be started or is waiting for its next start.
	Reason  string `json:"reason,omitempty"`
	Domain  string `json:"domain,omitempty"`
	Version string `json:"version,omitempty"`
}

// Status prints the node, its connectors, and the blocked operators of the cluster.
func Status(ctx context.Context, t cli.Terminal, o cli.Options) error {
	c, err := cli.Connect(ctx, t, o)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	s, err := c.Status(ctx)
	switch {
	case errors.Is(err, client.ErrRejected), errors.Is(err, client.ErrReplyTooLarge):
		return err
	case err != nil:
		return cli.Exitf(cli.ExitConnect, "%v", err)
	}
	r := reportOf(s)
	if r.Blocked, r.Pending, err = inspectDomains(ctx, remote.Catalog{Session: c}, o.SelectedDomain()); err != nil {
		r.BlockedError = err.Error()
	}
	r.Blocked, r.Waiting = splitWaiting(r.Blocked)
	r.Incomplete, err = findIncomplete(ctx, remote.Catalog{Session: c}, o.SelectedDomain())
	if err != nil && r.BlockedError == "" {
		r.BlockedError = err.Error()
	}
	if o.Format == cli.FormatJSONL {
		return cli.WriteJSONLine(t.Out, r)
	}
	return statusTable(t.Out, r)
}

func reportOf(s client.Status) statusReport {
	r := statusReport{
		Node: s.Node, Incarnation: s.Incarnation, Revision: s.Revision, Role: s.Role, Connectors: []connectorReport{},
	}
	for _, c := range s.Connectors {
		r.Connectors = append(r.Connectors, connectorReport(c))
	}
	return r
}

func statusTable(w io.Writer, r statusReport) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "NODE\tINCARNATION\tREVISION\tROLE\n%s\t%d\t%d\t%s\n", r.Node, r.Incarnation, r.Revision, r.Role)
	if len(r.Connectors) > 0 {
		fmt.Fprint(table, "\nCONNECTOR\tPID\tSTATE\tRESTARTS\tDOMAIN\tVERSION\n")
	}
	for _, c := range r.Connectors {
		fmt.Fprintf(table, "%s\t%d\t%s\t%d\t%s\t%s\n", plain.Line(c.Kind), c.PID, plain.Line(c.State), c.Restarts,
			plain.Line(cmp.Or(c.Domain, "-")), plain.Line(cmp.Or(c.Version, "-")))
	}
	pendingTable(table, r.Pending)
	blockedTable(table, r)
	incompleteTable(table, r.Incomplete)
	if err := table.Flush(); err != nil {
		return err
	}
	for _, c := range r.Connectors {
		if c.Reason != "" {
			_, err := fmt.Fprintf(w, "\nconnector %s is %s: %s\n",
				plain.Line(c.Kind), plain.Line(c.State), plain.Line(c.Reason))
			if err != nil {
				return err
			}
		}
	}
	return nil
}
