// SPDX-License-Identifier: Apache-2.0

package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/internal/cli"
)

const (
	s3Scheme = "s3://"
	// archiveNameLayout names an archive below a prefix by the time at which its backup began, in UTC.
	archiveNameLayout = "20060102T150405Z.tar"
)

// IsS3 reports whether path is an s3:// URL.
func IsS3(path string) bool { return strings.HasPrefix(strings.ToLower(path), s3Scheme) }

// IsS3Prefix reports whether path is a whole bucket, or a URL that ends with a slash.
func IsS3Prefix(path string) bool {
	return IsS3(path) && (strings.HasSuffix(path, "/") || !strings.Contains(path[len(s3Scheme):], "/"))
}

// NowUTC reads the clock by which archives are named.
func NowUTC() time.Time { return time.Unix(0, osclock.UTC().NS()).UTC() }

// NewArchiveURL returns the URL below prefix for a backup that begins now.
func NewArchiveURL(prefix string) string {
	return bucket.Directory(prefix) + NowUTC().Format(archiveNameLayout)
}

// OpenS3 returns the bucket and the key of an s3:// URL. The key is not percent-decoded. The caller
// closes the bucket.
func OpenS3(url string) (_ *bucket.Bucket, key string, _ error) {
	name, key, _ := strings.Cut(url[len(s3Scheme):], "/")
	if s3utils.CheckValidBucketName(name) != nil {
		return nil, "", errors.New("the URL has no valid bucket name; write s3://BUCKET/KEY")
	}
	b, err := bucket.OpenFromEnvironment(name)
	return b, key, err
}

// s3Failure adds a code to an error of the bucket. Nil and the errors of the client pass unchanged.
func s3Failure(err error) error {
	if err == nil || errors.As(err, new(*client.Error)) {
		return err
	}
	d := cli.Diagnostic(fault.StageApply, fault.BackupFile, err.Error())
	d.Hint = "check the URL and the AWS_* environment variables"
	return fault.Diagnostics{d}
}

// backupToS3 streams a backup to an object, which appears only once the archive has been verified.
func backupToS3(ctx context.Context, session Archiver, o client.BackupOptions, url string) (client.BackupReport, error) {
	b, key, err := OpenS3(url)
	if err != nil {
		return client.BackupReport{}, s3Failure(err)
	}
	defer b.Close()
	var report client.BackupReport
	err = b.WriteStream(ctx, key, "application/x-tar", func(upload io.Writer) (err error) {
		report, err = verifiedBackup(ctx, session, o, upload)
		return err
	})
	if err != nil {
		return client.BackupReport{}, s3Failure(err)
	}
	return report, nil
}

// verifiedBackup writes a backup to w, and checks the same bytes as `nervix backup verify` would.
func verifiedBackup(
	ctx context.Context, session Archiver, o client.BackupOptions, w io.Writer,
) (client.BackupReport, error) {
	reader, writer := io.Pipe()
	verified := make(chan error, 1)
	go func() {
		_, err := client.VerifyBackup(reader)
		reader.CloseWithError(err) // stops the download of a corrupt archive
		verified <- err
	}()
	o.Output = io.MultiWriter(writer, w)
	report, err := session.Backup(ctx, o)
	writer.CloseWithError(err)
	verifyErr := <-verified
	if err != nil {
		return report, err
	}
	return report, verifyErr
}

// s3Archive is a download that owns its bucket client.
type s3Archive struct {
	*bucket.Download
	bucket *bucket.Bucket
}

func (a s3Archive) close() {
	a.Close()
	a.bucket.Close()
}

// openS3Archive starts the download of an archive. It does not choose one for a prefix, because the
// newest may be that of the empty cluster that awaits the restore.
func openS3Archive(ctx context.Context, url string) (s3Archive, error) {
	b, key, err := OpenS3(url)
	if err != nil {
		return s3Archive{}, err
	}
	if !IsS3Prefix(url) {
		download, err := b.ReadStream(ctx, key)
		if err == nil {
			return s3Archive{download, b}, nil
		}
		if !errors.Is(err, bucket.ErrGone) {
			b.Close()
			return s3Archive{}, err
		}
	}
	defer b.Close()
	name, _, err := NewestArchive(ctx, b, bucket.Directory(key))
	switch {
	case err != nil:
		return s3Archive{}, fmt.Errorf("there is no archive at %s: %w", url, err)
	case name == "":
		return s3Archive{}, fmt.Errorf("there is no archive at %s", url)
	}
	return s3Archive{}, fmt.Errorf("%s is a prefix; name an archive, such as the newest, %s", url, bucket.Directory(url)+name)
}

// NewestArchive returns the name and the time of the newest archive directly below prefix, or zero
// values. Objects with other names than those of archiveNameLayout do not count.
func NewestArchive(ctx context.Context, b *bucket.Bucket, prefix string) (name string, taken time.Time, err error) {
	err = b.List(ctx, prefix, 0, func(o bucket.Object) bool {
		base := strings.TrimPrefix(o.Key, prefix)
		at, err := time.Parse(archiveNameLayout, base)
		if err != nil {
			return true
		}
		// A name from a machine whose clock was ahead must not suspend the schedule.
		if at.After(NowUTC()) {
			at = time.Unix(0, o.Modified)
		}
		if at.After(taken) {
			name, taken = base, at
		}
		return true
	})
	return name, taken, err
}
