// SPDX-License-Identifier: Apache-2.0

// Package bucket lists, reads and writes S3 objects, and tracks which of them a source has read. The
// connectors for text formats and for Parquet share it with `nervix backup`. It is not a public API.
package bucket

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/nervix-go/nervix/connectors/awsauth"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// Bucket is a client for one bucket. It makes one attempt per call, and is safe for concurrent use.
//
// Its errors name the host and never a credential. They are marked with sdk.Reopen if reading the
// secrets or certificates again may help.
type Bucket struct {
	name      string
	core      *minio.Core
	transport *transport
	// accessHint ends the message of a denied request, and locationHint that of a misdirected one.
	accessHint, locationHint string

	// Some services serve the objects of every storage class. archiveProbed means that an object of an
	// archive class has been requested, and archives that the service has refused one.
	archiveProbed, archives atomic.Bool
}

// Object is one version of an object, as a listing shows it.
type Object struct {
	Key, ETag string
	Size      int64
	// Modified is in Unix nanoseconds, by the server's clock.
	Modified int64
	// Archived means that the object cannot be read until it is restored.
	Archived bool
	// archiveClass is also true for a restored object.
	archiveClass bool
}

const defaultRegion = "us-east-1"

// Credentials returns the credentials that the CONFIG of an S3 client selects. It sends no request.
// Errors are definitive.
func Credentials(config map[string]string) (*credentials.Credentials, error) {
	hasKeys, nodeIdentity := config["access_key_id"] != "", config[bundled.NodeIdentity] == "true"
	switch {
	case hasKeys && nodeIdentity:
		return nil, sdk.Definitive(errors.New("the client has both 'access_key_id' and 'node_identity'; remove one"))
	case config["role_arn"] != "" && !hasKeys && !nodeIdentity:
		return nil, sdk.Definitive(errors.New("'role_arn' needs credentials; set 'access_key_id' or 'node_identity'"))
	}
	secure, err := sdk.TLSConfig(config[bundled.TLSCAFile], config[bundled.TLSCertFile], config[bundled.TLSKeyFile])
	if err != nil {
		return nil, err
	}
	return awsauth.New(awsauth.Config{
		AccessKeyID: config["access_key_id"], SecretAccessKey: config["secret_access_key"],
		SessionToken: config["session_token"], NodeIdentity: nodeIdentity,
		RoleARN: config["role_arn"], ExternalID: config["external_id"], STSEndpoint: config["sts_endpoint"],
		TLS: secure, Region: regionOf(config),
	}), nil
}

// regionOf prefers the region in the name of an Amazon endpoint to the default.
func regionOf(config map[string]string) string {
	region := cmp.Or(config["region"], defaultRegion)
	endpoint, err := url.Parse(config["endpoint"])
	if err != nil || region != defaultRegion {
		return region
	}
	return cmp.Or(s3utils.GetRegionFromURL(*endpoint), region)
}

// Open returns a client with the CONFIG of an S3 client, including its defaults. It sends no request,
// and nothing is sent to the bucket after lease has ended. Errors are definitive.
func Open(config map[string]string, name string, lease *sdk.Lease) (*Bucket, error) {
	endpoint, err := url.Parse(cmp.Or(config["endpoint"], "https://s3.amazonaws.com"))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.Hostname() == "" {
		return nil, sdk.Definitive(errors.New("endpoint must be a URL that starts with http:// or https://"))
	}
	secure, err := sdk.TLSConfig(config[bundled.TLSCAFile], config[bundled.TLSCertFile], config[bundled.TLSKeyFile])
	if err != nil {
		return nil, err
	}
	keys, err := Credentials(config)
	if err != nil {
		return nil, err
	}
	milliseconds, _ := strconv.Atoi(config[descriptor.TimeoutMS]) // validated by the host
	timeout := cmp.Or(time.Duration(milliseconds)*time.Millisecond, time.Minute)
	b := &Bucket{name: name, transport: newTransport(endpoint.Host, secure, lease, timeout), accessHint: accessHint(config)}
	b.locationHint = "check 'region' and 'endpoint'"
	options := &minio.Options{
		Creds: keys, Secure: endpoint.Scheme == "https", Transport: b.transport, MaxRetries: 1, Region: regionOf(config),
	}
	if config["path_style_access"] == "true" {
		options.BucketLookup = minio.BucketLookupPath
	}
	b.core, err = minio.NewCore(endpoint.Host, options)
	if err != nil {
		return nil, sdk.Definitive(fmt.Errorf("endpoint cannot be used: %w", err))
	}
	// The library prefers Amazon's dual-stack hosts, which bypass private DNS and allow lists.
	b.core.SetS3EnableDualstack(strings.Contains(endpoint.Host, "dualstack"))
	return b, nil
}

// Close releases idle connections.
func (b *Bucket) Close() { b.transport.CloseIdleConnections() }

// List calls visit for each object under prefix, in key order, until it returns false. It fetches
// pageSize keys per request, or the server's default if that is 0.
func (b *Bucket) List(ctx context.Context, prefix string, pageSize int, visit func(Object) bool) error {
	options := minio.ListObjectsOptions{
		Prefix: prefix, Recursive: true, MaxKeys: pageSize, FetchOwner: new(false),
		// Services without archives may reject this option.
		WithRestoreStatus: b.archives.Load(),
	}
	visited := "" // the last key
restart:
	for listed := range b.core.ListObjectsIter(ctx, b.name, options) {
		if listed.Err != nil {
			return b.failure("list", listed.Err)
		}
		o := Object{Key: listed.Key, ETag: listed.ETag, Size: listed.Size, Modified: listed.LastModified.UnixNano()}
		o.archiveClass = listed.StorageClass == "GLACIER" || listed.StorageClass == "DEEP_ARCHIVE"
		if o.archiveClass && !options.WithRestoreStatus {
			if err := b.probeArchive(ctx, o); err != nil {
				return err
			}
			if b.archives.Load() {
				options.WithRestoreStatus, options.StartAfter = true, visited
				goto restart
			}
		}
		restored := listed.Restore != nil && !listed.Restore.OngoingRestore
		o.Archived = o.archiveClass && options.WithRestoreStatus && !restored
		if !visit(o) {
			return nil
		}
		visited = o.Key
	}
	return ctx.Err() // the iterator ends silently when it is cancelled
}

// probeArchive requests one byte of the first object of an archive class, so that Read finds out
// whether the service refuses those.
func (b *Bucket) probeArchive(ctx context.Context, o Object) error {
	if o.Size == 0 || b.archiveProbed.Load() {
		return nil
	}
	body, err := b.Read(ctx, o, 0, 1)
	if err == nil {
		_ = body.Close()
	} else if !IsUnreadable(err) {
		return err
	}
	b.archiveProbed.Store(true)
	return nil
}

// Put stores an object with one request. The server verifies its checksum. An empty contentType is
// derived from the extension of the key.
func (b *Bucket) Put(ctx context.Context, key, contentType string, data []byte) error {
	if err := b.put(ctx, key, data, minio.PutObjectOptions{ContentType: contentType}); err != nil {
		return b.failure("write to", err)
	}
	return nil
}

// put is Put with further options. It returns the library's error.
func (b *Bucket) put(ctx context.Context, key string, data []byte, options minio.PutObjectOptions) error {
	sum := md5.Sum(data)
	options.ContentType = cmp.Or(options.ContentType, contentTypes[path.Ext(key)], "application/octet-stream")
	options.DisableContentSha256 = true
	_, err := b.core.PutObject(ctx, b.name, key, bytes.NewReader(data), int64(len(data)),
		base64.StdEncoding.EncodeToString(sum[:]), "", options)
	return err
}

var contentTypes = map[string]string{
	".avro":    "application/avro",
	".cbor":    "application/cbor-seq",
	".csv":     "text/csv",
	".json":    "application/json",
	".ndjson":  "application/x-ndjson",
	".parquet": "application/vnd.apache.parquet",
	".pb":      "application/x-protobuf",
	".txt":     "text/plain; charset=utf-8",
}

// Directory returns a prefix that ends with a slash, unless it is empty.
func Directory(prefix string) string {
	if prefix == "" || strings.HasSuffix(prefix, "/") {
		return prefix
	}
	return prefix + "/"
}

// NewKey returns a unique key that sorts by the time of the call. extension includes its dot.
func NewKey(prefix, extension string) string {
	now := time.Unix(0, osclock.UTC().NS()).UTC()
	return prefix + now.Format("20060102T150405.000000Z") + "-" + strings.ToLower(rand.Text()[:16]) + extension
}
