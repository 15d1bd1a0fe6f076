// SPDX-License-Identifier: Apache-2.0

package model

import (
	"net/url"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

func checkS3Config(config settings) {
	config.together(bundled.TLSCertFile, bundled.TLSKeyFile)
	config.together("access_key_id", "secret_access_key")
	endpoint := config.text("endpoint")
	if config.Find("endpoint") == nil || hasSecret(endpoint) {
		return
	}
	config.requireHTTP("endpoint")
	if u, err := url.Parse(endpoint); err == nil && !config.r.failed &&
		(u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "") {
		config.reject("endpoint", "'endpoint' must have only a scheme, host and port",
			"the bucket follows BUCKET, and the credentials are 'access_key_id' and 'secret_access_key'")
	}
}

// maxS3Prefix leaves room in S3's 1024-byte keys for the names that a sink generates.
const maxS3Prefix = 900

func checkS3Options(options settings) {
	if ok, _ := regexp.MatchString(`^[A-Za-z0-9][A-Za-z0-9._-]{1,61}[A-Za-z0-9]$`, options.text("bucket")); !ok {
		options.reject("bucket", "this is not the name of a bucket",
			"write 3 to 63 letters, digits, '.' and '-', without s3://; a path belongs in PREFIX")
	}
	prefix := options.text("prefix")
	if strings.HasPrefix(prefix, "/") || len(prefix) > maxS3Prefix || !utf8.ValidString(prefix) {
		options.reject("prefix", "a prefix has at most 900 bytes and does not begin with /", "write it like 'orders/2026/'")
	}
}
