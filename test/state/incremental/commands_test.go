// SPDX-License-Identifier: Apache-2.0

package incremental

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/shop"
)

func TestEncryptedBackupsOfADomain(t *testing.T) {
	t.Parallel()
	p, n := newDirectory(t), nodes.Start(t, nodes.Options{Flags: smallMemory})
	c := shop.Create(t, n, 30_000)
	//lint:ignore SA1019 Such keys must keep working. The tests of the repository use post-quantum ones.
	identity, keyFile := nodes.Must(age.GenerateX25519Identity()), filepath.Join(t.TempDir(), "key.txt")
	nodes.WriteFile(t, keyFile, []byte("# a comment\n"+identity.String()+"\n"))
	backUp := "backup domain shop --incremental --output " + p.location + " --encrypt-to " + identity.Recipient().String()

	full := p.report(n, backUp)
	c.Run("UPDATE orders SET amount = 20 WHERE id = 77")
	want := c.Run(checksum)
	if small := p.report(n, backUp); small.Bytes > full.Bytes/2 || small.Changes.ReusedObjects == 0 {
		t.Errorf("after one update, %d of %d bytes are stored again: %+v", small.Bytes, full.Bytes, small.Changes)
	}
	files := nodes.Must(filepath.Glob(p.location + "/*/*"))
	for _, path := range files {
		content := nodes.ReadFile(t, path)
		readable, _, encrypted := bytes.Cut(content, []byte("age-encryption.org/v1\n"))
		if !encrypted || bytes.Contains(readable, []byte("shop")) || strings.Contains(filepath.Base(path), "shop") {
			t.Errorf("%s is not encrypted, or names the domain", path)
		}
	}

	target, restore := nodes.Start(t, nodes.Options{}), "restore domain shop --input "+p.location
	p.rejected(target, restore, 1, "is encrypted", "--identity")
	p.rejected(target, "restore cluster --identity "+keyFile+" --input "+p.location, 1, "backup.scope", "no backup of a cluster")
	p.rejected(target, restore+" --at 2020-01-01T00:00:00Z", 1, "backup.scope", "its backups are from")
	for _, at := range []string{
		"2020-01-01T05:30:00+0530", "2020-01-01 00:00:00 UTC", "2019-12-31 16:00:00 -0800", "2020-01-01T00:00Z",
	} {
		nodes.Contains(t, p.run(target, restore+" --at", at).Stderr, "at or before 2020-01-01T00:00:00Z")
	}
	p.expectRestore(target, want, p.location, "--identity", keyFile)

	// A restore names all that is wrong, and the next backup stores it again.
	objects := nodes.Must(filepath.Glob(p.location + "/objects/*"))
	for _, path := range objects {
		nodes.NoError(t, os.Truncate(path, 100))
	}
	out := p.run(target, "backup verify --identity "+keyFile, p.location)
	damaged := strings.Count(out.Stderr, "has the wrong size")
	p.rejected(target, restore+" --identity "+keyFile, 1, "backup.damaged", p.location+"/objects/", "the chosen backup is")
	if domains := target.Dial().Do("LIST DOMAINS").Text; damaged < 3 || strings.Contains(domains, "shop") {
		t.Errorf("the domains are %s after %+v", domains, out)
	}
	nodes.Equal(t, p.report(n, backUp).Changes.ReusedObjects, 0)
	p.expectRestore(target, want, p.location, "--identity", keyFile)

	for flags, message := range map[string]string{
		"--keep 1d": "need --incremental", "--incremental --keep 0s": "positive duration",
		"--incremental --encrypt-to " + identity.String(): "the public key", "--incremental --output -": "needs a directory",
		"--incremental --without-state": "must be complete", "--incremental --without-resources": "must be complete",
		"--incremental --output gs://bucket/x": "needs a directory", "--incremental --output s3:/bucket": "needs a directory",
	} {
		p.rejected(n, "backup cluster --output "+p.location+" "+flags, 2, message)
	}
	p.rejected(n, restore+" --at yesterday", 2, "--at takes a time")
}

func TestAgeCountsOnlyStoredBackups(t *testing.T) {
	t.Parallel()
	p, n := newDirectory(t), nodes.Start(t, nodes.Options{})
	n.Dial().Do("CREATE DOMAIN shop")
	// The index of a backup is written last, and cannot be here.
	nodes.WriteFile(t, p.location+"/backups", nil)
	p.rejected(n, "backup cluster --incremental --output "+p.location, 1, "backup.file")
	nodes.NoError(t, os.Remove(p.location+"/backups"))
	p.report(n, "backup cluster --without-state --output", filepath.Join(t.TempDir(), "definitions.tar"))
	p.run(n, "backup cluster --output -").Must(t)
	nodes.Equal(t, backupAge(n), -1)

	expectAge := func(notBefore, notAfter time.Time) {
		t.Helper()
		least := time.Since(notAfter).Seconds()
		if age := backupAge(n); age < least || age > time.Since(notBefore).Seconds() {
			t.Errorf("the age is %v s for a backup between %v and %v", age, notBefore, notAfter)
		}
	}
	began := time.Now()
	p.report(n, "backup domain shop --output", filepath.Join(t.TempDir(), "shop.tar"))
	expectAge(began, time.Now())

	began = time.Now()
	schedule, output := p.command(n, "backup cluster --incremental --every 1h --output "+p.location), new(nodes.Output)
	schedule.Stdout, schedule.Stderr = output, output
	nodes.NoError(t, schedule.Start())
	nodes.Poll(t, "the schedule has taken a backup", func() bool { return strings.Contains(output.String(), "the next backup is due") })
	nodes.NoError(t, schedule.Process.Signal(syscall.SIGTERM))
	nodes.NoError(t, schedule.Wait())
	ended := time.Now()
	n = n.Restart()
	expectAge(began, ended)
}
