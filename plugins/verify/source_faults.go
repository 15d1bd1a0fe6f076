// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/operator/connector"
)

// faultRecords is the number of records that a check feeds on each side of a fault.
const faultRecords = 10

// reports is what a source has said about its input.
type reports struct {
	// gap is the reason of the latest gap.
	gap string
	// loss is set by a gap, and by the means that a connector without gaps has: unread or incomplete
	// input, and a restart from the beginning with a reason.
	loss bool
}

func (r *reports) notice(n connector.Notice) {
	for _, gap := range n.Gaps {
		r.gap, r.loss = gap.Reason, true
	}
	for _, reason := range n.Unread {
		r.loss = r.loss || reason != ""
	}
	r.loss = r.loss || n.Incomplete
}

// faultChecks returns the checks for which the configuration describes a fault. They start with a closed
// source whose records are all acknowledged.
func (s *source) faultChecks() (checks []check) {
	if len(s.Expire) > 0 {
		checks = append(checks, check{"source.intact", "no gap is reported while no record is lost", "", s.checkIntact})
	}
	if len(s.Corrupt) > 0 {
		checks = append(checks, check{"source.isolate", "the records after a bad one arrive", "", s.checkIsolate})
	}
	if len(s.Expire) > 0 {
		checks = append(checks, check{"source.gap", "the loss of unread records is reported", "", s.checkGap})
	}
	return checks
}

// checkIntact looks back on the restarts of the earlier checks, after which every record has arrived.
func (s *source) checkIntact(context.Context) error {
	if s.reports.gap != "" {
		return fmt.Errorf("every record arrived, but the source reported: %s", s.reports.gap)
	}
	return nil
}

func (s *source) checkIsolate(ctx context.Context) error {
	if _, err := s.Corrupt.run(ctx, ""); err != nil {
		return fmt.Errorf("corrupt: %w", err)
	}
	if err := s.feed(ctx, faultRecords); err != nil {
		return err
	}
	if err := s.reopen(ctx, wideWindow); err != nil {
		return err
	}
	if err := s.receiveRest(ctx, true); err != nil {
		return err
	}
	return s.close(ctx)
}

// checkGap has records removed while the source is closed. The source may report that or fail.
// It is the last check, since it need not leave a source that works.
func (s *source) checkGap(ctx context.Context) error {
	if s.descriptor.Source.Polled {
		return notApplicable("a polled source has no position")
	}
	if err := s.feed(ctx, faultRecords); err != nil {
		return err
	}
	if _, err := s.Expire.run(ctx, ""); err != nil {
		return fmt.Errorf("expire: %w", err)
	}
	if err := s.feed(ctx, faultRecords); err != nil {
		return err
	}

	s.reports = reports{}
	if err := s.reopen(ctx, wideWindow); err != nil {
		return ctx.Err() // nil for a refusal
	}
	for !s.reports.loss {
		err := s.receive(ctx)
		arrived := s.arrived()
		switch {
		case len(arrived) == s.fed:
			return notApplicable("expire has removed no unread record")
		case err == nil:
		case ctx.Err() == nil && !errors.Is(err, errFinished), s.trouble != "" && !arrived[s.fed-1]:
			return nil // the source has failed, or keeps retrying
		default:
			return fmt.Errorf("%d records did not arrive, and the source reported no gap", s.fed-len(arrived))
		}
	}
	return nil
}

// feed adds records to the system.
func (s *source) feed(ctx context.Context, records int) error {
	var lines strings.Builder
	for range records {
		lines.WriteString(s.record(s.fed, "gr\u00fc\u00df dich") + "\n")
		s.fed++
	}
	if _, err := s.Feed.run(ctx, lines.String()); err != nil {
		return fmt.Errorf("feed: %w", err)
	}
	return nil
}
