// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
)

// A failed installation is tried again after a pause that grows to its maximum (G-011).
const (
	installPause    = 50 * time.Millisecond
	installPauseMax = 5 * time.Second
)

// install is the goroutine that owns the Installer: it takes committed revisions in order, each once, and publishes what is handed over.
func (c *Control) install() {
	var prev *registry.State
	pause := installPause
	for {
		next, changed := c.states.next()
		if prev != nil && next.Revision <= prev.Revision || next.Revision == 0 {
			select {
			case <-c.ctx.Done():
				return
			case <-changed:
			}
			continue
		}
		if err := c.cfg.Installer.Install(c.ctx, prev, next); err != nil {
			if c.ctx.Err() != nil {
				return
			}
			c.cfg.Logger.Error("a committed revision could not be installed; it is tried again", "revision", uint64(next.Revision), "error", err)
			if osclock.Wait(c.ctx, pause) != nil {
				return
			}
			pause = min(2*pause, installPauseMax)
			continue
		}
		prev, pause = next, installPause
		c.done.set(next)
	}
}

// installed waits until a revision is usable in one domain; with an empty name, outside of all domains.
func (c *Control) installed(ctx context.Context, domain ident.Domain, revision ident.Revision) error {
	if c.term != nil {
		return c.term.Installed(ctx, domain, revision)
	}
	if err := c.done.wait(ctx, reached(revision)); err != nil || domain == "" {
		return err
	}
	return c.cfg.Installer.Installed(ctx, domain, revision)
}

// installedHere waits until a state is usable in every domain that lives on this node.
func (c *Control) installedHere(ctx context.Context, s *registry.State) error {
	err := c.installed(ctx, "", s.Revision)
	for name, d := range s.Domains {
		if err == nil && d.Owner() == c.cfg.Node.ID {
			err = c.installed(ctx, name, s.Revision)
		}
	}
	return err
}

// drafts says that the statement changes only an open transaction, of which nothing is installed.
func (h head) drafts() bool {
	_, commits := h.stmt.(*ast.Commit)
	return ast.TraitsOf(h.stmt).Class == ast.ClassBegin || !h.transaction.IsZero() && !commits
}
