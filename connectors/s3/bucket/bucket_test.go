// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"testing"
	"time"
)

// Presigning computes the address of a request without sending one.
func TestDualStackHostIsUsedOnlyIfNamed(t *testing.T) {
	for _, host := range []string{"s3.eu-west-1.amazonaws.com", "s3.dualstack.eu-west-1.amazonaws.com"} {
		config := map[string]string{"endpoint": "https://" + host, "access_key_id": "a", "secret_access_key": "b"}
		b, err := Open(config, "shop", nil)
		if err != nil {
			t.Fatal(err)
		}
		address, err := b.core.PresignedGetObject(t.Context(), "shop", "key", time.Minute, nil)
		if err != nil || address.Host != "shop."+host {
			t.Errorf("%s: got %v, %v", host, address, err)
		}
	}
}
