// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"unicode/utf8"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/google/uuid"
	"github.com/klauspost/compress/zstd"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/connectors/mysql/binlog"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// maxPreparedBytes bounds the rows of all XA transactions that await their outcome. It is also how far
// XA COMMIT advances the sequence, so changing it would repeat snapshots after an upgrade.
const maxPreparedBytes = 64 << 20

// transaction is the state of the group of events that a GTID starts.
type transaction struct {
	open bool
	// explicit means that a commit ends the group. Otherwise its only statement does.
	explicit bool
	// logsCascades means that the group has the rows that foreign keys have changed.
	logsCascades bool
	// time is in Unix nanoseconds.
	time int64
	// written has the tables with rows, and misses what the rows do not show.
	written []*table
	misses  []miss
	// xa is nil unless the group prepares an XA transaction.
	xa *preparedTransaction
}

// preparedTransaction is an XA transaction. Its rows are logged before its outcome is known.
type preparedTransaction struct {
	id string
	// number is the LSN of its position.
	number uint64
	events []binlog.Event
	bytes  int
	misses []miss
	// overflowed means that events lacks the later ones.
	overflowed bool
}

// handle processes an event.
func (s *stream) handle(e binlog.Event) (err error) {
	switch e.Type {
	case binlog.RotateEvent:
		file, offset, err := e.Rotation()
		s.place = placeIn(file, offset)
		return err
	case binlog.FormatDescriptionEvent:
		s.fileCreated = e.Time
	case binlog.GTIDEvent, binlog.TaggedGTIDEvent, binlog.MariaDBGTIDEvent:
		return s.begin(e)
	case binlog.AnonymousGTIDEvent:
		return errors.New("a transaction has no GTID; configure the server with gtid_mode = 'ON'")
	case binlog.QueryEvent, binlog.CompressedQueryEvent, binlog.LoadQueryEvent:
		return s.handleStatement(e)
	case binlog.TableMapEvent:
		return s.mapTable(e)
	case binlog.CommitEvent:
		s.commit()
	case binlog.XAPrepareEvent:
		return s.prepare(bytes.HasPrefix(e.Body, []byte{1}))
	case binlog.IncidentEvent:
		s.missAll(s.tables, "the server has failed to log some changes")
		if !s.transaction.explicit {
			s.commit()
		}
	case binlog.PayloadEvent:
		if s.decompressor == nil {
			s.decompressor, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)) // the option is valid
		}
		return e.Unpack(s.decompressor, s.handle)
	default:
		if e.HasRows() {
			return s.handleRows(e)
		}
		if s.transaction.open && !e.Ignorable() {
			s.handleUnreadable(e)
		}
	}
	return nil
}

// gtid is the content of a GTID event of either product.
type gtid struct {
	// origin is a UUID, or MariaDB's domain and server id.
	origin uuid.UUID
	tag    protocol.Tag
	number uint64
	// micros is the Unix time of the commit on the server that first logged it.
	micros             uint64
	explicit, prepares bool
	// serverVersion is the older one of the MySQL servers that first and last logged the transaction,
	// such as 80400. It is 0 if it is unknown.
	serverVersion uint32
}

// firstVersionLoggingCascades is the first gtid.serverVersion that can log what a foreign key changes.
const firstVersionLoggingCascades = 90600

func parseGTID(e binlog.Event) (g gtid, err error) {
	g.micros = uint64(e.Time) * 1e6
	var decoded replication.GtidTaggedLogEvent
	switch {
	case e.Type == binlog.MariaDBGTIDEvent && len(e.Body) >= 13:
		const standalone, preparedXA = 1, 64
		g.number = binary.LittleEndian.Uint64(e.Body)
		copy(g.origin[:], e.Body[8:12])
		binary.LittleEndian.PutUint32(g.origin[4:], e.ServerID)
		g.explicit, g.prepares = e.Body[12]&standalone == 0, e.Body[12]&preparedXA != 0
		return g, nil
	case len(e.Body) < 25:
		return g, binlog.ErrMalformed
	case e.Type == binlog.TaggedGTIDEvent:
		err = decoded.Decode(e.Body)
	default:
		err = decoded.GTIDEvent.Decode(e.Body)
	}
	copy(g.origin[:], decoded.SID)
	g.tag, g.number, g.micros = decoded.Tag, uint64(decoded.GNO), cmp.Or(decoded.OriginalCommitTimestamp, g.micros)
	if max(decoded.OriginalServerVersion, decoded.ImmediateServerVersion) != replication.UndefinedServerVer {
		g.serverVersion = min(decoded.OriginalServerVersion, decoded.ImmediateServerVersion)
	}
	return g, err
}

// follow returns the position at which the transaction begins, given the one before it.
func (g gtid) follow(at capture.Position) capture.Position {
	text := append(make([]byte, 0, 64), g.origin[:]...)
	text = binary.LittleEndian.AppendUint64(text, g.number)
	text = binary.LittleEndian.AppendUint64(text, g.micros)
	return capture.Position{LSN: at.LSN + 1, Change: xxh3.Hash(at.Append(text)), Sequence: at.Sequence}
}

func (s *stream) begin(e binlog.Event) error {
	g, err := parseGTID(e)
	if err != nil {
		return err
	}
	if s.transaction.open {
		s.missAll(s.transaction.written, "the log lacks the end of a transaction")
		s.commit()
	}
	if s.replaying && s.at.LSN+1 == s.furthest.LSN && g.follow(s.at).Change != s.furthest.Change {
		s.restart(differentHistory)
	}
	s.at = g.follow(s.at)
	s.transaction = transaction{open: true, explicit: g.explicit, time: int64(g.micros) * 1000, written: s.transaction.written}
	// The log may date from before an upgrade, or come from an older primary.
	s.transaction.logsCascades = s.settings.logsCascades() && g.serverVersion >= firstVersionLoggingCascades
	if g.prepares {
		s.transaction.xa = new(preparedTransaction)
	}
	switch set := s.gtids.(type) {
	case *protocol.MysqlGTIDSet:
		set.AddGTIDWithTag(g.origin, g.tag, int64(g.number))
	case *protocol.MariadbGTIDSet:
		domain := binary.LittleEndian.Uint32(g.origin[:])
		return set.AddSet(&protocol.MariadbGTID{DomainID: domain, ServerID: e.ServerID, SequenceNumber: g.number})
	}
	return nil
}

// advance passes n numbers of the sequence. It reports false if an earlier session has delivered their
// change. Otherwise its entries get the position before it, because there may be several.
func (s *stream) advance(n int) (isNew bool) {
	isNew = s.at.Sequence >= s.delivered.Sequence
	if isNew {
		s.delivered = s.at
	}
	s.at.Sequence += uint64(n)
	return isNew
}

// commit ends the transaction. Its gaps precede its end, so a session that resumes inside it finds them again.
func (s *stream) commit() {
	if s.advance(1) {
		for _, m := range s.transaction.misses {
			s.repair(m)
		}
		s.delivered = s.at
	}
	if s.transaction.open {
		s.committed = s.place
	}
	s.transaction = transaction{written: s.transaction.written[:0]}
	clear(s.mapped)
	s.replaying = s.replaying && s.at.LSN < s.furthest.LSN
	if s.held {
		last := s.chunk.Last()
		last.Position, last.Continued = s.delivered, s.replaying
		s.held, s.continued = false, s.replaying
	}
}

// handleStatement processes SQL text. The server itself spells the statements that control transactions.
func (s *stream) handleStatement(e binlog.Event) error {
	schema, text, err := e.Query()
	t := &s.transaction
	startsWith := func(prefix string) bool { return bytes.HasPrefix(text, []byte(prefix)) }
	xid := func() string { return string(text[bytes.LastIndexByte(text, ' ')+1:]) }
	switch {
	case err != nil, startsWith("SAVEPOINT"):
	case string(text) == "BEGIN":
		t.explicit = true
	case string(text) == "COMMIT":
		t.explicit = false
	case startsWith("ROLLBACK"):
		s.missAll(t.written, "the log has rows that a ROLLBACK has undone")
		t.explicit = startsWith("ROLLBACK TO")
	case startsWith("XA START"):
		t.explicit, t.xa = true, new(preparedTransaction)
	case startsWith("XA END"):
		if t.xa != nil {
			t.xa.id = xid()
		}
	case startsWith("XA COMMIT"), startsWith("XA ROLLBACK"):
		t.explicit = false
		err = s.finishPrepared(xid(), startsWith("XA COMMIT"))
	default:
		s.expectCreations(string(text), string(schema), e.QueryEnd())
		s.applyEffect(effectOf(string(text), string(schema)), e.UsesTemporaryTable, !utf8.Valid(text))
		t.explicit = t.explicit || startsWith("CREATE") && bytes.HasSuffix(text, []byte(" START TRANSACTION"))
	}
	if err == nil && !t.explicit {
		s.commit()
	}
	return err
}

// applyEffect applies a TRUNCATE, and records any other change as missed. With otherCharset, the statement
// is not in UTF-8, so it may name any table whose name is not ASCII.
func (s *stream) applyEffect(e effect, temporary, otherCharset bool) {
	if !s.advance(1) && e.truncates && !temporary && !otherCharset {
		return
	}
	s.checkDue = s.checkDue || !e.writes
	for _, t := range s.tables {
		named := slices.ContainsFunc(e.changed, func(n tableName) bool {
			n = s.log.fold(n)
			return n == t.name || n == tableName{schema: t.name.schema}
		})
		losesKey := t.plan != nil && s.log.fold(e.indexed) == t.name && containsAll(e.droppedIndexes, []string{t.plan.key.name})
		name := t.name.schema + t.name.name
		switch {
		case named && e.truncates && !temporary:
			s.discardPage(t)
			if t.takesChanges() {
				s.addControl(t, descriptor.OpTruncate, 2*s.at.Sequence+1)
			}
		case named && e.writes:
			s.miss(miss{table: t, reason: "a session has logged a statement instead of its rows (binlog_format)"})
		case named, losesKey, otherCharset && utf8.RuneCountInString(name) < len(name):
			s.miss(miss{table: t, reason: "it was altered, renamed or replaced", redefined: true})
		}
	}
}

// retain keeps an event until its XA transaction is committed. size is its length without compression.
func (s *stream) retain(e binlog.Event, size int) {
	xa := s.transaction.xa
	xa.overflowed = xa.overflowed || s.preparedBytes+size > maxPreparedBytes
	if xa.overflowed {
		s.missAll(s.tables, "prepared XA transactions had more than 64 MiB of rows")
		return
	}
	e.Body = bytes.Clone(e.Body)
	xa.events = append(xa.events, e)
	xa.bytes += size
	s.preparedBytes += size
}

// prepare ends the first phase of an XA transaction, or its only one.
func (s *stream) prepare(onePhase bool) error {
	xa := s.transaction.xa
	if xa == nil {
		return binlog.ErrMalformed
	}
	xa.number, xa.misses = s.at.LSN, s.transaction.misses
	s.transaction.xa, s.transaction.misses = nil, nil
	s.prepared[xa.id] = xa
	if onePhase {
		if err := s.finishPrepared(xa.id, true); err != nil {
			return err
		}
	}
	s.commit()
	return nil
}

// finishPrepared applies or discards the rows of an XA transaction. The sequence advances equally whether
// or not this session has read them.
func (s *stream) finishPrepared(id string, commits bool) error {
	xa := s.prepared[id]
	if xa != nil {
		delete(s.prepared, id)
		s.preparedBytes -= xa.bytes
	}
	if !commits {
		return nil
	}
	end := s.at.Sequence + maxPreparedBytes
	if xa == nil {
		s.missAll(s.tables, "an XA transaction was prepared before the log that was read")
		xa = new(preparedTransaction)
	}
	s.transaction.misses = append(s.transaction.misses, xa.misses...)
	for _, e := range xa.events {
		if err := s.handle(e); err != nil {
			return err
		}
	}
	s.at.Sequence = end
	return nil
}
