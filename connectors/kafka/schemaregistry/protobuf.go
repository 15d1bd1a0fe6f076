// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/nervix-go/nervix/plugins/sdk"
)

type (
	protoFile    = descriptorpb.FileDescriptorProto
	protoMessage = descriptorpb.DescriptorProto
)

// firstMessage is the short encoding of the message indexes [0].
var firstMessage = []byte{0}

// encodeIndexes returns the count and the indexes as zigzag varints.
func encodeIndexes(path []int) []byte {
	if len(path) == 1 && path[0] == 0 {
		return firstMessage
	}
	b := binary.AppendVarint(nil, int64(len(path)))
	for _, index := range path {
		b = binary.AppendVarint(b, int64(index))
	}
	return b
}

// cutIndexes splits b after its message indexes, which it returns as encodeIndexes would.
func cutIndexes(b []byte) (indexes, payload []byte, ok bool) {
	count, end := binary.Varint(b)
	if end <= 0 || count < 0 {
		return nil, nil, false
	}
	for range count {
		index, n := binary.Varint(b[end:])
		if n <= 0 || index < 0 {
			return nil, nil, false
		}
		if end += n; count == 1 && index == 0 {
			return firstMessage, b[end:], true
		}
	}
	return b[:end], b[end:], true
}

// parseProtobuf parses a schema without its imports. A registry stores it as source text or as a
// FileDescriptorProto in base64.
func parseProtobuf(text string) (*protoFile, error) {
	file := new(protoFile)
	if b, err := base64.StdEncoding.DecodeString(text); err == nil && proto.Unmarshal(b, file) == nil {
		return file, nil
	}
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse("schema.proto", strings.NewReader(text), handler)
	if err != nil {
		return nil, err
	}
	result, err := parser.ResultFromAST(tree, false, handler)
	if err != nil {
		return nil, err
	}
	return result.FileDescriptorProto(), nil
}

// eachMessage calls visit with the full name and the indexes of each message. The types that the
// compiler generates for map fields take an index only if countMaps is set.
func eachMessage(file *protoFile, countMaps bool, visit func(name string, path []int, m *protoMessage)) {
	var walk func(scope string, path []int, messages []*protoMessage)
	walk = func(scope string, path []int, messages []*protoMessage) {
		index := 0
		for _, m := range messages {
			if m.GetOptions().GetMapEntry() && !countMaps {
				continue
			}
			name, inner := qualify(m.GetName(), scope), append(slices.Clip(path), index)
			visit(name, inner, m)
			walk(name, inner, m.GetNestedType())
			index++
		}
	}
	walk(file.GetPackage(), nil, file.GetMessageType())
}

// readableIndexes returns the encoded indexes under which a writer's file has the message. If no message
// has its full name, those with the same last name count, so that a schema can move to another package.
func readableIndexes(file *protoFile, message string) [][]byte {
	var exact, similar [][]byte
	last := message[strings.LastIndexByte(message, '.')+1:]
	for _, countMaps := range []bool{false, true} { // serializers differ in this
		eachMessage(file, countMaps, func(name string, path []int, m *protoMessage) {
			if name == message {
				exact = append(exact, encodeIndexes(path))
			} else if m.GetName() == last {
				similar = append(similar, encodeIndexes(path))
			}
		})
	}
	if exact == nil {
		return similar
	}
	return exact
}

// findMessage returns a message and its encoded indexes, or nil.
func findMessage(file *protoFile, message string) (found *protoMessage, indexes []byte) {
	eachMessage(file, false, func(name string, path []int, m *protoMessage) {
		if name == message {
			found, indexes = m, encodeIndexes(path)
		}
	})
	return found, indexes
}

// covers reports whether theirs has every field of ours, with the same number, name and type.
func covers(theirs, ours *protoMessage) bool {
	for _, f := range ours.GetField() {
		if !slices.ContainsFunc(theirs.GetField(), func(g *descriptorpb.FieldDescriptorProto) bool {
			// In a file that was parsed without its imports, type names are as written.
			sameType := g.Type != nil && g.GetType() == f.GetType() && f.GetTypeName() == "" ||
				g.GetTypeName() != "" && strings.HasSuffix(f.GetTypeName(), "."+strings.TrimPrefix(g.GetTypeName(), "."))
			const repeated = descriptorpb.FieldDescriptorProto_LABEL_REPEATED
			return g.GetNumber() == f.GetNumber() && g.GetName() == f.GetName() && sameType &&
				(g.GetLabel() == repeated) == (f.GetLabel() == repeated)
		}) {
			return false
		}
	}
	return true
}

func (w writer) protobuf(ctx context.Context, subject string, format sdk.Format) (id uint32, indexes []byte, err error) {
	var set descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal(format.Layout, &set); err != nil {
		return 0, nil, err
	}
	var file *protoFile
	var ours *protoMessage
	imports := importer{writer: w, files: make(map[string]*protoFile), versions: make(map[string]int)}
	for _, f := range set.GetFile() {
		imports.files[f.GetName()] = f
		if m, at := findMessage(f, format.Message); m != nil {
			file, ours, indexes = f, m, at
		}
	}
	if file == nil {
		return 0, nil, fmt.Errorf("the codec's files do not define %s", format.Message)
	}
	var theirIndexes []byte
	equivalent := func(s schema) bool {
		var theirs *protoMessage
		if file, err := parseProtobuf(s.Text); err == nil {
			theirs, theirIndexes = findMessage(file, format.Message)
		}
		return theirs != nil && covers(theirs, ours)
	}
	var other *schema
	s, err := imports.schema(ctx, file)
	if err == nil {
		id, other, err = w.identify(ctx, subject, s, equivalent)
	} else if notFound(err) { // the imports may be registered under other subjects
		id, other, err = w.search(ctx, subject, equivalent, err)
	}
	if other != nil {
		indexes = theirIndexes
	}
	return id, indexes, err
}

// importer finds or registers the files that a Protobuf schema imports. As with Confluent's
// serializers, the subject of each is its path.
type importer struct {
	writer
	files    map[string]*protoFile
	versions map[string]int
}

// schema returns a file with references to its imports.
func (i importer) schema(ctx context.Context, file *protoFile) (schema, error) {
	file.SourceCodeInfo = nil
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(file)
	if err != nil {
		return schema{}, err
	}
	s := schema{Text: base64.StdEncoding.EncodeToString(b), Type: typeProtobuf}
	for _, path := range file.GetDependency() {
		builtIn := func(prefix string) bool { return strings.HasPrefix(path, prefix) }
		if i.files[path] == nil || slices.ContainsFunc([]string{"google/protobuf/", "google/type/", "confluent/"}, builtIn) {
			continue
		}
		if i.versions[path] == 0 {
			imported, err := i.schema(ctx, i.files[path])
			if err == nil && i.register {
				err = i.call(ctx, subjectPath(path)+"/versions", &imported, new(schema))
			}
			if err == nil {
				imported, err = i.lookup(ctx, path, imported)
			}
			if err != nil {
				return schema{}, err
			}
			i.versions[path] = imported.Version
		}
		s.References = append(s.References, reference{Name: path, Subject: path, Version: i.versions[path]})
	}
	return s, nil
}
