// SPDX-License-Identifier: Apache-2.0

package bucket

import "github.com/nervix-go/nervix/plugins/sdk"

// EmptyPrefix reports a prefix without data, which is often misspelled. A prefix that becomes empty while
// the source is open is not reported, because its objects may be removed once they are read.
type EmptyPrefix struct{ reported, matched bool }

// Report takes the number of data objects in a listing. It lists the prefix as unread until there is one.
func (e *EmptyPrefix) Report(b *sdk.Batch, bucket *Bucket, prefix string, objects int) {
	name := "s3://" + bucket.name + "/" + prefix
	e.matched = e.matched || objects > 0
	switch {
	case !e.matched && !e.reported:
		e.reported = true
		b.UnreadHarmless(name, "no object has this prefix, other than empty and auxiliary ones; "+
			"a prefix is literal text, without wildcards")
	case e.matched && e.reported:
		e.reported = false
		b.Unread(name, "")
	}
}
