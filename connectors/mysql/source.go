// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// The metadata columns, in the order of the descriptor.
const (
	columnCommitTime = iota
	columnSequence
)

// source follows the tables of descriptor.TablesOption. One goroutine runs its stream.
type source struct {
	capture.Queue
	stop   context.CancelFunc
	worker sync.WaitGroup
}

var _ sdk.Acknowledger = (*source)(nil)

// Open implements sdk.Source.
func (s *source) Open(ctx context.Context, r sdk.SourceRequest) (opened sdk.SourceOpened, err error) {
	c, err := configure(r.Client)
	if err != nil {
		return opened, sdk.Definitive(err)
	}
	var declared []descriptor.CapturedTable
	if json.Unmarshal([]byte(r.Options[descriptor.TablesOption]), &declared) != nil {
		return opened, sdk.Definitive(errors.New("only a mirror or a SQL table with a PRIMARY KEY can read MySQL"))
	}
	ctx, cancel := osclock.WithTimeout(ctx, openTimeout)
	defer cancel()
	in := &stream{
		ctx: ctx, config: c, queue: &s.Queue, seek: r.Start.Seek,
		maxPayload: cmp.Or(r.Environment.MaxPayload, capture.MaxRetained),
		relations:  map[string]*relation{}, mapped: map[uint64]*relation{}, prepared: map[string]*preparedTransaction{},
		warnings: map[string]string{},
	}
	resumed, furthest := capture.StreamPositions(r)
	s.Ledger = capture.NewLedger(true, furthest.Serial, &in.obstacle)
	s.SetMetadata = setMetadata
	s.Start()
	opened, err = in.open(r, declared)
	if err != nil {
		in.close()
		return opened, c.explain(err)
	}
	s.Warnings = maps.Clone(in.warnings)
	for _, t := range in.tables {
		s.Ledger.Progress = append(s.Ledger.Progress, t.progress())
	}
	in.ctx, s.stop = context.WithCancel(context.Background())
	s.worker.Go(func() {
		defer in.close()
		s.Fail(c.explain(in.log.within(in.ctx, func() error { return in.run(resumed.Serial) })))
	})
	return opened, nil
}

func setMetadata(b *sdk.Batch, e *capture.Entry, _ []byte, sequence uint64) {
	b.SetInt64(columnCommitTime, e.Transaction.Time)
	b.SetInt64(columnSequence, int64(sequence))
}

// Acknowledge implements sdk.Acknowledger. The server does not learn of it.
func (s *source) Acknowledge(_ context.Context, position []byte) error {
	s.Release(position)
	return nil
}

// Close implements sdk.Source.
func (s *source) Close() error {
	if s.stop != nil {
		s.stop()
		s.worker.Wait()
	}
	return nil
}

// open validates the server and the tables, and requests the log.
func (s *stream) open(r sdk.SourceRequest, declared []descriptor.CapturedTable) (opened sdk.SourceOpened, err error) {
	s.charsets = charsets{known: map[string]map[string]string{}, evaluate: s.evaluate}
	err = s.query(func(side *session) (err error) {
		s.schemas = []string{s.config.schema}
		for i, d := range declared {
			t := &table{CapturedTable: capture.WithoutRowID(d), index: i, name: side.fold(s.config.resolve(d.Source))}
			s.tables = append(s.tables, t)
			if !slices.Contains(s.schemas, t.name.schema) {
				s.schemas = append(s.schemas, t.name.schema)
			}
		}
		s.charsets.byCollation, err = side.queryMap("SELECT id, character_set_name FROM information_schema.collations")
		if err != nil {
			return err
		}
		return s.checkSettings(side, len(r.Partitions) == 0)
	})
	if err != nil {
		return opened, err
	}
	opened = s.restore(r)
	if err := s.query(s.resume); err != nil {
		return opened, err
	}
	if len(r.Partitions) == 0 {
		opened.Partitions = append(opened.Partitions, s.newBookmark()...)
	}

	// A table that was valid as it is declared now will be suspended. Any other rejects START.
	// After a reset nothing is known about any table, and one of them must not stop its neighbours.
	s.firstPlans, err = s.planTables()
	afterReset := r.HasRead && len(r.Partitions) == 0 && len(s.tables) > 1
	for i, plan := range s.firstPlans {
		t := s.tables[i]
		if plan.problem != "" && !t.Mirrored && !afterReset && t.redeclared() {
			return opened, sdk.Definitive(errors.New(plan.problem))
		}
	}
	return opened, err
}

// checkSettings returns a definitive error unless the server logs all changes of the tables. On a
// replica that does not, only a new stream fails. One that resumes has its tables suspended by
// planTables, which records that they need a snapshot.
func (s *stream) checkSettings(side *session, isNew bool) (err error) {
	s.settings, err = side.readSettings()
	if err != nil {
		return err
	}
	if err := s.settings.check(side.mariaDB); err != nil {
		return err
	}
	s.replication, err = side.readUnloggedReplication(s.settings)
	if err != nil {
		return err
	}
	if s.replication.configured && isNew {
		return sdk.Definitive(errors.New("the server " + replicaAdvice))
	}
	return side.checkLogged(s.schemas)
}

// queryTimeout bounds one use of the session for queries.
const queryTimeout = 5 * time.Minute

// query calls f with the session for queries, which it opens if necessary.
func (s *stream) query(f func(*session) error) (err error) {
	ctx, cancel := osclock.WithTimeout(s.ctx, queryTimeout)
	defer cancel()
	if s.side == nil {
		s.side, err = s.connect(ctx)
		if err != nil {
			return err
		}
	}
	return s.side.within(ctx, func() error { return f(s.side) })
}

func (s *stream) evaluate(sql string) (value string, err error) {
	err = s.query(func(side *session) error {
		row, err := side.queryRow(1, sql)
		value = row[0]
		return err
	})
	return value, err
}

// connect opens a session with the same server as the earlier ones.
func (s *stream) connect(ctx context.Context) (*session, error) {
	opened, err := s.config.connect(ctx, readerSettings)
	if err != nil {
		return nil, err
	}
	s.config.address = opened.socket.RemoteAddr().String()
	s.server = cmp.Or(s.server, opened.server)
	err = opened.within(ctx, func() error { return opened.exec("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED") })
	if s.server != opened.server {
		err = errors.New("the address leads to several servers; connect to one of them directly")
	}
	if err != nil {
		opened.close()
		return nil, err
	}
	return opened, nil
}

func (s *stream) close() {
	s.closeKeylessScan()
	if s.side != nil {
		s.side.close()
	}
	if s.log != nil {
		s.log.close()
	}
	if s.decompressor != nil {
		s.decompressor.Close()
	}
}
