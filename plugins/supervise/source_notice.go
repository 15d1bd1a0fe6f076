// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// notice validates a notice frame and passes it on.
func (s *sourceSession) notice(f frame) {
	var body []byte
	if f.body != nil {
		body = f.body.Bytes()
	}
	if s.tableNames == nil {
		s.tableNames = capturedTableNames(s.plan.Options[descriptor.TablesOption])
	}
	n, err := parseNotice(body, &s.layouts, s.p.secrets, s.tableNames)
	if err == nil {
		err = s.checkOwned(n.Partitions)
	}
	if err != nil {
		s.violated(err)
		return
	}
	s.skipped = n.Skipped
	if len(n.Identity) > 0 && s.abilities.storesPositions {
		s.identity = n.Identity
	}
	if n.Claims != nil && s.plan.Share != nil {
		s.claim(*n.Claims)
	}
	if events, ok := s.events.(connector.NoticeEvents); ok {
		s.emit(func() { events.SourceNotice(s.epoch, n) })
	}
}

// capturedTableNames returns the names under which a source reports the tables of its
// descriptor.TablesOption. The result is never nil.
func capturedTableNames(option string) map[string]bool {
	names := map[string]bool{}
	var tables []descriptor.CapturedTable
	if json.Unmarshal([]byte(option), &tables) != nil {
		return names // the source captures no tables
	}
	for _, table := range tables {
		names[table.Source] = true
		names[descriptor.SuspendedTable(table.Source)] = true
		for _, column := range table.Columns {
			names[descriptor.MissingColumn(table.Source, column.Name)] = true
		}
	}
	return names
}

// parseNotice redacts and escapes the texts of a notice, except those in tableNames. These come from
// the host's own definitions, and the host looks up the state of a table by them.
func parseNotice(
	body []byte, layouts *layoutTable, secrets *Secrets, tableNames map[string]bool,
) (n connector.Notice, err error) {
	var sent pluginv1.Notice
	if err := proto.Unmarshal(body, &sent); err != nil {
		return n, fmt.Errorf("a notice that cannot be read: %w", err)
	}
	n = connector.Notice{
		Skipped: sent.GetSkipped(), Unfinished: sent.GetUnfinished(), Retired: sent.GetRetired(),
		Unread: make(map[string]string), Incomplete: sent.GetIncomplete(), Progress: sent.GetProgress(),
		Withdrawn: sent.GetWithdrawn(), CaughtUp: sent.GetCaughtUp(), Lag: sent.GetLag(), Polled: sent.GetPolled(),
		Buffered: sent.GetBuffered(), Dropped: sent.GetDropped(), Refused: sent.GetRefused(), Reopen: sent.GetReopen(),
	}
	n.Identity = sent.GetIdentity()
	if len(n.Identity) > connector.MaxPartitionBytes {
		return n, fmt.Errorf("an identity of %d bytes, the limit is %d", len(n.Identity), connector.MaxPartitionBytes)
	}
	shown := func(text string) string {
		if tableNames[text] {
			return text
		}
		return printable([]byte(secrets.Redact(text)), maxLogged)
	}
	for name, reason := range sent.GetUnread() {
		n.Unread[shown(name)] = shown(reason)
	}
	for _, name := range sent.GetHarmless() {
		n.Harmless = append(n.Harmless, shown(name))
	}
	for _, reported := range sent.GetGaps() {
		gap := parseGap(reported.GetReason(), reported.GetRecords())
		gap.Reason = shown(gap.Reason)
		n.Gaps = append(n.Gaps, gap)
	}
	if sent.Transient != nil {
		reason := shown(sent.GetTransient())
		n.Transient = &reason
	}
	n.Capture = parseCapture(sent.GetCapture(), shown)
	if sent.BacklogPayloads != nil {
		n.Backlog = &connector.Backlog{Payloads: sent.GetBacklogPayloads(), Bytes: sent.GetBacklogBytes()}
	}
	if !slices.IsSorted(n.Progress) {
		return n, errors.New("progress rows that do not ascend")
	}
	n.Continued, n.Loading, n.Loaded = sent.GetContinued(), sent.GetLoading(), sent.GetLoaded()
	if len(n.Continued)%2 != 0 || !slices.IsSorted(n.Continued) {
		return n, errors.New("runs of continued rows that do not ascend")
	}
	if n.Layouts, err = layouts.update(&sent); err != nil {
		return n, err
	}
	if n.Claims, err = parseClaims(sent.GetClaims()); err != nil {
		return n, err
	}
	n.Partitions, err = checkPartitions(sent.GetPartitions())
	return n, err
}

// parseCapture returns nil if sent is. shown makes a text of the connector safe to print.
func parseCapture(sent *pluginv1.CaptureStatus, shown func(string) string) *descriptor.CaptureStatus {
	if sent == nil {
		return nil
	}
	status := &descriptor.CaptureStatus{RetainedBytes: sent.GetRetainedBytes()}
	// The host compares the hash, in which a short password could occur by chance.
	status.CatalogHash = printable([]byte(sent.GetCatalogHash()), maxLogged)
	status.LogPosition = sent.GetLogPosition()
	for _, s := range sent.Snapshots[:min(len(sent.Snapshots), descriptor.MaxSnapshots)] {
		status.Snapshots = append(status.Snapshots, descriptor.SnapshotProgress{
			Table: shown(s.GetTable()), State: shown(s.GetState()), Rows: s.GetRows(), EstimatedRows: s.GetEstimatedRows(),
			Detail: shown(s.GetDetail()),
		})
	}
	return status
}

func parseClaims(sent *pluginv1.Claims) (*connector.Claims, error) {
	if sent == nil {
		return nil, nil
	}
	c := &connector.Claims{Held: sent.GetHeld(), Last: sent.GetHeld() && sent.GetLast()}
	for keys := range slices.Chunk(sent.GetKeys(), 4) {
		if len(keys) < 4 || keys[0]|keys[1] == 0 || len(c.Claims) == connector.MaxClaims {
			return nil, fmt.Errorf("claims that lack an identity and a name, or exceed the limit of %d", connector.MaxClaims)
		}
		c.Claims = append(c.Claims, [4]uint64(keys))
	}
	return c, nil
}

// claim passes a request on. An answer that arrives after the epoch has ended is dropped.
func (s *sourceSession) claim(c connector.Claims) {
	c.Epoch = s.epoch
	s.plan.Share.Claim(c, func(a connector.Assignment) {
		m := &pluginv1.Control{Assignment: &pluginv1.Assignment{Mine: a.Mine, Again: a.Again}}
		s.box.put(note{kind: noteControl, epoch: c.Epoch, control: m})
	})
}

// layoutTable holds the layouts that a source has numbered.
type layoutTable struct {
	all   [][]byte // by number, less 1
	bytes int
}

// update adds the layouts of a notice and resolves its runs.
func (t *layoutTable) update(sent *pluginv1.Notice) (runs []connector.LayoutRun, err error) {
	if sent.GetForgetLayouts() {
		*t = layoutTable{}
	}
	for _, layout := range sent.GetLayouts() {
		t.all, t.bytes = append(t.all, layout), t.bytes+len(layout)
		if len(layout) > wire.MaxLayoutBytes || len(t.all) > wire.MaxLayouts || t.bytes > wire.MaxLayoutTableBytes {
			return nil, fmt.Errorf("too many or too long layouts: the limits are %d layouts, %d bytes each and %d bytes in all",
				wire.MaxLayouts, wire.MaxLayoutBytes, wire.MaxLayoutTableBytes)
		}
	}
	for pair := range slices.Chunk(sent.GetLayoutRuns(), 2) {
		run := connector.LayoutRun{Row: int(pair[0])}
		if len(pair) < 2 || int(pair[1]) > len(t.all) || len(runs) > 0 && runs[len(runs)-1].Row >= run.Row {
			return nil, errors.New("layout runs that do not ascend, or name a layout that was not sent")
		}
		if pair[1] > 0 {
			run.Layout = t.all[pair[1]-1]
		}
		runs = append(runs, run)
	}
	return runs, nil
}

// checkOwned keeps two instances from storing a position for the same partition.
func (s *sourceSession) checkOwned(partitions []connector.Partition) error {
	for _, p := range partitions {
		if owner := descriptor.InstanceOf(p.Number, s.plan.Instances); owner != s.plan.Instance && !s.abilities.storesPositions {
			return fmt.Errorf("instance %d reads partition %d, which belongs to instance %d", s.plan.Instance, p.Number, owner)
		}
	}
	return nil
}

// checkPartitions holds partitions to what the node's store can keep.
func checkPartitions(sent []*pluginv1.Partition) (all []connector.Partition, err error) {
	if len(sent) > connector.MaxPartitions {
		return nil, fmt.Errorf("%d partitions, the limit is %d", len(sent), connector.MaxPartitions)
	}
	for _, p := range sent {
		if p.GetNumber() == 0 || len(p.GetName())+len(p.GetIdentity()) > connector.MaxPartitionBytes || len(p.GetPosition()) > connector.MaxPositionBytes {
			return nil, fmt.Errorf("partition %d: numbers begin at 1, name and identity have at most %d bytes together, a position at most %d",
				p.GetNumber(), connector.MaxPartitionBytes, connector.MaxPositionBytes)
		}
		all = append(all, connector.Partition{Number: p.GetNumber(), Name: string(p.GetName()), Identity: p.GetIdentity(), Position: p.GetPosition()})
	}
	return all, nil
}
