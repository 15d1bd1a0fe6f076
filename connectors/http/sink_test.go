// SPDX-License-Identifier: Apache-2.0

package httpconn

import (
	"math"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestRetryAfter(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for values, want := range map[string]time.Duration{
		"120": 2 * time.Minute, "0": 0, "9999999999999": math.MaxInt32 * time.Second,
		"Tue, 01 Jan 2030 00:00:30 GMT": 30 * time.Second, "Tuesday, 01-Jan-30 00:01:00 GMT": time.Minute,
		"Mon, 31 Dec 2029 00:00:00 GMT": 0, "": 0, "-1": 0, "+1": 0, "1.5": 0, "soon": 0, "1|2": 0,
	} {
		if got := retryAfter(http.Header{"Retry-After": strings.Split(values, "|")}, now); got != want {
			t.Errorf("Retry-After %q: got %v, want %v", values, got, want)
		}
	}
}
