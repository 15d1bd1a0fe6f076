// SPDX-License-Identifier: Apache-2.0

package protosource

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestCompile(t *testing.T) {
	const (
		order = `package shop; import "shop/money.proto"; import "google/protobuf/timestamp.proto"; message Order { Money total = 1; }`
		money = `package shop; message Money { message Unit {} }`
		all   = "shop/money.proto google/protobuf/timestamp.proto shop/order.proto"
	)
	type files = map[string]string
	nested := files{"src/shop/order.proto": order, "src/shop/money.proto": money, "README": "", "src/._order.proto": "\x00"}
	broken := files{"shop/order.proto": order, "shop/money.proto": money, "old.proto": "message {"}
	for _, c := range []struct {
		name                    string
		tree                    files
		files, include, message string
		want                    string
	}{
		{"include", nested, "", "./src/", "shop.Order", all},
		{"file and include", nested, "src/shop/order.proto", "other src", ".shop.Order", all},
		{"a nested message of an import", nested, "src/shop/order.proto", "src", "shop.Money.Unit", "shop/money.proto"},
		{"missing include", nested, "", "", "shop.Order", `the import "shop/money.proto" is not found`},
		{"short name", nested, "", "src", "Order", "it has no message Order; its messages are shop.Order, shop.Money"},
		{"a broken file", broken, "", ".", "shop.Order", "old.proto:1:"},
		{"a broken file that is not chosen", broken, "shop/order.proto", "", "shop.Order", all},
		{"outside the tree", nested, "../order.proto", "", "shop.Order", "it has no file ../order.proto"},
		{"an import outside the tree", files{"a.proto": `import "../a.proto";`}, "", "", "A", "is not found"},
		{"import cycle", files{"a.proto": `import "b.proto";`, "b.proto": `import "a.proto";`}, "", "", "A", "cycle"},
		{"no sources", files{"a.txt": ""}, "", "", "A", "it has no .proto file"},
		{"too large", files{"a.proto": strings.Repeat(" ", MaxSourceBytes)}, "", "", "A", "exceed 8 MiB"},
		{"too deep", files{"a.proto": "option (a) = " + strings.Repeat(`{ /*}*/ s: "\"}" a: `, 1000)}, "", "", "A", "more than 100 levels"},
		{"brackets in comments", files{"a.proto": strings.Repeat("// (\n/* { */", 200) + "message A {}"}, "", "", "A", "a.proto"},
	} {
		root := fstest.MapFS{}
		for path, text := range c.tree {
			root[path] = &fstest.MapFile{Data: []byte(`syntax = "proto3"; ` + text)}
		}
		tree, _ := Directory(root)
		data, err := Compile(t.Context(), tree, strings.Fields(c.files), strings.Fields(c.include), c.message)
		var set descriptorpb.FileDescriptorSet
		require.NoError(t, proto.Unmarshal(data, &set))
		var names []string
		for _, f := range set.File {
			names = append(names, f.GetName())
		}
		wantsFiles := strings.HasSuffix(c.want, ".proto") && !strings.Contains(c.want, "..")
		if wantsFiles && strings.Join(names, " ") != c.want || !wantsFiles && !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v and %v, want %s", c.name, names, err, c.want)
		}
	}
}
