// SPDX-License-Identifier: Apache-2.0

package store

import (
	"reflect"
	"testing"
)

func TestPointsAreVisitedOnceEach(t *testing.T) {
	r := relation{keyFields: []int{0}}
	s := selection{Bounds: []bound{{span: notNull, Points: [][]byte{{9}, {2}, {9}}}}}
	want := []span{{[]byte{2}, []byte{3}}, {[]byte{9}, []byte{10}}, shortenedKeys}
	if got := r.accessPath(&s).rows; !reflect.DeepEqual(got, want) {
		t.Errorf("got the spans %v, want %v", got, want)
	}
}
