// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// rootFile names the file of a subject, which has no name in the registry.
	rootFile = "registry/subject.proto"
	// maxImports bounds the files that it may import, directly or not.
	maxImports = 1000
)

// Latest returns the newest schema of a subject, with its references resolved. formatName is "avro" or
// "protobuf". The message is the first of its file, as is the default of Confluent's serializers.
func Latest(ctx context.Context, config map[string]string, formatName, subject string) (sdk.Format, error) {
	format := sdk.Format{Name: formatName}
	c, err := newClient(config, format)
	if err != nil {
		return format, err
	}
	if c == nil {
		return format, errors.New("it needs schema.registry.url in the client, and DECODE AVRO or PROTOBUF")
	}
	defer c.http.CloseIdleConnections()
	var found schema
	err = c.call(ctx, subjectPath(subject)+"/versions/latest", nil, &found)
	switch {
	case notFound(err):
		err = fmt.Errorf("the schema registry has no subject %s", subject)
	case err != nil:
	case found.kind() != c.kind:
		err = fmt.Errorf("the subject %s is of type %.20s, but the table decodes %s", subject, found.kind(), c.kind)
	case c.kind == typeAvro:
		format.Layout, err = c.resolveAvro(ctx, found)
	default:
		format.Layout, format.Message, err = c.compileProtobuf(ctx, found)
	}
	return format, err
}

// compileProtobuf returns the FileDescriptorSet of a schema, and the full name of its first message.
func (c *client) compileProtobuf(ctx context.Context, root schema) (layout []byte, message string, err error) {
	files := map[string]*protoFile{}
	if err := c.addFiles(ctx, files, rootFile, root); err != nil {
		return nil, "", err
	}
	resolver := protocompile.ResolverFunc(func(name string) (protocompile.SearchResult, error) {
		if files[name] == nil {
			return protocompile.SearchResult{}, fmt.Errorf("the schema imports %s, but has no reference to it", name)
		}
		return protocompile.SearchResult{Proto: files[name]}, nil
	})
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(resolver), MaxParallelism: 1}
	compiled, err := compiler.Compile(ctx, rootFile)
	if err != nil {
		return nil, "", err
	}
	if compiled[0].Messages().Len() == 0 {
		return nil, "", errors.New("the schema has no message")
	}
	set := descriptorpb.FileDescriptorSet{File: importsFirst(compiled[0], map[string]bool{})}
	layout, err = proto.MarshalOptions{Deterministic: true}.Marshal(&set)
	return layout, string(compiled[0].Messages().Get(0).FullName()), err
}

// addFiles parses a schema and, recursively, those that it refers to.
func (c *client) addFiles(ctx context.Context, files map[string]*protoFile, name string, s schema) error {
	file, err := parseProtobuf(s.Text)
	if err != nil {
		return err
	}
	file.Name = &name
	files[name] = file
	for _, ref := range s.References {
		if files[ref.Name] != nil {
			continue
		}
		if len(files) > maxImports {
			return fmt.Errorf("the schema imports more than %d files", maxImports)
		}
		var imported schema
		err := c.call(ctx, subjectPath(ref.Subject)+"/versions/"+strconv.Itoa(ref.Version), nil, &imported)
		if err == nil {
			err = c.addFiles(ctx, files, ref.Name, imported)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func importsFirst(file protoreflect.FileDescriptor, seen map[string]bool) (list []*protoFile) {
	if seen[file.Path()] {
		return nil
	}
	seen[file.Path()] = true
	for i := range file.Imports().Len() {
		list = append(list, importsFirst(file.Imports().Get(i).FileDescriptor, seen)...)
	}
	return append(list, protodesc.ToFileDescriptorProto(file))
}
