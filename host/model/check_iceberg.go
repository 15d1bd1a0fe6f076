// SPDX-License-Identifier: Apache-2.0

package model

import (
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

func checkIcebergConfig(config settings) {
	config.together(bundled.TLSCertFile, bundled.TLSKeyFile)
	config.requireHTTP("uri")
}

func checkIcebergOptions(options settings) {
	if parts := strings.Split(options.text("table"), "."); len(parts) < 2 || slices.Contains(parts, "") {
		options.reject("table", "this is not the name of an Iceberg table", "write 'namespace.table'")
	}
	if rest, ok := strings.CutPrefix(options.text("location"), "s3://"); !ok || rest == "" || rest[0] == '/' {
		options.reject("location", "the LOCATION of a table ON S3 is an s3:// URL", "write 's3://bucket/path'")
	}
}

// withStorage returns a copy of a catalog's client that also has the CONFIG of the named S3 client,
// under bundled.StoragePrefix. It returns nil if either client is invalid.
func (n *node) withStorage(catalog *Client, name ast.Ident) *Client {
	storage := n.b.g.Client(name.Name)
	if catalog == nil || storage == nil {
		return nil
	}
	if storage.Kind != ast.ClientS3.Kind() {
		ref := n.b.c.ref(ident.KindClient, name.Name)
		n.r.check(fault.ModelClient, name.Span,
			object(ref)+" is of type "+strings.ToUpper(storage.Kind)+"; a client of type S3 is needed here", ref)
		return nil
	}
	both := *catalog
	both.Config = maps.Clone(catalog.Config)
	for key, value := range storage.Config {
		both.Config[bundled.StoragePrefix+key] = value
	}
	return &both
}
