// SPDX-License-Identifier: Apache-2.0

package transfer

import (
	"bytes"
	"context"
	"io"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// damagedArchiver writes an invalid archive and reports success.
type damagedArchiver struct{ Archiver }

func (damagedArchiver) Backup(_ context.Context, o client.BackupOptions) (client.BackupReport, error) {
	_, _ = io.WriteString(o.Output, "not an archive")
	return client.BackupReport{}, nil
}

func TestDamagedArchiveFailsTheUpload(t *testing.T) {
	_, err := verifiedBackup(t.Context(), damagedArchiver{}, client.BackupOptions{}, io.Discard)
	if !fault.Has(err, fault.BackupDamaged) {
		t.Fatalf("got %v", err)
	}
}

// TestProgress: a file gets periodic lines and a final one; a terminal gets one line that is redrawn.
func TestProgress(t *testing.T) {
	var to bytes.Buffer
	clock := time.Duration(0)
	now := func() vtime.Mono { return vtime.MonoFromNS(int64(clock)) }
	p := &progress{to: &to, resource: "models", every: lineEvery, now: now}
	for i := range int64(12) {
		p.update(i<<20, 11<<20)
		clock += time.Second
	}
	p.end(true)
	if got := to.String(); got != "nervix: uploading models: 45 % of 11.0 MiB\nnervix: uploading models: 90 % of 11.0 MiB\nnervix: uploading models: 100 % of 11.0 MiB\n" {
		t.Fatal(got)
	}
	to.Reset()
	p = &progress{to: &to, resource: "models", every: terminalEvery, terminal: true, now: now, shown: now()}
	p.update(1, 4)
	clock += time.Second
	p.update(2, 4)
	p.end(true)
	if got := to.String(); got != "\rnervix: uploading models: 50 % of 0.0 MiB\x1b[K\r\x1b[K" {
		t.Fatalf("%q", got)
	}
	to.Reset()
	p = &progress{to: &to, resource: "models", every: lineEvery, now: now, shown: now()}
	p.update(1, 4)
	p.end(false)
	if to.Len() != 0 {
		t.Fatalf("an upload that failed soon: %q", to.String())
	}
}
