// SPDX-License-Identifier: Apache-2.0

package main

import (
	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/monitor"
)

const domainClockHelp = `Print the clock events of --domain until Ctrl-C, until --for has passed, or until the domain is dropped.
If the connection is lost, the command reports an interruption, reconnects and prints the current state.

Each line of standard output is one of these; fields are separated by a comma and a space and keep their order:

  attached: CLOCK                    the first line
  state: CLOCK                       the clock changed, or the command reconnected
  tick: generation N, id N, boundary INSTANT, authority UTC INSTANT, node logical INSTANT
  interrupted: the session is lost
  refused: retry in DURATION, TEXT   the node rejected the attempt to reattach
  ended: domain removed              the last line
  CLOCK is:  generation N, stopped | uninstalled | unpaced, or
             generation N, paced, period DURATION, skew DURATION, logical origin INSTANT, UTC anchor INSTANT, time rate NUMBER

An INSTANT is RFC 3339 in UTC with 0, 3, 6 or 9 fractional digits. A DURATION is an integer in the largest
unit that fits. --format jsonl prints objects with integer nanoseconds instead.

Exit codes: 0 done; 1 rejected; 2 usage error; 4 cannot connect, or cannot reconnect within two minutes;
5 authentication failed.`

func domainClockCommand(t cli.Terminal, o *cli.Options) *cobra.Command {
	var own monitor.ClockOptions
	cmd := &cobra.Command{
		Use:     "domain-clock",
		Short:   "Follow the clock of a domain",
		Long:    domainClockHelp,
		Example: "  nervix --domain history domain-clock --for 10s --format jsonl",
		Args:    none("select the domain with --domain"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case o.Domain == "":
				return cli.Usage("domain-clock needs --domain")
			case cmd.Flags().Changed("for") && own.Duration <= 0:
				return cli.Usage("--for takes a duration above zero, such as 10s")
			}
			return monitor.FollowClock(cmd.Context(), t, *o, own)
		},
	}
	cmd.Flags().DurationVar(&own.Duration, "for", 0, "how long to follow, such as 10s (default: until Ctrl-C)")
	cmd.Flags().BoolVar(&own.Follow, "follow", true, "keep printing events; --follow=false prints only the current state")
	return cmd
}
