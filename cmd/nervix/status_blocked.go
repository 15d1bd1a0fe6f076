// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

const (
	// statusTimeout bounds each request: status must also work without a quorum or a domain's owner.
	statusTimeout = 3 * time.Second
	// statusWorkers is how many domains are inspected at a time.
	statusWorkers = 16
)

// blockedReport describes why an operator makes no progress. Its kind is "domain" if the whole
// domain is unavailable.
type blockedReport struct {
	Domain ident.Domain `json:"domain"`
	Kind   string       `json:"kind"`
	Name   ident.Name   `json:"name"`
	Owner  string       `json:"owner,omitempty"`
	Reason string       `json:"reason"`
}

// operatorHealth is the part of DESCRIBE that tells whether an operator is blocked.
type operatorHealth struct {
	Owner, Status, Detail string
	TransientError        string `json:"transient_error"`
	Consumers             uint64
	Blocked               *struct {
		Path, Reason string
		Line         uint64
	}
}

func (h operatorHealth) reason() string {
	b := h.Blocked
	switch {
	case h.Consumers > 0 && !strings.EqualFold(h.Status, "error"):
		return "" // the detail only says that deliveries are in flight
	case b == nil:
		return cmp.Or(h.Detail, h.TransientError)
	case b.Line == 0 || strings.Contains(b.Reason, fmt.Sprintf("line %d", b.Line)) && strings.Contains(b.Reason, b.Path):
		return b.Reason
	}
	return strings.TrimSpace(fmt.Sprintf("%s line %d: %s", b.Path, b.Line, b.Reason))
}

// findBlocked inspects the given domain, or all that the user may read. The node forwards DESCRIBE
// to each owner, so this covers the whole cluster.
func findBlocked(ctx context.Context, c catalog, only ident.Domain) ([]blockedReport, error) {
	var domains []listed
	if err := askBriefly(ctx, c, "", &ast.ListDomains{}, &domains); err != nil {
		return nil, err
	}
	found, workers := make([][]blockedReport, len(domains)), make(chan struct{}, statusWorkers)
	var wg sync.WaitGroup
	var incomplete error
	deadline := osclock.After(statusTimeout)
	for i, d := range domains {
		if d.Starts == 0 || only != "" && d.Name != only {
			continue
		}
		if workers <- struct{}{}; deadline.Left() <= 0 {
			incomplete = fmt.Errorf("timed out before domain %s; select one with --domain", d.Name)
			break
		}
		wg.Go(func() {
			defer func() { <-workers }()
			var err error
			if found[i], err = blockedIn(ctx, c, d); err != nil && d.Status != "STOPPED" {
				reason := "cannot be inspected (see SHOW CLUSTER STATUS): " + err.Error()
				found[i] = append(found[i], blockedReport{Domain: d.Name, Kind: "domain", Name: d.Name, Reason: reason})
			}
		})
	}
	wg.Wait()
	return slices.Concat(found...), incomplete
}

// blockedIn inspects sources and sinks. A row that fails in between blocks its source, which reports
// the reason. The sources of a stopped domain report a failure that stopped it.
func blockedIn(ctx context.Context, c catalog, d listed) (found []blockedReport, err error) {
	kinds := []ident.Kind{ident.KindIngestor, ident.KindTable, ident.KindView, ident.KindEmitter}
	if d.Status == "STOPPED" {
		kinds = kinds[:len(kinds)-1]
	}
	for _, kind := range kinds {
		var operators []listed
		if err := askBriefly(ctx, c, d.Name, &ast.ListObjects{Kind: kind}, &operators); err != nil {
			return found, err
		}
		for _, op := range operators {
			if op.Owner != "" { // it is inspected as a table
				continue
			}
			var h operatorHealth
			describe := &ast.Describe{Kind: kind, Name: ast.Ident{Name: op.Name}, Format: ast.FormatJSON}
			if err := askBriefly(ctx, c, d.Name, describe, &h); err != nil {
				return found, err
			}
			if d.Status == "RUNNING" && h.Status == "stopped" && h.reason() == "" {
				const reason = "not running on its owner: " +
					"it is starting or moving, or there is no quorum (see SHOW CLUSTER STATUS)"
				return append(found, blockedReport{d.Name, "domain", d.Name, h.Owner, reason}), nil
			}
			if reason := h.reason(); reason != "" {
				found = append(found, blockedReport{d.Name, strings.ToLower(kind.String()), op.Name, h.Owner, reason})
			}
		}
	}
	return found, nil
}

func askBriefly(ctx context.Context, c catalog, domain ident.Domain, s ast.Statement, target any) error {
	ctx, cancel := osclock.WithTimeout(ctx, statusTimeout)
	defer cancel()
	_, err := c.ask(ctx, domain, s, target)
	if err != nil && ctx.Err() != nil {
		return errors.New("no response within " + statusTimeout.String() + "; a node or the quorum may be unavailable")
	}
	return err
}

func blockedTable(w io.Writer, r statusReport) {
	if r.BlockedError != "" {
		fmt.Fprintf(w, "\nnot all pipelines were checked: %s\n", plain.Line(r.BlockedError))
	}
	if len(r.Blocked) > 0 {
		fmt.Fprint(w, "\nDOMAIN\tOWNER\tOPERATOR\tSTATE\n")
	}
	for _, b := range r.Blocked {
		state := plain.Line(b.Reason)
		if !strings.HasPrefix(state, "failing: ") { // a sink that rejects every row blocks nothing
			state = "blocked: " + state
		}
		fmt.Fprintf(w, "%s\t%s\t%s %s\t%s\n", b.Domain, cmp.Or(b.Owner, "-"), b.Kind, b.Name, state)
	}
}
