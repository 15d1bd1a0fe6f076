// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"strings"
	"sync"

	iceio "github.com/apache/iceberg-go/io"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// storage reaches the files of a table with the S3 client of the sink. It is safe for concurrent use.
type storage struct {
	config map[string]string
	lease  *sdk.Lease

	mu      sync.Mutex
	buckets map[string]*bucket.Bucket
	failure error // the first failed upload of metadata since takeFailure
}

func newStorage(client map[string]string, lease *sdk.Lease) *storage {
	s := &storage{config: map[string]string{}, lease: lease, buckets: map[string]*bucket.Bucket{}}
	for key, value := range client {
		if key, ok := strings.CutPrefix(key, bundled.StoragePrefix); ok {
			s.config[key] = value
		}
	}
	return s
}

// setKeys replaces the credentials of the S3 client for all later requests.
func (s *storage) setKeys(id, secret, token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.config["access_key_id"], s.config["secret_access_key"], s.config["session_token"] = id, secret, token
	delete(s.config, bundled.NodeIdentity)
	delete(s.config, "role_arn")
	s.close()
	clear(s.buckets)
}

// resolve splits a location. Iceberg does not decode percent signs in a key.
func (s *storage) resolve(location string) (b *bucket.Bucket, key string, err error) {
	scheme, rest, _ := strings.Cut(location, "://")
	name, key, _ := strings.Cut(rest, "/")
	if scheme != "s3" && scheme != "s3a" && scheme != "s3n" || key == "" {
		return nil, "", fmt.Errorf("its file %s is not stored in S3", location)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if b = s.buckets[name]; b == nil {
		if b, err = bucket.Open(s.config, name, s.lease); err != nil {
			return nil, "", err
		}
		s.buckets[name] = b
	}
	return b, key, nil
}

func (s *storage) put(ctx context.Context, location string, data []byte) error {
	b, key, err := s.resolve(location)
	if err != nil {
		return err
	}
	return b.Put(ctx, key, "", data)
}

func (s *storage) delete(ctx context.Context, locations []string) error {
	for _, location := range locations {
		b, key, err := s.resolve(location)
		if err == nil {
			err = b.Delete(ctx, key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// recordFailure keeps the result of an upload for takeFailure, and returns it.
func (s *storage) recordFailure(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failure == nil {
		s.failure = err
	}
	return err
}

// takeFailure returns and forgets a failed upload. Uploads happen when the library closes a file. A
// snapshot must not refer to a missing one, even if the library has dropped the error.
func (s *storage) takeFailure() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err, s.failure = s.failure, nil
	return err
}

func (s *storage) close() {
	for _, b := range s.buckets {
		b.Close()
	}
}

// files implements iceio.WriteFileIO for one call of the library.
type files struct {
	ctx context.Context
	*storage
}

// Open implements iceio.IO. It downloads the whole file.
func (f files) Open(name string) (iceio.File, error) {
	b, key, err := f.resolve(name)
	if err != nil {
		return nil, err
	}
	body, err := b.Read(f.ctx, bucket.Object{Key: key, Size: math.MaxInt64}, 0, math.MaxInt64)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	defer body.Close()
	data, err := io.ReadAll(body)
	return rangedFile{io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))}, err
}

// Remove implements iceio.IO. It does nothing: only the table's maintenance deletes files, so
// commits need no permission for that.
func (files) Remove(string) error { return nil }

// Create implements iceio.WriteFileIO.
func (f files) Create(name string) (iceio.FileWriter, error) {
	return newUpload(func(data []byte) error { return f.WriteFile(name, data) }), nil
}

// WriteFile implements iceio.WriteFileIO.
func (f files) WriteFile(name string, data []byte) error {
	return f.recordFailure(f.put(f.ctx, name, data))
}

type upload struct {
	bytes.Buffer
	finish func() error
}

// newUpload returns a file that passes its content to store when it is first closed.
func newUpload(store func([]byte) error) *upload {
	u := &upload{}
	u.finish = sync.OnceValue(func() error {
		defer func() { u.Buffer = bytes.Buffer{} }()
		return store(u.Bytes())
	})
	return u
}

// Close stores the file.
func (u *upload) Close() error { return u.finish() }
