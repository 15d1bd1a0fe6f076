// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

const (
	// An object has at most 10,000 parts, so their size doubles after every partsPerSize of them.
	firstPartBytes = 16 << 20
	partsPerSize   = 2000

	// equalPartBytes allows an object of about the same size where parts must not grow.
	equalPartBytes = 100 << 20
	streamAttempts = 4
	abortTimeout   = 5 * time.Second
)

// retryBriefly calls attempt until it succeeds or a retry cannot help, at most streamAttempts times.
func retryBriefly(ctx context.Context, attempt func() error) error {
	backoff := osclock.Backoff{Min: firstBackoff, Max: maxBackoff}
	for n := 1; ; n++ {
		err := attempt()
		if err == nil || n == streamAttempts || IsUnreadable(err) || errors.As(err, new(errMisconfigured)) {
			return err
		}
		if err := osclock.Wait(ctx, backoff.Next()); err != nil {
			return err
		}
	}
}

// ReadStream returns a download of the current version of an object, or ErrGone if there is none. The
// download fails after a few attempts without progress. The caller closes it.
func (b *Bucket) ReadStream(ctx context.Context, key string) (*Download, error) {
	var info minio.ObjectInfo
	err := retryBriefly(ctx, func() (err error) {
		info, err = b.core.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
		if err != nil {
			return b.failure("read from", err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	object := Object{Key: key, ETag: info.ETag, Size: info.Size}
	return &Download{ctx: ctx, bucket: b, retry: retryBriefly, object: object, to: object.Size}, nil
}

// WriteStream stores what produce writes, with a multipart upload that holds one part in memory. It
// calls produce once the server has accepted the upload, and retries each request a few times. The
// object appears only if produce returns nil. Otherwise the upload is aborted.
func (b *Bucket) WriteStream(ctx context.Context, key, contentType string, produce func(io.Writer) error) error {
	w := &partWriter{ctx: ctx, bucket: b, key: key}
	err := w.request(func() (err error) {
		w.uploadID, err = b.core.NewMultipartUpload(ctx, b.name, key, minio.PutObjectOptions{ContentType: contentType})
		return err
	})
	if err != nil {
		return err
	}
	err = produce(w)
	if err == nil {
		err = w.complete()
	}
	if err != nil {
		ctx, cancel := osclock.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		_ = b.core.AbortMultipartUpload(ctx, b.name, key, w.uploadID) // or a lifecycle rule removes the parts
	}
	return err
}

// partWriter cuts a stream into the parts of one multipart upload.
type partWriter struct {
	ctx           context.Context
	bucket        *Bucket
	key, uploadID string
	buffer        []byte
	parts         []minio.CompletePart
}

// Write implements io.Writer. It uploads a full part only when more follows, so the last is not empty.
func (w *partWriter) Write(p []byte) (written int, _ error) {
	for written < len(p) {
		room := partBytes(w.bucket.core.EndpointURL().Hostname(), len(w.parts)) - len(w.buffer)
		if room == 0 {
			if err := w.uploadPart(); err != nil {
				return written, err
			}
			continue
		}
		n := min(room, len(p)-written)
		w.buffer = append(w.buffer, p[written:written+n]...)
		written += n
	}
	return written, nil
}

// partBytes returns the size of the part with an index. Cloudflare R2 rejects an upload, but only when it
// is complete, unless all parts but the last have the same size.
func partBytes(host string, index int) int {
	if strings.HasSuffix(strings.ToLower(host), ".r2.cloudflarestorage.com") {
		return equalPartBytes
	}
	return firstPartBytes << (index / partsPerSize)
}

func (w *partWriter) uploadPart() error {
	sum := md5.Sum(w.buffer)
	options := minio.PutObjectPartOptions{Md5Base64: base64.StdEncoding.EncodeToString(sum[:]), DisableContentSha256: true}
	number := len(w.parts) + 1
	return w.request(func() error {
		body := bytes.NewReader(w.buffer)
		part, err := w.bucket.core.PutObjectPart(w.ctx, w.bucket.name, w.key, w.uploadID, number, body, body.Size(), options)
		if err != nil {
			return err
		}
		w.parts = append(w.parts, minio.CompletePart{PartNumber: number, ETag: part.ETag})
		w.buffer = w.buffer[:0]
		return nil
	})
}

func (w *partWriter) complete() error {
	if err := w.uploadPart(); err != nil {
		return err
	}
	return w.request(func() error {
		b := w.bucket
		_, err := b.core.CompleteMultipartUpload(w.ctx, b.name, w.key, w.uploadID, w.parts, minio.PutObjectOptions{})
		return err
	})
}

func (w *partWriter) request(send func() error) error {
	return retryBriefly(w.ctx, func() error {
		if err := send(); err != nil {
			return w.bucket.failure("write to", err)
		}
		return nil
	})
}
