// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"testing"

	"github.com/nervix-go/nervix/host/model"
)

func TestNewTypesNeedAnUpgradedCluster(t *testing.T) {
	for text, want := range map[string]string{
		"CREATE SCHEMA s (a STRING)":                           "",
		"CREATE SCHEMA s (a STRING, b BYTES)":                  "the type BYTES",
		"ALTER SCHEMA s ADD FIELD a VEC<I64>":                  "the type VEC",
		"ALTER SCHEMA s ALTER FIELD a SET TYPE ARRAY<F32, 16>": "the type ARRAY",
	} {
		if got := model.NewSyntax(statements(t, text)[0]); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}
