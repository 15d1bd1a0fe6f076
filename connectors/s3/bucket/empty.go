// SPDX-License-Identifier: Apache-2.0

package bucket

import "github.com/nervix-go/nervix/plugins/sdk"

// EmptyPrefix reports a prefix without objects, which is often misspelled. A prefix that becomes empty
// later is not reported, because its objects may be removed once they are read.
type EmptyPrefix struct{ reported, matched bool }

// Report takes the number of objects in a listing. It lists the prefix as unread until there is one.
func (e *EmptyPrefix) Report(b *sdk.Batch, bucket *Bucket, prefix string, objects int) {
	if e.matched = e.matched || objects > 0; e.reported != e.matched {
		return
	}
	reason := ""
	if e.reported = !e.matched; e.reported {
		reason = "no object has this prefix; a prefix is literal text, without wildcards"
	}
	b.Unread("s3://"+bucket.name+"/"+prefix, reason)
}
