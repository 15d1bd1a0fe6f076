// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// prepare validates the slot and the tables over a replication connection, and sets the fields of a stream
// that depend on them. The caller closes the connection of in.snapshots after an error.
func (s *source) prepare(
	ctx context.Context, r sdk.SourceRequest, session *pgconn.PgConn, in *stream,
) (opened sdk.SourceOpened, err error) {
	// handleNotice needs warnings, whatever the role has set.
	streamSettings := readerSettings().with(settings{"wal_sender_timeout": senderTimeout, "client_min_messages": "warning"})
	if err = streamSettings.apply(ctx, session, false); err != nil {
		return opened, err
	}
	name, publication := r.Options[descriptor.SlotOption], r.Options["publication"]
	encoding := session.ParameterStatus("server_encoding")
	in.transcoder = newTranscoder(encoding)
	in.lookups = lookups{config: s.sideConfig(in.conn.RemoteAddr()), settings: readerSettings(), publication: publication}
	if in.transcoder != nil {
		in.lookups.config.RuntimeParams["client_encoding"] = encoding
		if in.lookups.publication, err = in.transcoder.adopt(ctx, session, publication); err != nil {
			return opened, err
		}
	}
	// The session reads the catalog in UTF-8, unless that too may hold any bytes.
	switches := in.transcoder != nil && encoding != "SQL_ASCII"
	if switches {
		if err = setEncoding(ctx, session, "UTF8"); err != nil {
			return opened, err
		}
	}
	if in.snapshots, err = newSnapshots(r, in); err != nil {
		return opened, err
	}

	s.slot, err = inspectSlot(ctx, session, name, publication)
	invalidated := s.slot.invalidated
	if (s.slot.missing || s.slot.creating || invalidated) && in.snapshots.takesSnapshot(r) {
		err = s.awaitNewSlot(ctx, r, session, in)
	}
	if err != nil {
		return opened, s.slot.withLoss(err, r.Position)
	}
	divergedHistory, _ := s.diverged.Load(r.ID)
	s.slot.diverged = divergedHistory == s.slot.history
	s.unchanged, s.paths = map[string]bool{}, r.Paths
	in.openedAt, in.paths = s.slot.end, r.Paths
	if in.snapshots == nil {
		in.last, opened, s.Gap = s.slot.resume(r)
		in.history.last = lastCommit(r, opened, in.last)
	} else {
		in.decoder.TuplesOnly = in.snapshots.keyed
		in.last, opened, err = s.resumePartitions(ctx, r, in.snapshots)
	}
	if invalidated && s.Gap != "" {
		s.Gap += ", because the server had invalidated the slot (see max_slot_wal_keep_size)"
	}
	if err == nil && !in.decoder.TuplesOnly {
		s.Omitted, err = omittedColumns(ctx, session, publication, s.paths)
	}
	if err == nil && switches {
		_, err = in.transcoder.adopt(ctx, session, publication)
	}
	return opened, err
}
