// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"io"
	"time"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/resource/protosource"
)

// protobufTimeout bounds fetching and compiling the .proto files of one codec.
const protobufTimeout = time.Minute

// compileProtobuf is a planner.ProtobufCompiler. The planner has checked that the version is complete.
func (n *Node) compileProtobuf(d *registry.Domain, c *ast.ProtobufCodec) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), protobufTimeout)
	defer cancel()
	digest := d.Resources[c.Resource.Name].Version(c.Version.Number).Digest
	list, err := n.listResourceFiles(ctx, digest)
	if err != nil {
		return nil, err
	}
	tree := protosource.Tree{Open: func(path string) (io.ReadCloser, error) {
		file, _, err := n.openResourceFile(ctx, digest, path)
		return file, err
	}}
	for _, f := range list {
		tree.Paths = append(tree.Paths, f.Path)
	}
	return protosource.Compile(ctx, tree, c.Files(), c.Includes(), c.Message.Value)
}
