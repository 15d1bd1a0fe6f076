// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// The backoff between failed requests of a source.
const (
	firstBackoff = 100 * time.Millisecond
	maxBackoff   = 5 * time.Second
)

// retry calls attempt until it succeeds, fails in a way that a retry cannot fix, or ctx ends. The
// failures in between become the source's transient error.
func (t *Tracker) retry(ctx context.Context, attempt func() error) error {
	var shown *string
	defer func() { t.trouble.CompareAndSwap(shown, nil) }()
	backoff := osclock.Backoff{Min: firstBackoff, Max: maxBackoff}
	for {
		err := attempt()
		if err == nil || IsUnreadable(err) || sdk.IsReopen(err) {
			return err
		}
		if ctx.Err() == nil {
			shown = new(err.Error())
			t.trouble.Store(shown)
			select {
			case t.troubled <- struct{}{}:
			default:
			}
		}
		if err := osclock.Wait(ctx, backoff.Next()); err != nil {
			return err
		}
	}
}

// Download reads a range of an object. After a network or server failure, it retries and continues
// where it was. It is not safe for concurrent use, but several may run at once.
type Download struct {
	// Err is the error that ended the download: one that IsUnreadable, one marked with sdk.Reopen, or
	// that of the context. It tells those apart from errors of a decoder that reads the download.
	Err error

	ctx      context.Context
	bucket   *Bucket
	retry    func(ctx context.Context, attempt func() error) error
	object   Object
	from, to int64
	body     io.ReadCloser
}

// Download returns a reader of the bytes of o in [from, to). The caller closes it.
func (t *Tracker) Download(ctx context.Context, o Object, from, to int64) *Download {
	return &Download{ctx: ctx, bucket: t.bucket, retry: t.retry, object: o, from: from, to: to}
}

// Read implements io.Reader.
func (d *Download) Read(p []byte) (n int, _ error) {
	if d.Err != nil || len(p) == 0 {
		return 0, d.Err
	} else if d.from >= d.to {
		return 0, io.EOF
	}
	d.Err = d.retry(d.ctx, func() (err error) {
		if d.body == nil {
			if d.body, err = d.bucket.Read(d.ctx, d.object, d.from, d.to); err != nil {
				return err
			}
		}
		n, err = d.body.Read(p[:min(int64(len(p)), d.to-d.from)])
		if d.from += int64(n); err != nil {
			d.Close()
		}
		if n > 0 || err == nil {
			return nil
		}
		return fmt.Errorf("the download of %s from %s was interrupted: %w", d.object.Key, d.bucket.transport.host(), err)
	})
	return n, d.Err
}

// Close releases the connection.
func (d *Download) Close() {
	if d.body != nil {
		_ = d.body.Close() // nothing is written
		d.body = nil
	}
}
