// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// position is where reading resumes: with the transactions that commit at lsn or later, after the first
// `change` changes of the one that commits exactly there. Everything that committed earlier has been
// read, so lsn can be confirmed to the server. Positions ascend.
type position = capture.Position

func formatLSN(lsn uint64) string { return fmt.Sprintf("%X/%X", lsn>>32, uint32(lsn)) }

func parseLSN(text []byte) uint64 {
	first, second, _ := strings.Cut(string(text), "/")
	high, _ := strconv.ParseUint(first, 16, 32)
	low, _ := strconv.ParseUint(second, 16, 32)
	return high<<32 | low
}

// literal quotes a string for SQL, whatever standard_conforming_strings is.
func literal(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(text) + "'"
}

// slot is the state of a replication slot before it is read.
type slot struct {
	name, publication string
	// history names the sequence of changes. A promoted standby or a recovered backup has a new timeline,
	// in which the same LSN means other changes.
	history string
	// confirmed is the earliest LSN that the server can send from, and end is the end of its log.
	confirmed, end uint64
	// ancestors maps the history of each earlier timeline to the LSN at which the server left it.
	ancestors map[string]uint64
	// invalidated means that the server has removed log that the slot needed, and missing that there is no slot.
	invalidated, missing bool
	// creating means that the server has not finished creating the slot.
	creating bool
	// active means that another session had the slot, and could still advance confirmed.
	active bool
	// diverged means that the previous session has found other changes before the stored position.
	diverged bool
}

// inspectSlot validates a slot and a publication over a replication connection.
func inspectSlot(ctx context.Context, conn *pgconn.PgConn, name, publication string) (s slot, err error) {
	s = slot{name: name, publication: publication}
	system, err := conn.Exec(ctx, "IDENTIFY_SYSTEM").ReadAll()
	if err != nil {
		return s, err
	}
	// Such a connection takes no parameters. wal_status is read through JSON because version 12 lacks it.
	results, err := conn.Exec(ctx, fmt.Sprintf(`SELECT plugin, database, confirmed_flush_lsn, to_json(s)->>'wal_status',
  to_json(s)->>'two_phase' = 'true' AND current_setting('max_prepared_transactions') <> '0', active
FROM pg_catalog.pg_replication_slots s WHERE slot_name = %s;
SELECT FROM pg_catalog.pg_publication WHERE pubname = %s`, literal(name), literal(publication))).ReadAll()
	if err != nil {
		return s, err
	}
	if len(system) != 1 || len(system[0].Rows) != 1 || len(system[0].Rows[0]) < 4 || len(results) != 2 {
		return s, errors.New("the server does not respond like a PostgreSQL server with logical replication")
	}
	refuse := func(format string, a ...any) (slot, error) { return s, sdk.Definitive(fmt.Errorf(format, a...)) }
	server, database := system[0].Rows[0], system[0].Rows[0][3]
	if len(results[1].Rows) == 0 {
		return refuse("database %q has no publication %q; create it before the slot: CREATE PUBLICATION %s FOR TABLE ...",
			database, publication, quote(publication))
	}
	if len(results[0].Rows) == 0 {
		s.missing = true
		return refuse("there is no replication slot %q; create it: SELECT pg_create_logical_replication_slot('%s', 'pgoutput')",
			name, name)
	}
	switch row := results[0].Rows[0]; {
	case string(row[0]) != "pgoutput":
		return refuse("slot %q is not a logical slot with the plugin pgoutput", name)
	case !bytes.Equal(row[1], database):
		return refuse("slot %q belongs to database %q, and addr names %q", name, row[1], database)
	case string(row[3]) == "lost":
		s.invalidated, s.confirmed = true, parseLSN(row[2])
		return refuse("the server has removed changes that slot %q still needed (see max_slot_wal_keep_size); "+
			"drop the slot and create it again", name)
	case string(row[4]) == "t":
		return refuse("slot %q uses two-phase decoding, which is not supported; create a slot without it", name)
	case row[2] == nil:
		s.creating = true
		return s, fmt.Errorf("slot %q is still being created", name)
	default:
		s.history = s.historyOf(string(server[0]), string(server[1]))
		s.confirmed, s.end = parseLSN(row[2]), parseLSN(server[2])
		s.active = string(row[5]) == "t"
		return s, s.readAncestors(ctx, conn, string(server[0]), string(server[1]))
	}
}

func (s *slot) historyOf(system, timeline string) string {
	return fmt.Sprintf("%s %s %q %q from ", system, timeline, s.name, s.publication)
}

// readAncestors reads the history file of the server's timeline. Each of its lines has an earlier
// timeline and the LSN at which that ended.
func (s *slot) readAncestors(ctx context.Context, conn *pgconn.PgConn, system, timeline string) error {
	if timeline == "1" {
		return nil
	}
	results, err := conn.Exec(ctx, "TIMELINE_HISTORY "+timeline).ReadAll()
	if sqlState(err) != "" {
		return nil // the file is gone, so positions on other timelines cannot be trusted
	}
	if err != nil || len(results) != 1 || len(results[0].Rows) != 1 || len(results[0].Rows[0]) < 2 {
		return err
	}
	s.ancestors = map[string]uint64{}
	for line := range bytes.Lines(results[0].Rows[0][1]) {
		if fields := bytes.Fields(line); len(fields) >= 2 {
			s.ancestors[s.historyOf(system, string(fields[0]))] = parseLSN(fields[1])
		}
	}
	return nil
}

// inherit translates an identity from an earlier timeline to the server's, if both have the same log
// up to at. Otherwise it returns identity. fork is where that timeline ended, or 0 if it is no ancestor.
func (s slot) inherit(identity []byte, at position) (_ []byte, fork uint64) {
	for history, fork := range s.ancestors {
		start, ok := bytes.CutPrefix(identity, []byte(history))
		switch {
		case !ok:
		case at.Compare(position{LSN: fork}) > 0:
			return identity, fork
		default:
			return append([]byte(s.history), start...), fork
		}
	}
	return identity, 0
}

// resume decides where to read. The stored position is preferred to the slot's, which has only whole
// transactions and goes back when the server crashes. gap describes changes that can no longer be read.
func (s slot) resume(r sdk.SourceRequest) (at position, opened sdk.SourceOpened, gap string) {
	at, stored := capture.ParsePosition(r.Position)
	identity, fork := s.inherit(r.Identity, at)
	current, restart := bytes.HasPrefix(identity, []byte(s.history)), s.confirmed
	restored := ""
	switch {
	case s.diverged, stored && current && at.LSN > s.end:
		gap = errDiverged.Error()
		opened.Detail = gap
		restored = " restored before " + formatLSN(s.end) // the slot may be where the old sequence started
	case !stored:
	case !current && fork > 0:
		// Everything before the fork has been read.
		opened.Detail = "the promoted server lacks the changes that were read after " + formatLSN(fork)
		restart = max(fork, s.confirmed)
		if fork < s.confirmed {
			gap = s.gapFrom(fork)
		}
	case !current:
		opened.Detail = "the server, its timeline, the slot or the publication has changed"
	case at.LSN < s.confirmed:
		gap = s.gapFrom(at.LSN)
		opened.Detail = gap
	default:
		opened.Identity = identity
	}
	if opened.Identity == nil {
		// The identity includes where the sequence starts, so that its numbers always name the same changes.
		at = position{LSN: restart}
		opened.Identity = []byte(s.history + formatLSN(restart) + restored)
		opened.Restarted = stored
	}
	for _, p := range r.Verify {
		furthest, ok := capture.ParsePosition(p.Position)
		verified, _ := s.inherit(p.Identity, furthest)
		if !ok || furthest.LSN > s.end || !bytes.Equal(verified, opened.Identity) {
			opened.Changed = append(opened.Changed, p.Number)
		}
	}
	return at, opened, gap
}

// lostChanges is an error after which changes can no longer be read.
type lostChanges struct {
	error
	gap string
}

func (e lostChanges) Unwrap() error { return e.error }

// withLoss adds the gap of an invalidated slot to an error of inspectSlot.
func (s slot) withLoss(err error, stored []byte) error {
	if !s.invalidated {
		return err
	}
	at, _ := capture.ParsePosition(stored)
	return lostChanges{err, fmt.Sprintf("the server has invalidated slot %q; changes after %s cannot be read",
		s.name, formatLSN(max(at.LSN, s.confirmed)))}
}

func (s slot) gapFrom(lsn uint64) string {
	return fmt.Sprintf("slot %q was advanced or created again; any changes from %s to %s were not read",
		s.name, formatLSN(lsn), formatLSN(s.confirmed))
}

// startCommand returns the command that streams the slot from an LSN. publication is in the
// session's encoding. The command's strings have no backslash escapes.
func (s slot) startCommand(lsn uint64, publication string) string {
	return fmt.Sprintf("START_REPLICATION SLOT %s LOGICAL %s (proto_version '1', publication_names '%s')",
		quote(s.name), formatLSN(lsn), strings.ReplaceAll(quote(publication), "'", "''"))
}
