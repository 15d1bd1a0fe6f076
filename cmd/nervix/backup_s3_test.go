// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"io"
	"testing"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/fault"
)

// damagedArchiver reports success for bytes that are no archive.
type damagedArchiver struct{ archiver }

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
