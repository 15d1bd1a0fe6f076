// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/fileroot"
)

// destination is where a FILE or S3 emitter writes.
type destination struct {
	emitter ident.Ref
	// store is the endpoint and bucket, or empty for files.
	store string
	// path is the file's path or the objects' prefix. Under PARTITION BY it is empty or ends in a slash.
	path        string
	partitionBy []string
}

// destinationOf reports whether def writes files or objects. Relative paths are resolved against
// fileRoot, which may be empty. Links are not followed.
func destinationOf(c catalog.Catalog, def ast.Definition, fileRoot string) (destination, bool) {
	if p, ok := prefixOf(c, def); ok {
		return destination{p.of, p.endpoint + "/" + p.bucket, p.prefix, p.partitionBy}, true
	}
	if _, name := c.File(def); name == "" {
		return destination{}, false
	}
	connection, _ := ast.ConnectionOf(def)
	d := destination{emitter: c.Ref(def), path: fileroot.Folder(c.Target(def), fileRoot)}
	d.partitionBy = connection.PartitionFields()
	if len(d.partitionBy) > 0 {
		d.path += "/"
	}
	return d, true
}

// nestedOutput is an emitter that writes inside the directory of a partitioned one.
type nestedOutput struct{ inner, outer ident.Ref }

// nestedOutputs returns, for each emitter that is part of one, some nested output. Readers take all
// below a partitioned directory for one table, so other files there add wrong rows or make it unreadable.
// S3 emitters with the same prefix and fields do form one table, since the names of objects are unique.
func nestedOutputs(domains []catalog.Catalog, fileRoot string) map[ident.Ref]nestedOutput {
	if !slices.ContainsFunc(domains, catalog.Catalog.HasPartitioned) {
		return nil
	}
	var all []destination
	tables := map[[2]string]destination{} // by store and path
	for _, c := range domains {
		for def := range c.OfKind(ident.KindEmitter) {
			d, ok := destinationOf(c, def, fileRoot)
			if !ok {
				continue
			}
			all = append(all, d)
			if len(d.partitionBy) > 0 {
				tables[[2]string{d.store, d.path}] = d
			}
		}
	}
	nested := map[ident.Ref]nestedOutput{}
	for _, d := range all {
		directory := ""
		for element := range strings.SplitAfterSeq(d.path, "/") {
			table, found := tables[[2]string{d.store, directory}]
			if found && (table.path != d.path || !slices.Equal(table.partitionBy, d.partitionBy)) {
				pair := nestedOutput{inner: d.emitter, outer: table.emitter}
				nested[pair.inner], nested[pair.outer] = pair, pair
			}
			directory += element
		}
	}
	return nested
}

// diagnostic describes the conflict at one of the two emitters.
func (n nestedOutput) diagnostic(at ident.Ref, span fault.Span) fault.Diagnostic {
	other, format := n.outer, "this emitter writes inside the partitioned directory of EMITTER %s of domain %s"
	if at == n.outer {
		other, format = n.inner, "EMITTER %s of domain %s writes inside this partitioned directory"
	}
	d := fault.At(fault.StagePlan, fault.ModelWriter, span, fmt.Sprintf(format, other.Name, other.Domain),
		"readers take all its files for one table; give PARTITION BY a directory of its own")
	d.Related = []ident.Ref{other}
	return d
}
