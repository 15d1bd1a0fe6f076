// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/klauspost/compress/zstd"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/connectors/mysql/binlog"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// After a short read, the next waits for readDelay, so that a busy stream takes one system call for
	// many transactions.
	readDelay = 2 * time.Millisecond
	// silenceLimit is how long the server may send neither events nor heartbeats.
	silenceLimit = time.Minute
)

// stream reads the log and the snapshots, and sends table changes to a queue. Only one goroutine uses it.
type stream struct {
	ctx        context.Context
	config     config
	queue      *capture.Queue
	maxPayload int
	seek       uint64 // sdk.Start.Seek

	// log receives the events, and side runs queries. Both lead to server.
	log, side    *session
	server       string
	parser       binlog.Parser
	decompressor *zstd.Decoder
	packet       bytes.Buffer
	// shortRead means that the last read emptied the socket. failing and timeout run during a read.
	shortRead        bool
	failing, timeout osclock.Timer

	// place follows the last event, and committed the last transaction. openedAt is where the log ended
	// when the session began.
	place, committed, openedAt logPlace
	// fileCreated is when the server began the current file of its log, in Unix seconds.
	fileCreated uint32
	// gtids has the transactions that have begun, and at is the position after the last event.
	gtids protocol.GTIDSet
	at    capture.Position
	// delivered is the position for the next entry. It is ahead of at during part of a replay.
	delivered capture.Position
	// replaying is set until the transaction of furthest has ended. Tables may have later changes meanwhile.
	furthest  capture.Position
	replaying bool
	// lostLog is the reason why the session could not resume, or is empty.
	lostLog       string
	bookmarks     []bookmark
	nextBookmark  osclock.Deadline
	lastPartition uint32

	transaction transaction
	// prepared has the XA transactions that await their outcome, by their id.
	prepared      map[string]*preparedTransaction
	preparedBytes int
	// relations caches the definitions of the log, and mapped has those of the transaction by their id.
	relations map[string]*relation
	mapped    map[uint64]*relation
	charsets  charsets

	// settings were read when the session began, and replication at the last check of the catalog.
	settings    serverSettings
	replication unloggedReplication
	// warnings has the arguments of sdk.Batch.UnreadHarmless from the last check of the catalog.
	// reportedWarnings is the copy that was sent last, and is never modified.
	warnings, reportedWarnings map[string]string

	tables  []*table
	schemas []string
	// firstPlans has a plan for each table until the stream runs.
	firstPlans []*tablePlan
	// checkDue means that the catalog may have changed. It is read then, but not before earliestCheck,
	// and otherwise at nextCheck.
	checkDue                 bool
	earliestCheck, nextCheck osclock.Deadline
	// waiting is the page that waits for its horizon, or nil. No query is due before nextStep.
	waiting  *page
	nextStep osclock.Deadline
	// evidence is nil unless it waits for its horizon.
	evidence *evidence
	// keyless is the running scan of a table without a key, or nil.
	keyless *keylessScan
	// obstacle is the reason why no page can be read, or is nil. Other goroutines may load it.
	obstacle atomic.Pointer[string]

	chunk capture.Chunk
	// held means that the last entry belongs to the open transaction, and is not sent before its successor.
	// continued means that it ends no transaction.
	held, continued bool

	// These are scratch space.
	change        binlog.Change
	before, after []capture.Field
	event         []byte
}

// run reads until a connection fails. serial is that of the stored position.
func (s *stream) run(serial uint64) (err error) {
	s.failing = osclock.AfterFunc(capture.FailingAfter, func() { s.queue.SetSilent(true) })
	s.timeout = osclock.AfterFunc(silenceLimit, s.log.close)
	s.failing.Stop()
	s.timeout.Stop()
	s.log.socket.read = s.readSocket

	event, n := capture.Control(0, descriptor.OpResume, serial)
	for _, t := range s.tables {
		n.Loading[t.index+1] = t.loading() || t.Snapshot && s.lostLog != ""
	}
	s.add(capture.Entry{Notice: n}, event, nil)
	if s.lostLog != "" {
		s.restart(s.lostLog)
	}
	s.repeatUnprovenSnapshots()
	s.adoptAll(s.firstPlans)
	for err == nil {
		err = s.receive()
		if err == nil && !s.transaction.open {
			err = s.step()
		}
	}
	if errorCode(err) == codeLogUnreadable {
		return fmt.Errorf("%s; if this persists, RESET INGESTOR reads the tables again", err.Error())
	}
	return err
}

// readSocket sends what has been decoded before it waits for more.
func (s *stream) readSocket(p []byte) (int, error) {
	s.chunk.CaughtUp = s.shortRead && !s.transaction.open && !s.replaying && !s.place.before(s.openedAt) &&
		!slices.ContainsFunc(s.tables, (*table).loading)
	if err := s.flush(); err != nil {
		return 0, err
	}
	if s.shortRead && s.waiting == nil && s.keyless == nil {
		_ = osclock.Wait(s.ctx, readDelay)
	}
	s.failing.Reset(capture.FailingAfter)
	s.timeout.Reset(silenceLimit)
	n, err := s.log.socket.Conn.Read(p)
	s.failing.Stop()
	if !s.timeout.Stop() {
		err = fmt.Errorf("the server has not responded for %v", silenceLimit)
	}
	s.queue.SetSilent(false)
	s.shortRead = n < min(len(p), capture.ChunkBytes/4)
	return n, err
}

// receive handles one event.
func (s *stream) receive() error {
	if s.packet.Cap() > capture.MaxPageBytes { // a huge row must not pin its memory
		s.packet, s.change, s.event = bytes.Buffer{}, binlog.Change{}, nil
	}
	s.packet.Reset()
	if err := s.log.ReadPacketTo(&s.packet); err != nil {
		return err
	}
	packet := s.packet.Bytes()
	switch {
	case len(packet) > 9 && packet[0] == protocol.ERR_HEADER:
		return s.log.HandleErrorPacket(bytes.Clone(packet))
	case len(packet) == 0 || packet[0] != protocol.OK_HEADER:
		return errors.New("the server has ended the binary log")
	}
	e, err := s.parser.Parse(packet[1:])
	if err != nil {
		return err
	}
	s.place.advance(e.End)
	return s.handle(e)
}

// step does what is due between two transactions.
func (s *stream) step() error {
	if s.replaying {
		if s.place.before(s.openedAt) {
			return nil
		}
		s.restart(differentHistory)
	}
	if err := s.examineEvidence(); err != nil {
		return err
	}
	if s.continued {
		s.addNotice(nil)
	}
	if s.nextBookmark.Left() <= 0 && (len(s.bookmarks) == 0 || s.bookmarks[len(s.bookmarks)-1].at != s.at) {
		s.addBookmark(true)
	}
	if !s.checkDue { // otherwise a snapshot may have to begin first
		s.chunk.LogPosition = s.place.position()
	}
	return s.advanceSnapshots()
}

// add appends an entry at the current position.
func (s *stream) add(e capture.Entry, event, note []byte) {
	s.held = s.transaction.open
	s.continued = s.transaction.open || s.replaying
	e.Position, e.Continued = s.delivered, s.continued
	s.chunk.Add(e, event, note)
}

func (s *stream) addNotice(n *capture.Notice) { s.add(capture.Entry{Notice: n}, nil, nil) }

// addControl adds a table change without a row.
func (s *stream) addControl(t *table, op int, number uint64) {
	event, n := capture.Control(t.index+1, op, number)
	s.add(capture.Entry{Notice: n}, event, nil)
}

func (s *stream) flushIfFull() error {
	if len(s.chunk.Text) < capture.ChunkBytes {
		return nil
	}
	return s.flush()
}

// flush sends the entries so far, except a held one. It blocks under backpressure.
func (s *stream) flush() error {
	c := s.chunk.Cut(s.held)
	if c == nil {
		return nil
	}
	select {
	case s.queue.Chunks <- c:
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}
