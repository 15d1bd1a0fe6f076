// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

func TestTargetErrorsAreRecognizedByType(t *testing.T) {
	for _, err := range []error{MissingTarget("t"), UnusableTarget("t", "why")} {
		if !refusal(Reopen(fmt.Errorf("server: %w", err))).GetMissingTarget() {
			t.Errorf("wrapping hides %v", err)
		}
		if refusal(errors.New(err.Error())).GetMissingTarget() {
			t.Errorf("text imitates %v", err)
		}
	}
}

type openingSink struct{ Sink }

func (openingSink) Open(context.Context, SinkRequest) error { return nil }

type checkingSink struct{ openingSink }

func (checkingSink) HasRows(context.Context) (bool, error) { return false, nil }

func TestMirrorWarnsOfASinkThatCannotCheckItsRows(t *testing.T) {
	for _, c := range []struct {
		sink     Sink
		mirrored bool
		warnings int
	}{{openingSink{}, true, 1}, {openingSink{}, false, 0}, {checkingSink{}, true, 0}} {
		request := SinkRequest{Target: &descriptor.TargetTable{Mirrored: c.mirrored}, Warnings: newWarnings(nil)}
		_, err := openSink(t.Context(), c.sink, c.sink, request, nil)
		if err != nil || len(request.Warnings.texts) != c.warnings {
			t.Errorf("%T, mirrored %t: got %v, %v", c.sink, c.mirrored, request.Warnings.texts, err)
		}
	}
}
