// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// ProtobufCompiler compiles the .proto files that a codec of d names into its Descriptors. They are
// stored with the definition, so no node needs the files to run it, and replay compiles nothing.
type ProtobufCompiler func(d *registry.Domain, c *ast.ProtobufCodec) ([]byte, error)

func (d Domain) compileProtobuf(c *ast.ProtobufCodec) ([]byte, error) {
	switch {
	case d.Protobuf != nil:
		return d.Protobuf(d.Stored, c)
	case d.offline:
		return nil, nil
	}
	return nil, errors.New("this node cannot compile .proto files")
}

// storedProtobuf is the registry's Descriptor of a PROTOBUF codec.
type storedProtobuf struct {
	Protobuf []byte `json:"protobuf"`
}

// storedDescriptor returns what is stored beside the text of a definition, as JSON, or "".
func storedDescriptor(def ast.Definition) string {
	head := def.Head()
	if head.Generated == nil && head.Compiled == nil && head.MemberOf == "" && head.Mirror == nil {
		return ownDescriptor(def)
	}
	if def.DefKind() != ident.KindClient && ast.ProtobufOf(def) == nil {
		return sqlDescriptor(head)
	}
	// A client or codec of a retired emitter has the members of both objects, so either can be decoded.
	return strings.TrimSuffix(sqlDescriptor(head), "}") + "," + strings.TrimPrefix(ownDescriptor(def), "{")
}

// ownDescriptor is storedDescriptor for a definition without an owner.
func ownDescriptor(def ast.Definition) string {
	if client, ok := def.(*ast.CreateClient); ok {
		return client.Terms().Stored()
	}
	if w, ok := def.(*ast.CreateWASM); ok {
		return guestDescriptor(w)
	}
	if c := ast.ProtobufOf(def); c != nil {
		text, _ := json.Marshal(storedProtobuf{[]byte(c.Descriptors)}) // bytes always encode
		return string(text)
	}
	return def.Head().StorageInfo
}

func restoreProtobuf(c *ast.ProtobufCodec, descriptor string) error {
	var stored storedProtobuf
	err := json.Unmarshal([]byte(descriptor), &stored)
	c.Descriptors = string(stored.Protobuf)
	return err
}

// compiler returns the compiler for a domain of the file, or nil.
func (t *Script) compiler(d *scriptDomain) ProtobufCompiler {
	if t.Protobuf == nil {
		return nil
	}
	return func(_ *registry.Domain, c *ast.ProtobufCodec) ([]byte, error) {
		if directory, ok := d.directory(c.Resource.Name, c.Version); ok {
			return t.Protobuf(directory, c)
		}
		return nil, nil
	}
}

// directory returns the directory from which the file uploads a version. The n-th upload of a
// resource is its version n only if the file creates the domain; otherwise only LATEST is known.
func (d *scriptDomain) directory(resource ident.Name, v ast.Version) (_ string, ok bool) {
	uploads := d.uploads[resource]
	n := uint64(len(uploads))
	if !v.Latest {
		n = v.Number
	}
	if n == 0 || n > uint64(len(uploads)) || d.partial && !v.Latest {
		return "", false
	}
	return uploads[n-1], true
}

func (d *scriptDomain) upload(s *ast.Upload) {
	if d.uploads == nil {
		d.uploads = map[ident.Name][]string{}
	}
	d.uploads[s.Resource.Name] = append(d.uploads[s.Resource.Name], s.Directory.Value)
}
