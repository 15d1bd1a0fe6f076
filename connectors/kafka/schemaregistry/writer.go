// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// maxVersionsCompared bounds the versions of a subject that are compared with the codec's schema.
const maxVersionsCompared = 20

// Prefix returns the bytes that precede each payload of a format, or nil if it has none. It looks the
// format's schema up under a subject or, with auto.register.schemas, registers it there.
func Prefix(ctx context.Context, config map[string]string, format sdk.Format, subject string) ([]byte, error) {
	c, err := newClient(config, format)
	if c == nil {
		return nil, err
	}
	defer c.http.CloseIdleConnections()
	w := writer{client: c, register: config["auto.register.schemas"] == "true"}
	var id uint32
	var indexes []byte
	if c.kind == typeAvro {
		id, err = w.avro(ctx, subject, format.Layout)
	} else {
		id, indexes, err = w.protobuf(ctx, subject, format)
	}
	if notFound(err) {
		return nil, fmt.Errorf("schema registry %s: subject %q has no version that matches the codec; "+
			"register its schema, or set 'auto.register.schemas' = TRUE", c.urls[0].Host, subject)
	} else if err != nil {
		return nil, fmt.Errorf("subject %q: %w", subject, err)
	}
	return append(binary.BigEndian.AppendUint32([]byte{0}, id), indexes...), nil
}

type writer struct {
	*client
	register bool
}

// lookup returns the id and version of a schema under a subject.
func (w writer) lookup(ctx context.Context, subject string, s schema) (found schema, err error) {
	err = w.call(ctx, subjectPath(subject), &s, &found)
	return found, err
}

// identify returns the id of a schema under a subject.
//
// The registry's own lookup compares schemas as a whole, including names, comments and options that a
// codec does not have. If it finds nothing, identify therefore takes the newest version for which
// equivalent holds, and returns that version too.
func (w writer) identify(ctx context.Context, subject string, s schema, equivalent func(schema) bool) (uint32, *schema, error) {
	if w.register {
		var registered schema
		err := w.call(ctx, subjectPath(subject)+"/versions", &s, &registered)
		return registered.ID, nil, err
	}
	found, missing := w.lookup(ctx, subject, s)
	if !notFound(missing) {
		return found.ID, nil, missing
	}
	return w.search(ctx, subject, equivalent, missing)
}

// search returns the newest equivalent version of a subject, or the error missing.
func (w writer) search(
	ctx context.Context, subject string, equivalent func(schema) bool, missing error,
) (uint32, *schema, error) {
	var versions []int
	err := w.call(ctx, subjectPath(subject)+"/versions", nil, &versions)
	if notFound(err) {
		return 0, nil, missing
	}
	if err != nil {
		return 0, nil, fmt.Errorf("listing its versions: %w", err)
	}
	slices.Sort(versions)
	slices.Reverse(versions)
	for _, version := range versions[:min(len(versions), maxVersionsCompared)] {
		found, err := w.version(ctx, subject, version)
		if err != nil {
			return 0, nil, err
		}
		if found.kind() == w.kind && equivalent(found) {
			return found.ID, &found, nil
		}
	}
	return 0, nil, missing
}

// version returns one version of a subject. A deleted one is included, since records may still use it.
func (c *client) version(ctx context.Context, subject string, version int) (schema, error) {
	var found schema
	path := fmt.Sprintf("%s/versions/%d", subjectPath(subject), version)
	err := c.call(ctx, path, nil, &found)
	if notFound(err) {
		err = c.call(ctx, path+"?deleted=true", nil, &found)
	}
	return found, err
}
