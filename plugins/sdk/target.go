// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// RowChecker is implemented by a sink that can tell whether its target is empty. The sinks to which a
// mirror can write need it.
type RowChecker interface {
	// HasRows reports whether the target has a row. It is called after Open until the emitter has
	// written. An emitter does not delete rows that only the target has, so the host marks a mirror
	// that finds some, and an emitter that finds those of an earlier one.
	HasRows(ctx context.Context) (bool, error)
}

// uncheckedRowsWarning is shown for the sink of a mirror that is no RowChecker.
const uncheckedRowsWarning = "the copy may have rows from before the mirror, because its connector lacks sdk.RowChecker"

func hasRows(ctx context.Context, s Sink) (bool, error) {
	if checker, ok := s.(RowChecker); ok {
		return checker.HasRows(ctx)
	}
	return false, nil
}

func (s leasedSink) HasRows(ctx context.Context) (found bool, _ error) {
	err := s.lease.call(ctx, func(ctx context.Context) (err error) {
		found, err = hasRows(ctx, s.sink)
		return err
	})
	return found, err
}

// targetTable decodes OpenSinkRequest.target. It returns nil if there is none.
func targetTable(encoded []byte) (target *descriptor.TargetTable) {
	if json.Unmarshal(encoded, &target) != nil {
		return nil
	}
	return target
}

// cutSourceClient removes descriptor.MirrorSource.Client from the client of a sink, and returns it.
func cutSourceClient(client map[string]string) (source map[string]string) {
	for key, value := range client {
		name, found := strings.CutPrefix(key, descriptor.SourceClientPrefix)
		if !found {
			continue
		}
		if source == nil {
			source = map[string]string{}
		}
		source[name] = value
		delete(client, key)
	}
	return source
}

type targetError string

func (e targetError) Error() string { return string(e) }

// MissingTarget returns the error of Sink.Open for a table that does not exist, and may no longer be
// created. Another error may wrap it. The host then keeps the changes of an updating view pending, so
// that they block no other sink.
func MissingTarget(table string) error {
	return targetError("the table " + table + " was dropped after rows were written to it; " +
		"restore it, or run RESET INGESTOR to create and fill it again")
}

// UnusableTarget is like MissingTarget, for a table that the server refuses to create or extend, or
// whose columns would change the values. reason must not quote a row.
func UnusableTarget(table, reason string) error {
	return targetError("CREATE IF MISSING cannot provide the table " + table + ": " + reason)
}

// IsTargetError reports whether err is or wraps an error of [MissingTarget] or [UnusableTarget].
func IsTargetError(err error) bool { return errors.As(err, new(targetError)) }
